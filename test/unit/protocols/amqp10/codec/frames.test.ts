import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Frame, FrameParser, Protocol } from '../../../../../src/protocols/amqp10/codec/frame-parser.ts';
import { Payload } from '../../../../../src/protocols/amqp10/codec/frame-writer.ts';
import { Code } from '../../../../../src/protocols/amqp10/codec/performatives.ts';
import {
  boolean,
  composite,
  NULL,
  string,
  symbol,
  uint,
  type Value,
} from '../../../../../src/protocols/amqp10/codec/value.ts';
import { framesOf } from '../../../../harness/clients/amqp10-frames.ts';
import { runs } from '../../../../harness/runs.ts';

it('asks for no further room when a message has exactly the largest size', () => {
  const parser = new FrameParser(1_000);
  parser.messageBytesMax = 5_000;
  parser.messageBytes = 5_000;
  expect(parser.unfinished.wholeBytes).toBe(5_000);
});

/** The frames in `chunks`, with copies of their payloads. */
function parsed(chunks: readonly Uint8Array[], frameBytesMax = 1_000): { frames: Frame[]; error: string | undefined } {
  const parser = new FrameParser(frameBytesMax);
  const frames: Frame[] = [];
  for (const chunk of chunks) {
    parser.push(chunk);
    for (let frame = parser.next(); frame !== undefined; frame = parser.next()) {
      frames.push({ ...frame, payload: frame.payload.slice() });
    }
    parser.retain();
  }
  return { frames, error: parser.error?.condition };
}

const conversation = framesOf(writer => {
  writer.header(Protocol.amqp);
  writer.send(0, composite(Code.open, [string('client'), string('vhost:v')]));
  writer.empty();
  writer.transfer(
    3,
    composite(Code.transfer, [uint(1), uint(2)]),
    new Payload([Uint8Array.of(1, 2), Uint8Array.of(3)]),
    1,
    2,
  );
});

describe('frames of AMQP 1.0', () => {
  it('are the same however their bytes are cut', async () => {
    const whole = parsed([conversation]);
    expect(whole.error).toBeUndefined();
    expect(whole.frames).toMatchObject([
      { performative: Protocol.amqp },
      { channel: 0, performative: { code: Code.open, containerId: 'client', hostname: 'vhost:v' } },
      { performative: undefined },
      { channel: 3, performative: { code: Code.transfer, handle: 1, deliveryId: 2 }, payload: Uint8Array.of(2, 3) },
    ]);
    await fc.assert(
      fc.property(fc.array(fc.nat(conversation.length)), cuts => {
        const places = [0, ...cuts.sort((a, b) => a - b), conversation.length];
        const chunks = places.slice(1).map((end, i) => conversation.slice(places[i], end));
        expect(parsed(chunks)).toEqual(whole);
      }),
    );
  });

  const frameOf = (performative: Value): Uint8Array =>
    framesOf(writer => {
      writer.header(Protocol.amqp);
      writer.send(0, performative);
    });

  it('may name their performative by a symbol', () => {
    const named: Value = { type: 'described', descriptor: symbol('amqp:end:list'), value: { type: 'list', value: [] } };
    expect(parsed([frameOf(named)]).frames[1]?.performative).toEqual({ code: Code.end, hasError: false });
  });

  it.each<readonly [string, Uint8Array, string]>([
    ['another protocol', Buffer.from('GET / HTTP/1.1\r\n'), 'amqp:connection:framing-error'],
    ['AMQP 0-9-1', Buffer.from('AMQP\0\0\x09\x01'), 'amqp:connection:framing-error'],
    [
      'a frame that is too large',
      frameOf(composite(Code.open, [string('x'.repeat(2_000))])),
      'amqp:connection:framing-error',
    ],
    ['a missing field', frameOf(composite(Code.open, [])), 'amqp:decode-error'],
    ['a field of a wrong type', frameOf(composite(Code.attach, [string('l'), string('1')])), 'amqp:decode-error'],
    ['an unknown performative', frameOf(composite(0x99, [])), 'amqp:decode-error'],
    ['a value without a performative', frameOf(boolean(true)), 'amqp:decode-error'],
    ['a frame of servers', frameOf(composite(Code.saslMechanisms, [NULL])), 'amqp:not-allowed'],
  ])('refuses %s with a condition', (_, bytes, condition) => {
    expect(parsed([bytes]).error).toBe(condition);
  });

  it('takes any bytes without an error', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 100 }), bytes => {
        parsed([conversation.slice(0, 8), bytes]);
        parsed([conversation.slice(0, 8), Uint8Array.of(0, 0, 0, bytes.length + 8, 2, 0, 0, 0), bytes]);
      }),
      { numRuns: runs(20_000) },
    );
  });
});

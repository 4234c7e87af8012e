import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { OutputPool } from '../../../../src/lib/memory-pool.ts';
import { OutputBuffer } from '../../../../src/protocols/socket/output-buffer.ts';
import { formatDestination, parseDestination } from '../../../../src/protocols/stomp/destinations.ts';
import type { Version } from '../../../../src/protocols/stomp/frame.ts';
import { FrameParser } from '../../../../src/protocols/stomp/frame-parser.ts';
import { FrameWriter } from '../../../../src/protocols/stomp/frame-writer.ts';
import { durableQueueName } from '../../../../src/protocols/stomp/subscriptions.ts';
import { runs } from '../../../harness/runs.ts';

const LIMITS = { headBytesMax: 2_000, bodyBytesMax: 1_000 };
const textArb = fc.string({
  minLength: 1,
  maxLength: 12,
  unit: fc.constantFrom('a', ':', '\\', '\n', '\r', 'é', ' ', '\u{1f600}'),
});
const frameArb = fc.record({
  command: fc.constantFrom('SEND', 'MESSAGE'),
  headers: fc.uniqueArray(fc.tuple(textArb, textArb), { selector: ([name]) => name, maxLength: 5 }),
  body: fc.uint8Array({ maxLength: 100 }),
});

function parseAll(bytes: Uint8Array, cuts: readonly number[], version: Version | undefined): unknown[] {
  const parser = new FrameParser(LIMITS);
  parser.version = version;
  const frames: unknown[] = [];
  const take = (): void => {
    for (let frame = parser.next(); frame !== undefined; frame = parser.next()) {
      const headers = [...frame.headers].filter(([name]) => name !== 'content-length');
      frames.push({ command: frame.command, headers, body: Uint8Array.from(frame.body) });
    }
  };
  for (let at = 0, i = 0; at < bytes.length; i++) {
    const end = at + cuts[i % cuts.length]!;
    parser.push(bytes.slice(at, end));
    take();
    parser.retain();
    at = end;
  }
  if (parser.error !== undefined) frames.push(parser.error.detail);
  return frames;
}

describe('frames', () => {
  it('are read as they were written, however their bytes are cut', async () => {
    await fc.assert(
      fc.property(
        fc.array(frameArb, { maxLength: 5 }),
        fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1 }),
        fc.boolean(),
        (frames, cuts, trailingLineFeed) => {
          const output = new OutputBuffer(new OutputPool(), () => {});
          const writer = new FrameWriter(output, trailingLineFeed);
          writer.version = '1.2';
          for (const { command, headers, body } of frames) writer.frame(command, headers, [body]);
          writer.heartbeat();
          const bytes = Buffer.concat(output.take().map(({ bytes: piece, length }) => piece.subarray(0, length)));
          expect(parseAll(bytes, cuts, '1.2')).toEqual(frames);
        },
      ),
    );
  });

  it.each([
    [true, 'RECEIPT\nreceipt-id:1\n\n\0\n'],
    [false, 'RECEIPT\nreceipt-id:1\n\n\0'],
  ])('end with NUL, and a line feed behind it as configured: %s', (trailingLineFeed, expected) => {
    const output = new OutputBuffer(new OutputPool(), () => {});
    new FrameWriter(output, trailingLineFeed).frame('RECEIPT', [['receipt-id', '1']]);
    const [written] = output.take();
    expect(Buffer.from(written!.bytes.subarray(0, written!.length)).toString()).toBe(expected);
  });

  it.each([
    ['a frame without content-length ends with NUL', 'SEND\na:b\n\nhello\0', '1.2', [['a', 'b']], 'hello'],
    ['lines may end with CR LF', 'SEND\r\na:b\r\n\r\nx\0', '1.2', [['a', 'b']], 'x'],
    ['the first of repeated headers counts', 'SEND\na:1\na:2\n\n\0', '1.2', [['a', '1']], ''],
    [
      'escapes mean nothing to 1.0, and a space behind the colon neither',
      'SEND\na: b\\n\n\n\0',
      '1.0',
      [['a', 'b\\n']],
      '',
    ],
    ['CONNECT has no escapes', 'CONNECT\na:b\\n\n\n\0', undefined, [['a', 'b\\n']], ''],
    ['a value may hold colons', 'SEND\na:b:c\n\n\0', '1.1', [['a', 'b:c']], ''],
    ['line breaks between frames are heartbeats', '\n\r\n\0\nSEND\n\n\0', '1.2', [], ''],
  ] as const)('%s', (_, text, version, headers, body) => {
    const command = text.includes('CONNECT') ? 'CONNECT' : 'SEND';
    expect(parseAll(Buffer.from(text), [3], version)).toEqual([
      { command, headers, body: Uint8Array.from(Buffer.from(body)) },
    ]);
  });

  it.each([
    ['SEND\na:\\t\n\n\0', "'a:\\t' has an unknown escape"],
    ['SEND\nab\n\n\0', "header 'ab' has no name or no value"],
    ['SEND\ncontent-length:x\n\n\0', 'content-length is not a number'],
    ['SEND\ncontent-length:1\n\nabc\0', 'no NUL behind the body'],
    ['SEND\ncontent-length:1001\n\n', 'the body has more than 1000 bytes'],
    [`SEND\n\n${'x'.repeat(1_001)}`, 'the body has more than 1000 bytes'],
    [`SEND\n${'a:b\n'.repeat(501)}`, 'command and headers take more than 2000 bytes'],
  ])('%j are refused: %s', (text, detail) => {
    expect(parseAll(Buffer.from(text), [10_000], '1.2')).toEqual([`${detail}\n`]);
  });

  it('of any bytes are read or refused, and nothing else happens', async () => {
    const piece = fc.constantFrom('SEND', '\n', '\n\n', ':', '\0', '\\', '\r', 'content-length:3', 'x', '\u{1f600}');
    await fc.assert(
      fc.property(
        fc.array(piece, { maxLength: 30 }),
        fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 1 }),
        (pieces, cuts) => {
          const bytes = Buffer.from(pieces.join(''));
          expect(parseAll(bytes, cuts, '1.2')).toEqual(parseAll(bytes, [10_000], '1.2'));
        },
      ),
      { numRuns: runs(2_000) },
    );
  });
});

it.each([
  ['/queue/a%2Fb', { kind: 'queue', name: 'a/b' }],
  ['plain', { kind: 'queue', name: 'plain' }],
  ['/amq/queue/q', { kind: 'amq-queue', name: 'q' }],
  ['/topic/a.*.#', { kind: 'topic', name: 'amq.topic', key: 'a.*.#' }],
  ['/exchange/x', { kind: 'exchange', name: 'x', key: '' }],
  ['/exchange/x/k', { kind: 'exchange', name: 'x', key: 'k' }],
  ['/reply-queue/a/b', { kind: 'reply-queue', name: 'a/b' }],
  ['/temp-queue/t', { kind: 'temp-queue', name: 't' }],
  ['/queue/', { message: 'Invalid destination' }],
  ['/queue/a/b', { message: 'Invalid destination' }],
  ['/exchange//k', { message: 'Invalid destination' }],
  ['/else/x', { message: 'Unknown destination' }],
])('destination %s', (text, expected) => {
  expect(parseDestination(text)).toMatchObject(expected);
});

it.each([
  ['', 'a/b%', '/queue/a%2Fb%25'],
  ['amq.topic', 'a.b', '/topic/a.b'],
  ['x', '', '/exchange/x'],
  ['x', 'k', '/exchange/x/k'],
])('what went to exchange "%s" with key "%s" came from %s', (exchange, key, destination) => {
  expect(formatDestination(exchange, key)).toBe(destination);
});

it('names queues of durable subscriptions as RabbitMQ does', () => {
  // erlang:md5(term_to_binary({"a.b", "1"})), in URL-safe base64.
  expect(durableQueueName('a.b', '1')).toBe('stomp-subscription-IAaBHaIHmnqKPfneadh9MA');
});

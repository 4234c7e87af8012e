import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Delivery, NO_OFFSET } from '../../../../../src/broker/port/broker.ts';
import { ByteWriter, utf8Encode } from '../../../../../src/lib/bytes.ts';
import type { FieldTable, FieldValue } from '../../../../../src/message/field-table.ts';
import { writeMessageBlock } from '../../../../../src/message/message-block.ts';
import { AmqpReader, AmqpWriter } from '../../../../../src/message/primitives.ts';
import {
  type BasicProperties,
  decodeProperties,
  encodeProperties,
  withoutSections,
} from '../../../../../src/message/properties.ts';
import { sampledParentOf } from '../../../../../src/message/trace-parent.ts';
import {
  binary,
  boolean,
  composite,
  map,
  NULL,
  string,
  symbol,
  timestamp,
  ubyte,
  uint,
  ulong,
  type Value,
  valueAt,
} from '../../../../../src/protocols/amqp10/codec/value.ts';
import { readValue } from '../../../../../src/protocols/amqp10/codec/value-reader.ts';
import { encodeValue } from '../../../../../src/protocols/amqp10/codec/value-writer.ts';
import { metadataOf, toPayload } from '../../../../../src/protocols/amqp10/messages/delivered-message.ts';
import { Section } from '../../../../../src/protocols/amqp10/messages/fields.ts';
import { PublishedMessage } from '../../../../../src/protocols/amqp10/messages/published-message.ts';
import { valueArb } from '../../../../harness/clients/amqp10-arbitraries.ts';
import { runs } from '../../../../harness/runs.ts';

const AUTHOR = { user: 'guest', mayImpersonate: false };
const HEAD_BYTES_MAX = 64 * 1024;
const section = (code: number, value: Value): Value => ({ type: 'described', descriptor: ulong(code), value });
const encoded = (...sections: readonly Value[]): Uint8Array =>
  Uint8Array.from(Buffer.concat(sections.map(encodeValue)));
const data = (text: string): Value => section(Section.data, binary(utf8Encode(text)));

interface Common {
  readonly basic: BasicProperties;
  readonly properties: Uint8Array;
  readonly body: Uint8Array;
}

/** A published message in the common form. */
function publish(bytes: Uint8Array, message = new PublishedMessage()): Common {
  expect(message.read(bytes, HEAD_BYTES_MAX, AUTHOR)).toBeUndefined();
  return {
    basic: decodeProperties(message.properties)!,
    properties: message.properties,
    body: Uint8Array.from(Buffer.concat(message.body)),
  };
}

/** Returns the message that a consumer of AMQP 1.0 gets. */
function deliver(properties: Uint8Array, body: Uint8Array, more: Partial<Delivery> = {}): Uint8Array {
  const payload = toPayload({ ...deliveryOf(properties, body), ...more });
  const writer = new AmqpWriter(new Uint8Array(payload.length));
  payload.copy(0, payload.length, writer);
  return writer.bytes;
}

function deliveryOf(properties: Uint8Array, body: Uint8Array): Delivery {
  const block = new ByteWriter();
  writeMessageBlock(block, { exchange: utf8Encode('e'), routingKey: utf8Encode('k'), properties, body: [body] });
  const delivery = {
    consumer: 1,
    number: 1,
    redelivered: false,
    deliveryCount: 0,
    releases: 0,
    offset: NO_OFFSET,
    isCountShown: true,
  };
  return { ...delivery, content: block.finish(), more: [] };
}

/** The sections of a message by their codes. */
function sectionsOf(bytes: Uint8Array): Map<number, Value> {
  const reader = new AmqpReader();
  reader.reset(bytes, 0, bytes.length);
  const sections = new Map<number, Value>();
  while (reader.remaining > 0) {
    const value = readValue(reader);
    if (reader.failed || value.type !== 'described' || value.descriptor.type !== 'ulong') throw new Error('malformed');
    sections.set(Number(value.descriptor.value), value.value);
  }
  return sections;
}

const annotationsOf = (bytes: Uint8Array): Extract<Value, { type: 'map' }> =>
  sectionsOf(bytes).get(Section.messageAnnotations) as Extract<Value, { type: 'map' }>;

describe('messages of AMQP 1.0 for its own clients', () => {
  const annotations = section(
    Section.messageAnnotations,
    map([
      [symbol('x-opt-own'), uint(5)],
      [ulong(7), string('x')],
    ]),
  );
  const properties = composite(Section.properties, [
    ulong(9),
    NULL,
    string('/queues/a'),
    string('subject'),
    NULL,
    binary(Uint8Array.of(1)),
  ]);
  const applicationProperties = section(
    Section.applicationProperties,
    map([[string('n'), { type: 'byte', value: -3 }]]),
  );
  const footer = section(Section.footer, map([[symbol('x-sum'), uint(1)]]));

  it.each<readonly [string, readonly Value[]]>([
    ['data', [data('hello')]],
    ['long data', [data('x'.repeat(300))]],
    ['several sections of data', [data('a'), data(''), data('b')]],
    ['a value', [section(Section.value, map([[string('a'), { type: 'char', value: 65 }]]))]],
    [
      'sequences',
      [
        section(Section.sequence, { type: 'list', value: [NULL] }),
        section(Section.sequence, { type: 'list', value: [] }),
      ],
    ],
    ['no body', []],
  ])('stay the same bit for bit with %s', (_, body) => {
    for (const around of [[], [properties], [properties, applicationProperties]]) {
      for (const end of [[], [footer]]) {
        const header = encoded(composite(Section.header, [boolean(true)]));
        const bare = encoded(...around, ...body, ...end);
        const { properties: stored, body: storedBody } = publish(
          Uint8Array.from([...header, ...encoded(annotations), ...bare]),
        );
        const received = deliver(stored, storedBody);
        expect(received.subarray(received.length - bare.length)).toEqual(bare);
        expect(annotationsOf(received).value).toEqual(
          expect.arrayContaining([
            [symbol('x-opt-own'), uint(5)],
            [ulong(7), string('x')],
            [symbol('x-exchange'), string('e')],
            [symbol('x-routing-key'), string('k')],
          ]),
        );
      }
    }
  });

  it('keep application properties and values of every type', async () => {
    await fc.assert(
      fc.property(valueArb, fc.array(valueArb), (value, list) => {
        const bare = encoded(
          section(Section.applicationProperties, map(list.map((one, i) => [string(`p${i}`), one]))),
          section(Section.value, value),
        );
        const { properties: stored, body } = publish(Uint8Array.from([...encoded(annotations), ...bare]));
        const received = deliver(stored, body);
        expect(received.subarray(received.length - bare.length)).toEqual(bare);
      }),
    );
  });

  it('are read the same, whatever their publisher has sent before', () => {
    const headers = [true, false].map(durable => composite(Section.header, [boolean(durable)]));
    const wide = Uint8Array.of(0x00, 0x53, Section.data, 0xb0, 0, 0, 0, 1, 65);
    const bodies = [
      ...[[data('a')], [data('b'.repeat(255))], [data('c'.repeat(256))], [data('a'), data('b')], [data('a'), footer]],
      ...[[properties, data('a')], [section(Section.value, string('a'))], []],
    ].map(body => encoded(...body));
    const messages = [[], ...headers.map(header => [header])].flatMap(start =>
      [...bodies, wide].map(body => Uint8Array.from([...encoded(...start), ...body])),
    );
    const last = new PublishedMessage();
    for (const before of messages) {
      for (const bytes of messages) {
        publish(before, last);
        expect(publish(bytes, last)).toEqual(publish(bytes));
      }
    }
  });

  it('take no more memory for plain data than those of other protocols', () => {
    expect(publish(encoded(data('hello'))).basic).toEqual({ deliveryMode: 2 });
  });

  it('hide from other protocols what those cannot hold', () => {
    const { basic, properties: stored } = publish(encoded(annotations, applicationProperties, data('x')));
    expect(basic.headers).toEqual(
      new Map([
        ['n', { type: 'int8', value: -3 }],
        ['x-opt-own', { type: 'uint32', value: 5 }],
      ]),
    );
    expect(decodeProperties(withoutSections(stored))).toEqual({ deliveryMode: 2, headers: basic.headers });
  });

  it('say what has happened to them since', () => {
    const { basic, body } = publish(
      encoded(composite(Section.header, [boolean(true), ubyte(7), uint(1_000)]), applicationProperties, data('x')),
    );
    const death: FieldTable = new Map<string, FieldValue>([
      ['count', { type: 'int64', value: 1n }],
      ['reason', { type: 'string', value: 'rejected' }],
      ['queue', { type: 'string', value: 'q' }],
      ['time', { type: 'timestamp', value: 1_700_000_000n }],
      ['exchange', { type: 'string', value: '' }],
      ['routing-keys', { type: 'array', value: [{ type: 'string', value: 'q' }] }],
    ]);
    const { expiration: _, headers, ...others } = basic;
    const dead = encodeProperties({
      ...others,
      headers: new Map([
        ...headers!,
        ['x-death', { type: 'array', value: [{ type: 'table', value: death }] }],
        ['x-last-death-queue', { type: 'string', value: 'q' }],
        ['x-failure-trace', { type: 'string', value: 'at pay' }],
      ]),
    });
    const received = deliver(dead, body, { redelivered: true, deliveryCount: 2 });
    const { value } = annotationsOf(received);
    expect(valueAt(value, 'x-last-death-queue')).toEqual(string('q'));
    expect(valueAt(value, 'x-failure-trace')).toEqual(string('at pay'));
    expect(valueAt(value, 'x-delivery-count')).toEqual({ type: 'long', value: 2n });
    expect(valueAt(value, 'x-opt-deaths')).toMatchObject({ type: 'array', value: [{ type: 'map' }] });
    // Twice in this queue, and once where a consumer gave the message up.
    expect(sectionsOf(received).get(Section.header)).toEqual({
      type: 'list',
      value: [boolean(true), ubyte(7), NULL, boolean(false), uint(3)],
    });
    // Published again, the message is counted on.
    expect(publish(received).basic.headers!.get('x-death')).toMatchObject({
      type: 'array',
      value: [{ type: 'table' }],
    });
  });

  it.each<readonly [string, Uint8Array, string]>([
    ['no message', Uint8Array.of(1, 2, 3), 'amqp:decode-error'],
    ['sections in a wrong order', encoded(data('x'), applicationProperties), 'amqp:decode-error'],
    ['two kinds of body', encoded(data('x'), section(Section.value, NULL)), 'amqp:decode-error'],
    ['data that is a text', encoded(section(Section.data, string('x'))), 'amqp:decode-error'],
    ['a section that ends too early', encoded(data('hello')).subarray(0, 8), 'amqp:decode-error'],
    [
      "another user's id",
      encoded(composite(Section.properties, [NULL, binary(utf8Encode('other'))])),
      'amqp:unauthorized-access',
    ],
    [
      'more properties than it may have',
      encoded(section(Section.applicationProperties, map([[string('a'), string('x'.repeat(70_000))]]))),
      'amqp:link:message-size-exceeded',
    ],
  ])('are refused with %s', (_, bytes, condition) => {
    expect(new PublishedMessage().read(bytes, HEAD_BYTES_MAX, AUTHOR)?.condition).toBe(condition);
  });

  it('are refused or taken, whatever their bytes are', async () => {
    const sound = encoded(
      composite(Section.header, [boolean(true)]),
      annotations,
      properties,
      applicationProperties,
      data('hello'),
      footer,
    );
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.nat(sound.length - 1), fc.nat(255)), { maxLength: 4 }), damages => {
        const bytes = sound.slice();
        for (const [place, value] of damages) bytes[place] = value;
        const message = new PublishedMessage();
        if (message.read(bytes, HEAD_BYTES_MAX, AUTHOR) === undefined)
          deliver(message.properties, Buffer.concat(message.body));
      }),
      { numRuns: runs(20_000) },
    );
  });
});

/** RabbitMQ, "Inter-Protocol Property Conversions". */
describe('conversion of messages', () => {
  const uuid = Uint8Array.from({ length: 16 }, (_, i) => i);
  const urn = 'urn:uuid:00010203-0405-0607-0809-0a0b0c0d0e0f';
  const field = (name: string, type: FieldValue['type'], value: unknown): readonly [string, FieldValue] => [
    name,
    { type, value } as FieldValue,
  ];

  it('to the common form follows the table', () => {
    const bytes = encoded(
      composite(Section.header, [boolean(false), ubyte(3), uint(60_000)]),
      section(
        Section.messageAnnotations,
        map([
          [symbol('x-cc'), { type: 'list', value: [string('other')] }],
          [symbol('x-basic-type'), string('kind')],
          [symbol('x-opt-delivery-time'), timestamp(1_700_000_000_123n)],
          [symbol('x-opt-deferred-time'), timestamp(1_700_000_000_456n)],
          [symbol('not-x'), string('dropped')],
        ]),
      ),
      composite(Section.properties, [
        { type: 'uuid', value: uuid },
        binary(utf8Encode('guest')),
        string('/queues/q'),
        string('subject'),
        string('/queues/replies'),
        string('c'.repeat(300)),
        symbol('text/plain'),
        symbol('gzip'),
        NULL,
        timestamp(1_700_000_000_999n),
        string('group'),
      ]),
      section(
        Section.applicationProperties,
        map([
          [string('text'), string('x')],
          [string('unsigned'), ulong(7)],
          [string('time'), timestamp(5_000)],
          [string('truth'), boolean(true)],
          [string('nothing'), NULL],
          [string('id'), { type: 'uuid', value: uuid }],
        ]),
      ),
      data('body'),
    );
    const { basic, body } = publish(bytes);
    const { sections: _, ...seen } = basic;
    expect(Buffer.from(body).toString()).toBe('body');
    expect(seen).toEqual({
      deliveryMode: 1,
      priority: 3,
      expiration: '60000',
      messageId: urn,
      userId: 'guest',
      replyTo: '/queues/replies',
      contentType: 'text/plain',
      contentEncoding: 'gzip',
      timestamp: 1_700_000_000n,
      appId: 'group',
      type: 'kind',
      headers: new Map([
        field('text', 'string', 'x'),
        field('unsigned', 'int64', 7n),
        field('time', 'timestamp', 5n),
        field('truth', 'boolean', true),
        ['nothing', { type: 'void' }],
        field('CC', 'array', [{ type: 'string', value: 'other' }]),
        field('x-opt-delivery-time', 'int64', 1_700_000_000_123n),
        field('x-opt-deferred-time', 'int64', 1_700_000_000_456n),
        field('x-correlation-id', 'string', 'c'.repeat(300)),
      ]),
    });
  });

  it('joins several sections of data, unless there are too many', () => {
    const { basic, body } = publish(encoded(data('ab'), data(''), data('c')));
    expect([basic.type, Buffer.from(body).toString()]).toEqual([undefined, 'abc']);
    expect(publish(encoded(...Array<Value>(257).fill(data('x')))).basic.type).toBe('amqp-1.0');
  });

  it('understands an `x-cc` that is a text, and the context of a trace', () => {
    const context = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';
    const annotations = map([
      [symbol('x-cc'), string('other')],
      [symbol('x-opt-traceparent'), string(context)],
    ]);
    const { basic } = publish(encoded(section(Section.messageAnnotations, annotations), data('x')));
    expect(basic.headers!.get('CC')).toEqual({ type: 'array', value: [{ type: 'string', value: 'other' }] });
    expect(sampledParentOf(encodeProperties(basic))?.spanId).toBe('00f067aa0ba902b7');
  });

  it('takes an empty `x-stream-filter-value` for none', () => {
    for (const [value, expected] of [
      ['', undefined],
      ['a', 'a'],
    ]) {
      const headers = new Map([field('x-stream-filter-value', 'string', value)]);
      expect(metadataOf(deliveryOf(encodeProperties({ headers }), utf8Encode('x'))).filterValue).toBe(expected);
    }
  });

  it('gives the offset of a message in a stream as a signed number', () => {
    const received = deliver(encodeProperties({}), utf8Encode('x'), { offset: 7 });
    expect(valueAt(annotationsOf(received).value, 'x-stream-offset')).toEqual({ type: 'long', value: 7n });
  });

  it('gives a body that is no plain data the type amqp-1.0', () => {
    const value = section(Section.value, string('x'));
    const footer = section(Section.footer, map([[symbol('x-sum'), uint(1)]]));
    const { basic, body } = publish(encoded(value, footer));
    expect(basic.type).toBe('amqp-1.0');
    expect(body).toEqual(encoded(value, footer));
    // A client of another protocol may send the same.
    const received = deliver(encodeProperties({ type: 'amqp-1.0' }), body);
    expect(sectionsOf(received).get(Section.value)).toEqual(string('x'));
    expect(
      sectionsOf(deliver(encodeProperties({ type: 'amqp-1.0' }), utf8Encode('no section'))).has(Section.data),
    ).toBe(true);
  });

  it('from the common form follows the table', () => {
    const properties = encodeProperties({
      deliveryMode: 2,
      priority: 3,
      expiration: '60000',
      messageId: urn,
      correlationId: 'c',
      userId: 'guest',
      replyTo: 'replies',
      contentType: 'text/plain',
      timestamp: 1_700_000_000n,
      type: 'kind',
      appId: 'app',
      headers: new Map([
        field('text', 'string', 'x'),
        field('token', 'string', 'é'.repeat(2_048)),
        field('long', 'string', 'é'.repeat(2_049)),
        field('number', 'int8', 7),
        field('table', 'table', new Map()),
        field('x-own', 'string', 'y'),
        field('CC', 'array', [{ type: 'string', value: 'other' }]),
      ]),
    });
    const received = deliver(properties, utf8Encode('body'));
    const sections = sectionsOf(received);
    expect(sections.get(Section.header)).toEqual({
      type: 'list',
      value: [boolean(true), ubyte(3), uint(60_000), boolean(true)],
    });
    expect(sections.get(Section.properties)).toEqual({
      type: 'list',
      value: [
        { type: 'uuid', value: uuid },
        binary(utf8Encode('guest')),
        NULL,
        NULL,
        string('replies'),
        string('c'),
        symbol('text/plain'),
        NULL,
        NULL,
        timestamp(1_700_000_000_000n),
        string('app'),
      ],
    });
    expect(sections.get(Section.applicationProperties)).toEqual(
      map([
        [string('text'), string('x')],
        [string('token'), string('é'.repeat(2_048))],
        [string('long'), binary(utf8Encode('é'.repeat(2_049)))],
        [string('number'), { type: 'byte', value: 7 }],
      ]),
    );
    expect(annotationsOf(received)).toEqual(
      map([
        [symbol('x-own'), string('y')],
        [symbol('x-cc'), { type: 'list', value: [string('other')] }],
        [symbol('x-basic-type'), string('kind')],
        [symbol('x-exchange'), string('e')],
        [symbol('x-routing-key'), string('k')],
      ]),
    );
    expect(sections.get(Section.data)).toEqual(binary(utf8Encode('body')));
  });
});

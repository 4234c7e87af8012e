import * as fc from 'fast-check';
import { generate, type Packet as LibraryPacket, parser } from 'mqtt-packet';
import { describe, expect, it } from 'vitest';
import { OutputPool } from '../../../../../src/lib/memory-pool.ts';
import { decodePacket } from '../../../../../src/protocols/mqtt/packets/packet-decoder.ts';
import { PacketParser } from '../../../../../src/protocols/mqtt/packets/packet-parser.ts';
import { PacketWriter } from '../../../../../src/protocols/mqtt/packets/packet-writer.ts';
import {
  isMqttError,
  PacketType,
  type QoS,
  Reason,
  type Version,
} from '../../../../../src/protocols/mqtt/packets/spec.ts';
import { OutputBuffer } from '../../../../../src/protocols/socket/output-buffer.ts';
import { runs } from '../../../../harness/runs.ts';

const topicArb = fc.string({
  minLength: 1,
  maxLength: 20,
  unit: fc.constantFrom('a', '/', '.', 'é', '$', '*', '\u{1f600}'),
});
const idArb = fc.integer({ min: 1, max: 65_535 });
const qosArb = fc.constantFrom<QoS>(0, 1, 2);
const bytesArb = fc.uint8Array({ maxLength: 300 }).map(bytes => Buffer.from(bytes));

/** Packets of clients as the library writes them, and what they must be read as. */
const packetArb: fc.Arbitrary<object> = fc.oneof(
  fc.record({
    cmd: fc.constant('publish'),
    topic: topicArb,
    payload: bytesArb,
    qos: qosArb,
    retain: fc.boolean(),
    messageId: idArb,
  }),
  fc.record({
    cmd: fc.constant('subscribe'),
    messageId: idArb,
    subscriptions: fc.array(fc.record({ topic: topicArb, qos: qosArb }), { minLength: 1, maxLength: 5 }),
  }),
  fc.record({
    cmd: fc.constant('unsubscribe'),
    messageId: idArb,
    unsubscriptions: fc.array(topicArb, { minLength: 1, maxLength: 5 }),
  }),
  fc.record({ cmd: fc.constantFrom('puback', 'pubrec', 'pubrel', 'pubcomp'), messageId: idArb }),
  fc.record({ cmd: fc.constantFrom('pingreq', 'disconnect') }),
);

/** The fields of a packet that both codecs have. */
function essence(packet: object): unknown {
  const { cmd, topic, payload, qos, retain, messageId, subscriptions, unsubscriptions } = packet as Record<
    string,
    unknown
  >;
  if (cmd === 'publish')
    return [topic, Buffer.from(payload as Uint8Array).toString('hex'), qos, retain, qos === 0 ? 0 : messageId];
  if (cmd === 'subscribe')
    return [messageId, (subscriptions as { topic: string; qos: number }[]).map(one => [one.topic, one.qos])];
  return cmd === 'unsubscribe' ? [messageId, unsubscriptions] : [messageId ?? 0];
}

function readEssence(parsed: ReturnType<typeof decodePacket>): unknown {
  if (isMqttError(parsed)) return parsed.text;
  if ('topic' in parsed) {
    return [parsed.topic, Buffer.from(parsed.payload).toString('hex'), parsed.qos, parsed.retain, parsed.id];
  }
  if ('subscriptions' in parsed)
    return [parsed.id, parsed.subscriptions.map(({ filter, options }) => [filter, options.qos])];
  if ('filters' in parsed) return [parsed.id, parsed.filters];
  return ['id' in parsed ? parsed.id : 0];
}

const CONNECT = generate({
  cmd: 'connect',
  protocolId: 'MQTT',
  protocolVersion: 4,
  clean: true,
  clientId: 'c',
  keepalive: 0,
});

describe('packets', () => {
  it('are read as a library writes them, however their bytes are cut', async () => {
    await fc.assert(
      fc.property(
        fc.array(packetArb, { maxLength: 8 }),
        fc.array(fc.integer({ min: 1, max: 50 }), { minLength: 1 }),
        (packets, cuts) => {
          const bytes = Buffer.concat([CONNECT, ...packets.map(packet => generate(packet as LibraryPacket))]);
          const parsing = new PacketParser(100_000);
          const read: unknown[] = [];
          for (let at = 0, i = 0; at < bytes.length; i++) {
            const end = at + cuts[i % cuts.length]!;
            parsing.push(Uint8Array.from(bytes.subarray(at, end)));
            for (let raw = parsing.next(); raw !== undefined; raw = parsing.next()) {
              if (i % 7 === 3) {
                parsing.unread();
                break;
              }
              read.push(readEssence(decodePacket(raw, 4)));
            }
            parsing.retain();
            at = end;
          }
          parsing.push(new Uint8Array(0));
          for (let raw = parsing.next(); raw !== undefined; raw = parsing.next())
            read.push(readEssence(decodePacket(raw, 4)));
          expect(read.slice(1)).toEqual(packets.map(essence));
          parsing.retain();
          expect(parsing.unfinished.heldBytes).toBe(0);
        },
      ),
    );
  });

  it('are written as a library reads them', async () => {
    await fc.assert(
      fc.property(topicArb, fc.uint8Array({ maxLength: 40_000 }), qosArb, idArb, (topic, payload, qos, id) => {
        const output = new OutputBuffer(new OutputPool(), () => {});
        const writer = new PacketWriter(output, 4);
        const half = Math.floor(payload.length / 2);
        const message = {
          qos,
          isDuplicate: qos > 0,
          retain: true,
          topic: Buffer.from(topic),
          properties: new Uint8Array(0),
          content: Uint8Array.of(0, ...payload.subarray(0, half)),
          start: 1,
          more: [payload.subarray(half)],
        };
        writer.publish(message, writer.publishLength(message), id);
        writer.suback(id, [0, 1, 2, 0x87]);
        writer.unsuback(id, [0]);
        writer.pong();
        const packets: LibraryPacket[] = [];
        const library = parser({ protocolVersion: 4 });
        library.on('packet', packet => packets.push(packet));
        for (const { bytes, length } of output.take()) library.parse(Buffer.from(bytes.subarray(0, length)));
        expect(packets.map(({ cmd }) => cmd)).toEqual(['publish', 'suback', 'unsuback', 'pingresp']);
        expect(essence(packets[0]!)).toEqual([
          topic,
          Buffer.from(payload).toString('hex'),
          qos,
          true,
          qos === 0 ? 0 : id,
        ]);
        expect(packets[1]).toMatchObject({ messageId: id, granted: [0, 1, 2, 0x80] });
      }),
    );
  });

  it('refuse for whatever reason with a code that the library knows for them', () => {
    for (const reason of Object.values(Reason)) {
      const output = new OutputBuffer(new OutputPool(), () => {});
      const writer = new PacketWriter(output, 5);
      writer.connack(reason, false, {});
      writer.answer(PacketType.puback, 1, reason);
      writer.answer(PacketType.pubrec, 1, reason);
      writer.suback(1, [reason]);
      writer.unsuback(1, [reason]);
      writer.disconnect(reason, '');
      const seen: unknown[] = [];
      const library = parser({ protocolVersion: 5 });
      library.on('packet', ({ cmd }) => seen.push(cmd));
      library.on('error', error => seen.push(error));
      for (const { bytes, length } of output.take()) library.parse(Buffer.from(bytes.subarray(0, length)));
      expect(seen).toEqual(['connack', 'puback', 'pubrec', 'suback', 'unsuback', 'disconnect']);
    }
  });

  it('that are too large are refused before they have come', () => {
    const parsing = new PacketParser(1_000);
    parsing.push(Uint8Array.of(0x10, 0xff, 0x07));
    expect(parsing.next()).toBeUndefined();
    expect(parsing.error?.text).toBe('packet of 1026 bytes; at most 1000');
  });

  it('that are too large lose their payload where a client would send them again, however they are cut', async () => {
    const text = (topic: string, payload: string, qos: 0 | 1) =>
      generate({ cmd: 'publish', topic, payload, qos, messageId: 7, dup: false, retain: false });
    const bytes = Buffer.concat([text('a/b', 'x'.repeat(300), 1), text('c', 'y'.repeat(300), 0), text('d', 'good', 1)]);
    const connect = generate({ cmd: 'connect', clientId: 'c', protocolId: 'MQTT', protocolVersion: 4 });
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 1, max: 200 }), { minLength: 1 }), lengths => {
        const parser = new PacketParser(100);
        parser.push(connect);
        parser.next();
        parser.retain();
        parser.cutsPublishes = true;
        const seen: unknown[] = [];
        for (let at = 0, i = 0; at < bytes.length; i++) {
          const end = at + lengths[i % lengths.length]!;
          parser.push(bytes.subarray(at, end).slice());
          for (let raw = parser.next(); raw !== undefined; raw = parser.next()) {
            // A packet may come again, because publishers wait.
            parser.unread();
            const packet = decodePacket(parser.next()!, 4);
            if (isMqttError(packet) || packet.type !== PacketType.publish) throw new Error('no publish');
            seen.push([packet.topic, packet.id, packet.payload.length, raw.isCut]);
          }
          parser.retain();
          at = end;
        }
        expect(parser.error).toBeUndefined();
        expect(seen).toEqual([
          ['a/b', 7, 0, true],
          ['c', 0, 0, true],
          ['d', 7, 4, false],
        ]);
      }),
    );
  });

  it('of any bytes are read or refused, and nothing else happens', async () => {
    const anyPacket = fc.tuple(
      fc.integer({ min: 0, max: 255 }),
      fc.uint8Array({ maxLength: 60 }),
      fc.constantFrom<Version>(3, 4, 5),
    );
    const spoiled = fc
      .tuple(packetArb, fc.nat(), fc.integer({ min: 0, max: 255 }), fc.constantFrom<Version>(4, 5))
      .map(([packet, at, value, version]): [number, Uint8Array, Version] => {
        const bytes = Uint8Array.from(generate(packet as LibraryPacket, { protocolVersion: version }));
        const start = bytes.findIndex((byte, i) => i > 0 && byte < 0x80) + 1;
        if (bytes.length > start) bytes[start + (at % (bytes.length - start))] = value;
        return [bytes[0]!, bytes.subarray(start), version];
      });
    await fc.assert(
      fc.property(fc.oneof(anyPacket, spoiled), ([head, bytes, version]) => {
        const raw = { type: head >> 4, flags: head & 15, bytes, start: 0, end: bytes.length, isCut: false };
        const packet = decodePacket(raw, version);
        expect(isMqttError(packet) || packet.type === head >> 4).toBe(true);
      }),
      { numRuns: runs(5_000) },
    );
  });
});

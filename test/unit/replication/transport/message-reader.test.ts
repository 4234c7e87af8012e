import { expect, it } from 'vitest';
import { SeededRandom } from '../../../../src/lib/random.ts';
import { MessageReader } from '../../../../src/replication/transport/message-reader.ts';
import { MESSAGE_BYTES_MAX } from '../../../../src/replication/transport/transport.ts';

function withHead(message: Buffer): Buffer {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

it('finds the same messages however the bytes are cut', () => {
  const random = new SeededRandom(20);
  const lengths = [0, 1, 0, 300, 5, 0, 7_000, 2, 0];
  const messages = lengths.map((length, i) => Buffer.alloc(length, i + 1));
  const bytes = Buffer.concat(messages.map(withHead));
  for (const partMax of [1, 2, 7, 400, bytes.length]) {
    const found: Buffer[] = [];
    const reader = new MessageReader(message => found.push(Buffer.from(message)));
    for (let at = 0; at < bytes.length;) {
      const end = at + 1 + Math.floor(random.next() * partMax);
      expect(reader.read(Buffer.from(bytes.subarray(at, end)))).toBe(true);
      at = end;
    }
    expect(found.map(message => message.length)).toEqual(lengths);
    expect(found.every((message, i) => message.equals(messages[i]!))).toBe(true);
  }
});

it('joins messages in the same memory, which tests overwrite after each message', () => {
  const views: Buffer[] = [];
  const copies: Buffer[] = [];
  const reader = new MessageReader(message => {
    views.push(message);
    copies.push(Buffer.from(message));
  });
  const messages = [5_000, MESSAGE_BYTES_MAX, 100, 70_000].map((length, i) => Buffer.alloc(length, i + 1));
  for (const bytes of messages.map(withHead)) {
    expect(reader.read(bytes.subarray(0, 50)) && reader.read(bytes.subarray(50))).toBe(true);
    expect(views.at(-1)!.every(byte => byte === 0xdb)).toBe(true);
  }
  expect(copies.map((copy, i) => copy.equals(messages[i]!))).toEqual([true, true, true, true]);
  expect(new Set(views.slice(1).map(({ buffer }) => buffer)).size).toBe(1);
});

it('refuses what no node sends, also in parts', () => {
  const compressed = Buffer.of(1, 0, 0, 0, 1, 9);
  const tooLong = Buffer.alloc(5);
  tooLong.writeUInt32BE(MESSAGE_BYTES_MAX + 1, 1);
  for (const bytes of [compressed, tooLong]) {
    const taken = (): never => expect.fail('nothing to take');
    expect(new MessageReader(taken).read(bytes)).toBe(false);
    const inParts = new MessageReader(taken);
    expect(inParts.read(bytes.subarray(0, 2))).toBe(true);
    expect(inParts.read(bytes.subarray(2))).toBe(false);
  }
});

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { FrameSplitter } from '../../../../src/protocols/websocket/frame-splitter.ts';

const [CONTINUATION, TEXT, BINARY, PING, FINAL] = [0, 1, 2, 9, 0x80];
const MASK = [1, 2, 3, 4];

function frame(first: number, payload: Iterable<number>): number[] {
  const masked = [...payload].map((byte, i) => byte ^ MASK[i % 4]!);
  const length = masked.length <= 125 ? [0x80 | masked.length] : [0xfe, masked.length >> 8, masked.length & 0xff];
  return [first, ...length, ...MASK, ...masked];
}

function split(bytes: readonly number[], chunkBytes = bytes.length) {
  const seen = { data: [] as number[], statuses: [] as number[] };
  const splitter = new FrameSplitter('text', {
    data: piece => void seen.data.push(...piece),
    control() {},
    closed() {},
    refused: status => void seen.statuses.push(status),
  });
  for (let at = 0; at < bytes.length; at += chunkBytes) splitter.push(Buffer.from(bytes.slice(at, at + chunkBytes)));
  return seen;
}

it('passes on text that frames, pings and chunks cut anywhere', async () => {
  const text = fc.string({ unit: 'binary', maxLength: 100, size: 'max' });
  await fc.assert(
    fc.property(text, fc.nat(400), fc.integer({ min: 1, max: 50 }), (text, cut, chunkBytes) => {
      const bytes = [...Buffer.from(text)];
      const frames = [
        frame(TEXT, bytes.slice(0, cut)),
        frame(FINAL | PING, [0xff]),
        frame(FINAL | CONTINUATION, bytes.slice(cut)),
        frame(FINAL | BINARY, [0xff]),
      ];
      expect(split(frames.flat(), chunkBytes)).toEqual({ data: [...bytes, 0xff], statuses: [] });
    }),
  );
});

it.each([
  ['text that is not UTF-8', frame(FINAL | TEXT, [0x61, 0xff]), 1007],
  ['text that ends within a character', frame(FINAL | TEXT, [0x61, 0xc3]), 1007],
  ['a continuation without a message', frame(FINAL | CONTINUATION, []), 1002],
  ['a message within a message', [...frame(BINARY, [1]), ...frame(BINARY, [1])], 1002],
  ['a frame without a mask', [FINAL | BINARY, 0], 1002],
])('refuses %s', (_, bytes, status) => {
  expect(split([...bytes, ...frame(FINAL | BINARY, [1])]).statuses).toEqual([status]);
});

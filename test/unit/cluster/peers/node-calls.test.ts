import { beforeEach, expect, it } from 'vitest';
import { NodeCalls } from '../../../../src/cluster/peers/node-calls.ts';
import { ByteWriter } from '../../../../src/lib/bytes.ts';
import { type NodeId, nodeId } from '../../../../src/lib/ids.ts';
import type { FrameKind } from '../../../../src/replication/transport/frames.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

const [ONE, TWO] = [nodeId(1), nodeId(2)];
const FRAME_BYTES_MAX = 256 * 1024;

let clock: ManualClock;
let frames: { from: NodeId; to: NodeId; kind: FrameKind; payload: Uint8Array }[];
let warnings: string[];
let one: NodeCalls;
let two: NodeCalls;
let isLinked: boolean;

beforeEach(() => {
  clock = new ManualClock();
  frames = [];
  warnings = [];
  isLinked = true;
  one = calls(ONE);
  two = calls(TWO);
});

function calls(self: NodeId): NodeCalls {
  const logger = { info: () => {}, error: () => {}, warn: (_: object, text: string) => void warnings.push(text) };
  const send = (to: NodeId, _lane: string, kind: FrameKind, _group: number, payload: Uint8Array): boolean => {
    expect(payload.length).toBeLessThan(FRAME_BYTES_MAX);
    if (isLinked) frames.push({ from: self, to, kind, payload: payload.slice() });
    return isLinked;
  };
  return new NodeCalls({
    self,
    peers: { nodes: () => [][Symbol.iterator](), send, link: () => ({ peer: { newestVersion: 7 } }) } as never,
    leaderOf: () => undefined,
    clock,
    logger,
  });
}

function carry(): void {
  while (frames.length > 0) {
    const { from, to, kind, payload } = frames.shift()!;
    (to === ONE ? one : two).received(from, kind, payload);
  }
}

it('an answer of any size comes back whole, in frames of bounded size', async () => {
  const rows = Array.from({ length: 20_000 }, (_, i) => `row ${i} é 🐇`);
  two.handle('rows', ({ count }: { count: number }) => rows.slice(0, count));
  const answer = one.call(TWO, 'rows', { count: 20_000 });
  const none = one.call(TWO, 'rows', { count: 0 });
  carry();
  expect(await answer).toEqual(rows);
  expect(await none).toEqual([]);
});

it('a node that does not answer in time, cannot, or is not linked counts as silent', async () => {
  const late = one.call(TWO, 'rows', {});
  clock.advance(5_001);
  expect(await late).toBeUndefined();
  carry();
  expect(warnings).toEqual(['unknown request from another node']);
  two.handle('cannot', () => undefined);
  const cannot = one.call(TWO, 'cannot', {});
  carry();
  expect(await cannot).toBeUndefined();
  isLinked = false;
  expect(await one.call(TWO, 'cannot', {})).toBeUndefined();
});

it('a call waits for a slow node while the link lasts, and fails when the link ends', async () => {
  two.handle('rows', () => 'late');
  const slow = one.call(TWO, 'rows', {});
  clock.advance(4_000);
  carry();
  expect(await slow).toBe('late');
  const lost = one.call(TWO, 'rows', {});
  one.disconnected(TWO);
  expect(await lost).toBeUndefined();
});

it('a handler that fails does not keep its caller waiting', async () => {
  const failure = Promise.reject(new Error('broken'));
  two.handle('rows', () => failure);
  const call = one.call(TWO, 'rows', {});
  carry();
  await expect(failure).rejects.toThrow();
  carry();
  expect(await call).toBeUndefined();
});

it('the pending calls to a slow node leave room for calls to others', async () => {
  for (let i = 0; i < 1_000; i++) void one.call(nodeId(3), 'rows', {});
  expect(await one.call(nodeId(3), 'rows', {})).toBeUndefined();
  frames = [];
  two.handle('rows', () => true);
  const call = one.call(TWO, 'rows', {});
  carry();
  expect(await call).toBe(true);
});

it('a node of an earlier release is not asked what it does not know', async () => {
  one.handle('new', () => true, 8);
  one.handle('known', () => true, 7);
  expect([await one.call(TWO, 'new', {}), frames.length]).toEqual([undefined, 0]);
  void one.call(TWO, 'known', {});
  expect(frames.length).toBe(1);
  expect(await one.call(ONE, 'new', {})).toBe(true);
});

it('invalid bytes and unexpected answers change nothing', async () => {
  const call = one.call(TWO, 'rows', {});
  frames = [];
  const frame = (number: number, text: string): Uint8Array => {
    const out = new ByteWriter(64);
    out.u32(number);
    out.u8(1);
    out.bytes(new TextEncoder().encode(text));
    return out.finish();
  };
  const ANSWER: FrameKind = 41;
  one.received(nodeId(3), ANSWER, frame(1, '"of another node"'));
  one.received(TWO, ANSWER, frame(7, '"of another call"'));
  two.received(ONE, 40, frame(1, 'no line feed'));
  two.received(ONE, 40, frame(1, 'rows\n{'));
  one.received(TWO, ANSWER, frame(1, '"mine"'));
  expect(await call).toBe('mine');
});

it('a node also answers itself', async () => {
  one.handle('double', (number: number) => number * 2);
  expect(await one.call(ONE, 'double', 4)).toBe(8);
  expect(frames).toEqual([]);
});

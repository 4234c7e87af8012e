import { describe, expect, it } from 'vitest';
import { SocketCredit } from '../../../../../src/broker/session/credit/socket-credit.ts';
import {
  type SocketWindow,
  SocketWindows,
  type WindowLimits,
} from '../../../../../src/broker/session/credit/socket-windows.ts';
import { ManualClock } from '../../../../harness/manual-clock.ts';

const KIB = 1024;
const LIMITS = { messagesMax: 2_000, bytesMax: 4_096 * KIB, bytesFirst: 256 * KIB, nodeBytesMax: 8_192 * KIB };
const windowsOf = (limits: WindowLimits, clock = new ManualClock()): SocketWindows => new SocketWindows(limits, clock);
const busy = (): void => {};

describe('what consumers may have ahead of their sockets', () => {
  it('begins small and doubles with each half that the socket took, up to the bound', () => {
    const node = windowsOf(LIMITS);
    const window = node.open(busy);
    const seen = [window.messages];
    for (let i = 0; i < 5; i++) {
      node.grow(window);
      seen.push(window.messages);
    }
    expect(seen).toEqual([125, 250, 500, 1_000, 2_000, 2_000]);
    expect(window.bytes).toBe(LIMITS.bytesMax);
  });

  it('is larger for those whose sockets run dry for want of bytes, as long as half of the node is left to others', () => {
    const node = windowsOf({ ...LIMITS, nodeBytesMax: 64 * 1_024 * KIB });
    const [first, second, third] = [node.open(busy), node.open(busy), node.open(busy)];
    for (const window of [first, second, third]) for (let i = 0; i < 10; i++) node.grow(window, true);
    const late = node.open(busy);
    for (let i = 0; i < 10; i++) node.grow(late, true);
    expect([first, second, third, late].map(({ bytes }) => bytes / LIMITS.bytesMax)).toEqual([4, 2, 2, 1]);
    expect(first.messages).toBe(LIMITS.messagesMax);
  });

  it('stays within the bound of the node, but for the least that keeps a consumer going', () => {
    const node = windowsOf(LIMITS);
    const windows = Array.from({ length: 200 }, () => node.open(busy));
    for (const window of windows) node.grow(window);
    const bytes = windows.reduce((sum, window) => sum + window.bytes, 0);
    expect(bytes).toBeLessThanOrEqual(LIMITS.nodeBytesMax + windows.length * 32 * KIB);
    expect(windows.at(-1)!.messages).toBeGreaterThan(0);
  });

  it('starts again soon after its client takes little, so that later ones get what they need', () => {
    const clock = new ManualClock();
    const node = windowsOf(LIMITS, clock);
    const early = Array.from({ length: 2 }, () => {
      const window: SocketWindow = node.open(() => node.shrink(window));
      return window;
    });
    for (const window of early) for (let i = 0; i < 5; i++) node.grow(window);
    const late = node.open(busy);
    const sizes = (): number[] => [...early, late].map(({ bytes }) => bytes / KIB);
    expect(sizes()).toEqual([4_096, 4_096, 16]);
    clock.advance(1_000);
    node.grow(early[0]!);
    clock.advance(1_000);
    expect(sizes()).toEqual([4_096, 256, 16]);
    clock.advance(1_000);
    for (let i = 0; i < 10; i++) node.grow(late);
    expect(sizes()).toEqual([256, 256, 4_096]);
    node.close(late);
    clock.advance(1_000);
    expect(clock.timerCount).toBe(0);
  });

  it('keeps its size while a client that has stopped reading has something of it', () => {
    const node = windowsOf(LIMITS);
    const credit = new SocketCredit(node, node.open(busy));
    credit.sent(1, KIB);
    credit.sent(2, KIB);
    credit.withdrawn(3, 100);
    expect(credit.shrink(100)).toBe(false);
    credit.flushedThrough(2, 2 * KIB);
    expect(credit.shrink(100)).toBe(true);
  });

  it('is free again when consumers are gone, however often they say so', () => {
    const node = windowsOf(LIMITS);
    const windows = Array.from({ length: 32 }, () => node.open(busy));
    for (const window of [...windows, ...windows]) node.close(window);
    const next = node.open(busy);
    for (let i = 0; i < 10; i++) node.grow(next);
    expect(next.bytes).toBe(LIMITS.bytesMax);
  });
});

import { expect, it } from 'vitest';
import { PeerClock } from '../../../../src/cluster/peers/peer-clock.ts';

interface Reading {
  readonly lateMs?: number;
  /** How far the clocks of the peer and of this node are ahead. */
  readonly peerMs?: number;
  readonly ownMs?: number;
}

it.each<[string, Reading[], number]>([
  ['ignores the delay of gossip', [{}, { lateMs: 1_500 }, { lateMs: 1_000 }], 0],
  ['follows a step forward at once', [{}, { peerMs: 300 }], 300],
  ['follows a large step back at once', [{}, { peerMs: -600 }], -600],
  ['follows a small step back of both clocks at once', [{}, { peerMs: -300, ownMs: -300 }], -300],
  ['follows a small step back of the peer after ten seconds', [{}, ...new Array(20).fill({ peerMs: -300 })], -300],
  ['does not add a corrected clock to a wrong one here', [{ peerMs: 300 }, { ownMs: 300 }], 0],
])('%s', (_, readings, aheadMs) => {
  const clock = new PeerClock();
  for (const [at, { lateMs = 0, peerMs = 0, ownMs = 0 }] of readings.entries()) {
    const sentMs = 10_000 + at * 500;
    clock.told(sentMs + peerMs, sentMs + lateMs + ownMs, sentMs + lateMs);
  }
  expect(clock.offsetMs).toBe(aheadMs);
});

import { expect, it } from 'vitest';
import { Replacer, type ReplacerDependencies } from '../../../../src/cluster/queue-moves/replacement.ts';
import { queueId } from '../../../../src/lib/ids.ts';

it('a queue backs off for its whole time, although a policy changes the partitions of thousands of others', () => {
  let nowMs = 0;
  const replacer = new Replacer({ clock: { monotonicMs: () => nowMs } } as unknown as ReplacerDependencies);
  replacer.backOff(queueId(1), 40_000);
  for (nowMs = 250; nowMs < 1_000; nowMs += 250) for (let i = 2; i < 5_000; i++) replacer.backOff(queueId(i), 250);
  expect([replacer.isBackingOff(queueId(1)), replacer.isBackingOff(queueId(2))]).toEqual([true, false]);
  nowMs = 40_000;
  expect(replacer.isBackingOff(queueId(1))).toBe(false);
});

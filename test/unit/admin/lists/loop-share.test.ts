import { describe, expect, it } from 'vitest';
import { CachedResponse } from '../../../../src/admin/lists/cached-response.ts';
import { LoopShare } from '../../../../src/admin/lists/loop-share.ts';
import { sorted } from '../../../../src/admin/lists/sorted.ts';
import { SystemClock } from '../../../../src/lib/clock.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

const clock = new SystemClock();

describe('long lists', () => {
  it('are sorted in slices, and equal ones stay in their order', async () => {
    const items = Array.from({ length: 20_000 }, (_, i) => ({ key: (i * 7919) % 1_000, i }));
    const inOrder = await sorted(items, (a, b) => a.key - b.key, new LoopShare(clock).begin());
    expect(inOrder).toEqual([...items].sort((a, b) => a.key - b.key));
  });

  it('take a quarter of the loop, however many are made at the same time', async () => {
    let [nowMs, workedMs, makers] = [0, 0, 3];
    const timers: { readonly dueMs: number; readonly run: () => void }[] = [];
    const share = new LoopShare({
      monotonicMs: () => nowMs,
      after: (delayMs, run) => {
        timers.push({ dueMs: nowMs + delayMs, run });
        return () => {};
      },
    });
    const make = async (): Promise<void> => {
      const slices = share.begin();
      for (let done = 0; done < 20; done++) {
        while (!slices.isOver) {
          nowMs++;
          workedMs++;
        }
        await slices.pause();
      }
      makers--;
    };
    void Promise.all([make(), make(), make()]);
    while (makers > 0) {
      await new Promise(resolve => setImmediate(resolve));
      const { dueMs, run } = timers.shift() ?? { dueMs: 0, run() {} };
      nowMs = Math.max(nowMs, dueMs);
      run();
    }
    expect(workedMs / nowMs).toBeLessThan(0.26);
  });
});

describe('an answer that is kept', () => {
  it('is made once for all who ask meanwhile, and again when it is old', async () => {
    const manual = new ManualClock();
    let made = 0;
    const finish: (() => void)[] = [];
    const answer = new CachedResponse(manual, () => new Promise<number>(resolve => finish.push(() => resolve(++made))));
    const asked = [answer.get(), answer.get()];
    manual.advance(100);
    finish[0]!();
    expect(await Promise.all(asked)).toEqual([1, 1]);
    manual.advance(499);
    expect(await answer.get()).toBe(1);
    manual.advance(2);
    const later = answer.get();
    finish[1]!();
    expect(await later).toBe(2);
  });

  it('is not kept when it could not be made', async () => {
    let tries = 0;
    const answer = new CachedResponse(new ManualClock(), async () => {
      if (++tries === 1) throw new Error('no');
      return tries;
    });
    await expect(answer.get()).rejects.toThrow('no');
    expect(await answer.get()).toBe(2);
  });
});

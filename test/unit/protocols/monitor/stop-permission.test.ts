import { describe, expect, it } from 'vitest';
import { awaitPermission, readStopTimeouts } from '../../../../src/protocols/monitor/stop-permission.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';
import { valueOrError } from '../../../harness/results.ts';

/** When the answer came, and what it was. */
async function ask(
  query: string,
  refusalAt: (nowMs: number) => string | undefined,
  pointlessFromMs = Number.POSITIVE_INFINITY,
): Promise<{ atMs: number; found: string | undefined }> {
  const clock = new ManualClock();
  const timeouts = readStopTimeouts(new URLSearchParams(query));
  if (!timeouts.ok) throw new Error(timeouts.error);
  let answer: { atMs: number; found: string | undefined } | undefined;
  const asked = awaitPermission(timeouts.value, {
    refusal: async () => refusalAt(clock.monotonicMs()),
    isPointless: () => clock.monotonicMs() >= pointlessFromMs,
    clock,
  }).then(found => {
    answer = { atMs: clock.monotonicMs(), found };
  });
  while (answer === undefined) {
    await new Promise(resolve => setImmediate(resolve));
    if (answer === undefined) clock.advance(50);
  }
  await asked;
  return answer;
}

const untilMs = (ms: number) => (nowMs: number) => (nowMs < ms ? 'needed' : undefined);

describe('the permission to stop', () => {
  it('is given at once to those who do not wait', async () => {
    expect(await ask('', untilMs(0))).toEqual({ atMs: 0, found: undefined });
    expect(await ask('', untilMs(1))).toEqual({ atMs: 0, found: 'needed' });
  });

  it('comes when the node is not needed any more, or when the time is up', async () => {
    expect(await ask('wait=10', untilMs(4_000))).toEqual({ atMs: 4_000, found: undefined });
    expect(await ask('wait=10', untilMs(60_000))).toEqual({ atMs: 10_000, found: 'needed' });
  });

  it('is kept back for balancers, but not when the node stops already', async () => {
    expect(await ask('wait=10&pause=3', untilMs(0))).toEqual({ atMs: 3_000, found: undefined });
    expect(await ask('wait=10&pause=3', untilMs(60_000), 1_000)).toEqual({ atMs: 1_000, found: 'needed' });
  });

  it('is refused to those who ask for nonsense', () => {
    for (const query of ['wait=soon', 'wait=-1', 'pause=1e9'])
      expect(valueOrError(readStopTimeouts(new URLSearchParams(query)))).toBe(
        'wait and pause are seconds, at most 3600',
      );
  });
});

import { expect, it } from 'vitest';
import { type Run, SecondRuns } from '../harness/orders/second-runs.ts';

it.each([
  ['returned, returned', 1],
  ['threw, timed out, returned', 0],
  ['threw, returned, returned', 1],
  ['gave up, returned', 1],
  ['gave up, replay, returned', 0],
  ['returned, returned, replay', 1],
  ['returned, replay, returned', 0],
  ['gave up, redrive, returned', 0],
  ['returned, redrive, returned', 1],
  ['returned, kill own, returned', 0],
  ['returned, kill other, returned', 1],
  ['returned, pause, kill own, returned', 1],
  ['returned #a, publish, returned #b', 0],
  ['returned #a, publish, returned #a', 1],
  ['returned #a, publish, kill own, returned #b, returned #a', 0],
])('judges the runs of a job: %s', async (events, faults) => {
  let nowMs = 0;
  const runs = new SecondRuns(() => ++nowMs);
  for (const event of events.split(', ')) {
    if (event === 'pause') nowMs += 60_000;
    else if (event === 'replay') runs.excuse('job', 'replayed');
    else if (event === 'redrive') runs.excuse('job', 'redriven');
    else if (event === 'publish') runs.excuse('job', 'published twice');
    else if (event.startsWith('kill'))
      await runs.interrupt(
        'worker killed',
        ({ worker }) => event.endsWith(worker),
        () => {},
      );
    else {
      const [outcome, message] = event.split(' #');
      runs.begin('job', 'own', undefined, message)(outcome as Run['outcome']);
    }
  }
  expect(runs.judge().unexplained).toHaveLength(faults);
});

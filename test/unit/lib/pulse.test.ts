import { beforeEach, describe, expect, it } from 'vitest';
import { Pulse } from '../../../src/lib/pulse.ts';
import { ManualClock } from '../../harness/manual-clock.ts';

let clock: ManualClock;
let pulse: Pulse;
/** When each job ran, and how many steps it was told. */
let runs: [job: string, atMs: number, steps: number][];

beforeEach(() => {
  clock = new ManualClock();
  pulse = new Pulse({ stepMs: 50, idleSteps: 5, quietSteps: 4 }, clock);
  runs = [];
});

function begin(job: string, periodMs: number): () => void {
  return pulse.every(periodMs, steps => runs.push([job, clock.monotonicMs(), steps]));
}

describe('Pulse', () => {
  it('takes single steps until none were requested for a while, and then several at once', () => {
    begin('tick', 50);
    clock.advance(800);
    expect(runs).toEqual([
      ['tick', 50, 1],
      ['tick', 100, 1],
      ['tick', 150, 1],
      ['tick', 200, 1],
      ['tick', 450, 5],
      ['tick', 700, 5],
    ]);
  });

  it('returns to single steps on request, and misses none', () => {
    begin('tick', 50);
    clock.advance(310);
    runs = [];
    pulse.hurry();
    clock.advance(90);
    expect(runs).toEqual([
      ['tick', 350, 3],
      ['tick', 400, 1],
    ]);
  });

  it('runs jobs of several periods in the same turn, each as often as it wants', () => {
    begin('short', 100);
    clock.advance(130);
    begin('long', 500);
    clock.advance(10_170);
    const long = runs.filter(([job]) => job === 'long').map(([, atMs]) => atMs);
    const short = runs.filter(([job]) => job === 'short').map(([, atMs]) => atMs);
    expect(long.length).toBe(20);
    expect(short).toEqual(expect.arrayContaining(long));
  });

  it('takes its steps along with whatever wakes an idle process, before that is acted upon', () => {
    begin('tick', 50);
    clock.advance(440);
    runs = [];
    pulse.check();
    pulse.check();
    expect(runs).toEqual([['tick', 440, 5]]);
    clock.advance(260);
    expect(runs.at(-1)).toEqual(['tick', 700, 5]);
  });

  it('reports a pause within a timer as the lateness of the next steps', () => {
    const latenesses: number[] = [];
    pulse.every(50, () => {
      if (latenesses.push(pulse.lateMs) === 1) clock.advance(400);
    });
    clock.advance(800);
    expect(latenesses.slice(0, 3)).toEqual([0, 350, 0]);
  });

  it('does not count the time for which the event loop stood still', () => {
    let standsStill = true;
    pulse = new Pulse(
      { stepMs: 50, idleSteps: 5, quietSteps: 4 },
      {
        monotonicMs: () => clock.monotonicMs(),
        wallMs: () => clock.wallMs(),
        every: (periodMs, callback) => clock.every(periodMs, callback),
        after: (delayMs, callback) => clock.after(standsStill ? delayMs + 700 : delayMs, callback),
      },
    );
    begin('tick', 50);
    standsStill = false;
    clock.advance(800);
    expect(runs).toEqual([
      ['tick', 750, 1],
      ['tick', 800, 1],
    ]);
  });

  it('sets no timer without jobs', () => {
    const end = begin('tick', 50);
    clock.advance(60);
    end();
    expect(clock.timerCount).toBe(0);
  });
});

import { expect, it } from 'vitest';
import { LoopLoad } from '../../../../src/node/health/loop-load.ts';

/** Returns a function that lets time pass with these shares of activity and CPU, and asks every five seconds. */
function measured(): (seconds: number, active: number, cpu?: number) => boolean {
  let nowMs = 0;
  const times = { activeMs: 0, cpuMs: 0 };
  const load = new LoopLoad(
    () => nowMs,
    () => times,
  );
  return (seconds, active, cpu = active) => {
    for (let end = nowMs + seconds * 1_000; nowMs < end;) {
      nowMs += 5_000;
      times.activeMs += 5_000 * active;
      times.cpuMs += 5_000 * cpu;
      void load.isHigh;
    }
    return load.isHigh;
  };
}

it('is high when the event loop has worked nearly all the time for a minute', () => {
  const after = measured();
  expect(after(55, 1)).toBe(false);
  expect(after(10, 1)).toBe(true);
  expect(after(150, 0.6)).toBe(false);
  expect(after(10, 1)).toBe(false);
  expect(after(150, 0.9)).toBe(true);
});

it('counts neither the wait for a processor nor the work of other threads', () => {
  expect(measured()(150, 1, 0.3)).toBe(false);
  expect(measured()(150, 0.5, 1.2)).toBe(false);
});

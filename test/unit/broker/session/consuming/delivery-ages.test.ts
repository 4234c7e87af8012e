import { describe, expect, it } from 'vitest';
import { DeliveryAges } from '../../../../../src/broker/session/consuming/delivery-ages.ts';
import { SeededRandom } from '../../../../../src/lib/random.ts';
import { runs } from '../../../../harness/runs.ts';

describe('the age of what a client has', () => {
  it('begins with the first look for what it had before', () => {
    const ages = new DeliveryAges();
    expect([1_000, 1_099, 1_100].map(nowMs => ages.isOverdue(nowMs, 100, 3, 7))).toEqual([false, false, true]);
    expect(ages.oldestForMs).toBe(100);
  });

  it('is that of the oldest delivery, which is found in time whatever others come and go', () => {
    for (let seed = 1; seed <= runs(200); seed++) findsTheOldest(seed);
  });

  it('is known as well if nothing is acknowledged for hours, and more comes all the time', () => {
    const ages = new DeliveryAges();
    const hour = 60 * 60_000;
    const all = 5 * 60 * 60 + 1;
    for (let count = 1; count <= all; count++) ages.isOverdue((count - 1) * 1_000, 0, count, count);
    expect(ages.oldestForMs).toBe(5 * hour);
    // All that came in the first half is acknowledged: the next one is as old as that half, but for a sixteenth of the whole.
    ages.ended(1, 9_000);
    ages.isOverdue(5 * hour, 0, all - 9_000, all);
    expect(ages.oldestForMs).toBeLessThanOrEqual(2.5 * hour);
    expect(ages.oldestForMs).toBeGreaterThan((2.5 - 5 / 16) * hour);
  });
});

/** Some deliveries stay, most go; there is a look every second. */
function findsTheOldest(seed: number): void {
  const random = new SeededRandom(seed);
  const timeoutMs = random.integer(2, 60) * 1_000;
  const ages = new DeliveryAges();
  const held = new Map<number, number>();
  let last = 0;
  let checkedMs = 0;
  for (let nowMs = 0; nowMs < 4 * timeoutMs; nowMs += random.integer(1, 400)) {
    for (let count = random.integer(0, 3); count > 0; count--) {
      held.set(++last, nowMs);
    }
    const first = random.integer(1, last + 1);
    let end = first - 1;
    while (held.has(end + 1) && random.integer(0, 99) > 0) held.delete(++end);
    if (end >= first) ages.ended(first, end);
    if (nowMs < checkedMs + 1_000) continue;
    checkedMs = nowMs;
    const oldestMs = nowMs - Math.min(...held.values(), nowMs);
    const isOverdue = ages.isOverdue(nowMs, timeoutMs, held.size, last);
    const name = `seed ${seed}: the oldest has ${oldestMs} of ${timeoutMs} ms`;
    if (isOverdue) expect(oldestMs, name).toBeGreaterThanOrEqual(timeoutMs);
    else expect(oldestMs, name).toBeLessThan(timeoutMs * (1 + 1 / 16) + 3_000);
    if (isOverdue) return;
  }
}

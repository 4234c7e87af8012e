import { expect, it } from 'vitest';
import { Waits } from '../../../src/lib/waits.ts';

it.each([
  { what: 'one hiccup', waitsMs: [150, ...Array(400).fill(2)], lateMs: 22.5 },
  { what: 'only slow waits', waitsMs: Array(300).fill(100), lateMs: 100 },
  { what: 'one stall', waitsMs: [...Array(300).fill(6), 2_000], lateMs: 2_000 },
])('a second with $what is $lateMs ms late', ({ waitsMs, lateMs }) => {
  const waits = new Waits(1_000);
  for (const waitMs of waitsMs) waits.add(waitMs);
  expect(waits.takeLateMs()).toBe(lateMs);
});

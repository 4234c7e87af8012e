import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { DeliveryNumbers } from '../../../../../src/broker/session/consuming/delivery-numbers.ts';

it('finds the partition of each delivery that the client holds, and its number there', async () => {
  const step = fc.record({ part: fc.nat(2), count: fc.nat(3), skipped: fc.nat(2), settles: fc.nat(4), at: fc.nat() });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), steps => {
      const numbers = new DeliveryNumbers<number>(false);
      const lasts = [0, 0, 0];
      const held: { readonly number: number; readonly part: number; readonly there: number }[] = [];
      let last = 0;
      for (const { part, count, skipped, settles, at } of steps) {
        for (let i = 0; i < count; i++) {
          lasts[part]! += 1 + (i === 0 ? skipped : 0);
          const number = numbers.next(part, lasts[part]!);
          expect(number).toBeGreaterThan(last);
          last = number;
          held.push({ number, part, there: lasts[part]! });
        }
        for (let i = 0; i < settles && held.length > 0; i++) {
          const [one] = held.splice(at % held.length, 1);
          const run = numbers.find(one!.number)!;
          expect([run.part, one!.number - run.ahead]).toEqual([one!.part, one!.there]);
          numbers.settled(run, 1);
        }
      }
      expect(numbers.last).toBe(last);
    }),
  );
});

it('a client that always holds a message may get others from any number of partitions in turn', () => {
  const numbers = new DeliveryNumbers<number>(false);
  numbers.next(0, 1);
  for (let number = 1; number < 100_000; number++) {
    const next = numbers.next(number % 2, number + 1);
    numbers.settled(numbers.find(next)!, 1);
  }
  expect(numbers.find(1)).toMatchObject({ part: 0, held: 1 });
  expect(numbers.runs).toBeLessThan(10);
});

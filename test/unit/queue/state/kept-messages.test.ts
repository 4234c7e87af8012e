import { expect, it } from 'vitest';
import { AscendingPositions } from '../../../../src/queue/state/kept-messages.ts';

it('forgets messages that have left, also while no consumer can take the others', () => {
  const here = new Set<number>();
  let looks = 0;
  const places = new AscendingPositions(position => {
    looks++;
    return here.has(position);
  });
  // A length limit drops the oldest message each time.
  for (let position = 0; position < 100_000; position++) {
    here.delete(position - 5);
    here.add(position);
    places.putBack(position);
  }
  looks = 0;
  expect(places.first).toBe(99_995);
  expect(looks).toBeLessThan(2_000);
});

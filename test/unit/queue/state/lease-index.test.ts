import { expect, it } from 'vitest';
import { SeededRandom } from '../../../../src/lib/random.ts';
import type { QueueConsumer } from '../../../../src/queue/state/consumers.ts';
import { LeaseIndex } from '../../../../src/queue/state/lease-index.ts';

const IDS = 4;

it.each([1, 2, 3])('finds what a search of all consumers finds, with seed %i', seed => {
  const random = new SeededRandom(seed);
  const index = new LeaseIndex();
  const consumers = new Map<number, QueueConsumer>();
  for (let step = 0; step < 500; step++) {
    const serial = random.integer(1, 12);
    const known = consumers.get(serial);
    if (known !== undefined && random.integer(0, 3) === 0) {
      index.remove(known);
      consumers.delete(serial);
    } else {
      // Few times and ids, so that leases end together, become shorter, and share an id.
      const untilMs = random.integer(0, 6);
      const lease = { key: [serial % IDS, serial, 0], term: 1, untilMs, isReleased: false };
      const consumer = Object.assign(known ?? ({ serial } as QueueConsumer), { lease, isLeased: untilMs > 0 });
      consumers.set(serial, consumer);
      index.add(consumer);
    }
    const all = [...consumers.values()];
    const leased = all.filter(({ isLeased }) => isLeased);
    leased.sort((a, b) => a.lease!.untilMs - b.lease!.untilMs || a.serial - b.serial);
    expect(index.first(consumers)).toBe(leased[0]);
    expect(index.withId(serial % IDS)).toEqual(all.filter(one => one.serial % IDS === serial % IDS));
    expect(index.isEmpty).toBe(all.length === 0);
  }
});

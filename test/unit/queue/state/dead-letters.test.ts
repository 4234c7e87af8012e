import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../../../../src/lib/bytes.ts';
import { queueId } from '../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { DEAD_LETTER_BYTES_MAX, DEAD_LETTER_STUCK_MS } from '../../../../src/queue/commands/limits.ts';
import { PageTracker } from '../../../../src/queue/pages/checkpoint-pages.ts';
import { DeadLetterBox } from '../../../../src/queue/state/dead-letters.ts';
import type { PendingDeadLetter } from '../../../../src/queue/state/pending-dead-letter.ts';
import { runs } from '../../../harness/runs.ts';

const CONFIG = {
  vhost: '/',
  name: 'q',
  autoDelete: false,
  exclusive: false,
  singleActive: false,
  deadLetter: { exchange: 'letters', atMostOnce: false },
};

it.each([
  [VERSIONS.v71, 0, true],
  [VERSIONS.v72, 0, false],
  [VERSIONS.v72, DEAD_LETTER_STUCK_MS, true],
])(
  'at version %i, a dead letter of the largest size that has waited %i ms fills the box: %s',
  (version, timeMs, isFull) => {
    const box = new DeadLetterBox(queueId(7), CONFIG);
    const body = { entry: 1, position: 0, length: 2 * DEAD_LETTER_BYTES_MAX, shares: 1 };
    box.add({ ...body, timeMs: 0, reason: 'rejected', failure: undefined });
    expect(box.isFull({ timeMs, version })).toBe(isFull);
  },
);

it('keeps the dead letters that were not taken, in order, however long one of them stays', async () => {
  const step = fc.oneof(
    { weight: 3, arbitrary: fc.record({ add: fc.integer({ min: 1, max: 300 }) }) },
    { weight: 2, arbitrary: fc.record({ takeFirst: fc.integer({ min: 1, max: 400 }) }) },
    fc.record({ take: fc.nat(1_000) }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), steps => {
      let box = new DeadLetterBox(queueId(7), CONFIG);
      const model = new Map<number, PendingDeadLetter>();
      const tracker = new PageTracker();
      const take = (number: number): void => {
        expect(box.take(tracker, number)).toEqual(model.get(number));
        model.delete(number);
      };
      for (const what of steps) {
        if ('add' in what) {
          for (let i = 0; i < what.add; i++) {
            const number = box.lastNumber + 1;
            const deadLetter = {
              entry: number * 3,
              position: i,
              length: 6 + i,
              shares: i % 5,
              timeMs: number / 2,
              failure: i % 3 === 0 ? undefined : { worker: 'w', reason: `${i}` },
            };
            box.add({ ...deadLetter, reason: 'maxlen' });
            model.set(number, { number, ...deadLetter, reason: 'maxlen' });
          }
        } else if ('takeFirst' in what) {
          // The very first one stays behind.
          for (const number of [...model.keys()].slice(1, what.takeFirst + 1)) take(number);
        } else take(what.take);
        expect([...box.all()]).toEqual([...model.values()]);
        expect([box.size, box.firstNumber]).toEqual([model.size, [...model.keys()][0] ?? box.lastNumber + 1]);
        const out = new ByteWriter();
        box.encode(out);
        box = DeadLetterBox.decode(new ByteReader(out.finish()));
      }
    }),
    { numRuns: runs(60) },
  );
});

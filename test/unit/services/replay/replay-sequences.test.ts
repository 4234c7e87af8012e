import { expect, it } from 'vitest';
import { KnownPublishes } from '../../../../src/queue/pages/known-publishes.ts';
import { BEGINNING, type ReplayCursor, ReplaySequences } from '../../../../src/services/replay/replay-sequences.ts';

const sequences = new ReplaySequences('a');

/** Returns a home's knowledge after these offsets in turn; an offset below 0 was refused and comes again. */
function after(...offsets: readonly number[]): ReplayCursor {
  const known = new KnownPublishes();
  let place = BEGINNING;
  for (const [i, offset] of offsets.entries()) {
    const producerSequence = sequences.of(Math.abs(offset), place);
    expect(known.find(producerSequence)).toBeUndefined();
    known.add(producerSequence, offset < 0 ? 'refused' : 'taken', i + 1);
    if (offset < 0) place = { ...place, refusals: place.refusals + 1 };
    else place = { next: offset + 1, done: place.done + 1, refusals: place.refusals };
  }
  return sequences.placeAfter(known.last(sequences.publisher)!);
}

it('the last message that came tells where to go on, and how many came', () => {
  expect(after(0)).toMatchObject({ next: 1, done: 1 });
  expect(after(3, 17, 2 ** 40)).toMatchObject({ next: 2 ** 40 + 1, done: 3 });
});

it('a refused message comes again, from any node, as an unknown one', () => {
  expect(after(3, 17, -18)).toMatchObject({ next: 18, done: 2 });
  expect(after(3, 17, -18, -18, 18)).toMatchObject({ next: 19, done: 3 });
  const known = new KnownPublishes();
  known.add(sequences.of(18, BEGINNING), 'refused', 1);
  const place = sequences.placeAfter(known.last(sequences.publisher)!);
  expect(known.find(sequences.of(18, place))).toBeUndefined();
});

it('tasks do not know of each other', () => {
  expect(new ReplaySequences('b').publisher).not.toBe(sequences.publisher);
});

import { expect, it } from 'vitest';
import { type GroupId, groupId } from '../../../../src/lib/ids.ts';
import { PositionSequences } from '../../../../src/services/redrive/position-sequences.ts';

const PLACES = [
  { entry: 1, position: 30 },
  { entry: 1, position: 31 },
  { entry: 2, position: 30 },
  { entry: 2 ** 24 + 1, position: 30 },
  { entry: 2 ** 40, position: 2 ** 24 - 1 },
];

it('a later worker can calculate the producer sequence of a message, which no other message, worker or task has', () => {
  const sequences = (task: string, run = 1, priority = 0, part?: GroupId): string[] =>
    PLACES.map(place => JSON.stringify(new PositionSequences(task, run, part).of(place, priority)));
  expect(sequences('a')).toEqual(sequences('a'));
  // The queue may have messages in two shards, at the same places.
  const others = [
    sequences('b'),
    sequences('a', 2),
    sequences('a', 1, 1),
    sequences('a', 1, 0, groupId(1)),
    sequences('a', 1, 0, groupId(2)),
  ];
  expect(new Set([...sequences('a'), ...others.flat()]).size).toBe(6 * PLACES.length);
});

it('numbers of one publisher ascend with the places, and fit into 48 bits', () => {
  const sequences = new PositionSequences('a', 1);
  const numbers = PLACES.slice(0, 3).map(place => sequences.of(place, 0).number);
  expect(numbers).toEqual([...numbers].sort((a, b) => a - b));
  expect(sequences.of({ entry: 2 ** 24 - 1, position: 2 ** 24 - 1 }, 0).number).toBeLessThan(2 ** 48);
});

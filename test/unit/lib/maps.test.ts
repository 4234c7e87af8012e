import { expect, it } from 'vitest';
import { mergeByKey } from '../../../src/lib/maps.ts';

it('creates a value only once', () => {
  const groups = new Map<string, number[]>();
  for (const [name, value] of [['a', 1] as const, ['b', 2] as const, ['a', 3] as const])
    groups.getOrInsertComputed(name, () => []).push(value);
  expect([...groups]).toEqual([
    ['a', [1, 3]],
    ['b', [2]],
  ]);
});

it('combines elements with the same key', () => {
  const all = [
    { name: 'a', count: 1 },
    { name: 'b', count: 2 },
    { name: 'a', count: 3 },
  ];
  const sums = mergeByKey(
    all,
    ({ name }) => name,
    (known, { count }) => ({ ...known, count: known.count + count }),
  );
  expect(sums).toEqual([
    { name: 'a', count: 4 },
    { name: 'b', count: 2 },
  ]);
});

import { expect, it } from 'vitest';
import { ExpiringCache } from '../../../src/lib/brief-memory.ts';

it('remembers answers for a while, and a limited number of them', () => {
  const memory = new ExpiringCache<string>(15_000, 2);
  memory.set('a', 'yes', 0);
  memory.set('b', 'no', 5_000);
  expect([memory.get('a', 14_999), memory.get('a', 15_000), memory.get('b', 15_000)]).toEqual(['yes', undefined, 'no']);
  memory.set('a', 'again', 6_000);
  memory.set('c', 'third', 7_000);
  expect(['a', 'b', 'c'].map(key => memory.get(key, 7_000))).toEqual(['again', undefined, 'third']);
  memory.delete('c');
  expect(memory.get('c', 7_000)).toBeUndefined();
});

it('remembers some values for a time of their own', () => {
  const memory = new ExpiringCache<string>(10, 5);
  memory.set('long', 'yes', 0, 100);
  memory.set('usual', 'yes', 0);
  memory.set('short', 'yes', 0, 5);
  expect([4, 9, 99, 100].map(nowMs => memory.entries(nowMs).map(([key]) => key))).toEqual([
    ['long', 'usual', 'short'],
    ['long', 'usual'],
    ['long'],
    [],
  ]);
});

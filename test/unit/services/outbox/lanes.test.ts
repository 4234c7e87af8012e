import { beforeEach, describe, expect, it } from 'vitest';
import { Lanes } from '../../../../src/services/outbox/lanes.ts';
import type { ClaimedRow } from '../../../../src/services/outbox/row.ts';

let lanes: Lanes;
let last: number;

beforeEach(() => {
  lanes = new Lanes(10);
  last = 0;
});

const rowOf = (routingKey: string, group?: string): ClaimedRow => ({
  id: String(++last),
  number: last,
  publisher: 1,
  exchange: '',
  routingKey,
  group,
  contentType: undefined,
  headers: undefined,
  messageId: undefined,
  deliverMs: undefined,
  createdMs: 0,
  bodyBytes: 0,
  body: new Uint8Array(),
});

const numbers = (rows: readonly ClaimedRow[]): number[] => rows.map(({ number }) => number);

describe('rows of groups', () => {
  it('are published one after the other, next to other groups', () => {
    const rows = [rowOf('a', 'one'), rowOf('b', 'one'), rowOf('a', 'two'), rowOf('a', 'two')];
    lanes.add(rows);
    expect(numbers(lanes.next())).toEqual([1, 3]);
    expect(lanes.next()).toEqual([]);
    lanes.over(rows[0]!);
    expect(numbers(lanes.next())).toEqual([2]);
  });

  it('are left in the table beyond a certain number, so that other groups have room', () => {
    const slow = Array.from({ length: 100 }, () => rowOf('a', 'slow'));
    const chosen = lanes.choose([...slow, rowOf('a', 'other')]);
    expect(chosen.length).toBeLessThan(slow.length);
    expect(chosen.at(-1)!.group).toBe('other');
    lanes.add(chosen);
    expect(lanes.full).toMatchObject([{ group: 'slow' }]);
    expect(lanes.choose([rowOf('a', 'slow')])).toEqual([]);
  });

  it('a refused row is sent again before the later rows of its group', () => {
    const rows = [rowOf('a', 'one'), rowOf('a', 'one')];
    lanes.add(rows);
    lanes.next();
    expect(lanes.refused(rows[0]!)).toBe(false);
    expect(lanes.next()).toEqual([]);
  });
});

describe('rows without a group', () => {
  it('are published together, up to the number that may be under way', () => {
    const rows = Array.from({ length: 12 }, () => rowOf('a'));
    lanes.add(rows);
    expect(numbers(lanes.next())).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    lanes.over(rows[4]!);
    expect(numbers(lanes.next())).toEqual([11]);
  });

  it('after refusals, one row tries the destination; after a success, more follow in their order', () => {
    const rows = Array.from({ length: 6 }, () => rowOf('full'));
    lanes.add(rows);
    lanes.next();
    // All but the last one go back to wait for it.
    expect(rows.map(row => lanes.refused(row))).toEqual([true, true, true, true, true, false]);
    const other = rowOf('free');
    lanes.add([other]);
    expect(numbers(lanes.next())).toEqual([other.number]);
    lanes.over(rows[5]!);
    expect(numbers(lanes.next())).toEqual([1, 2]);
  });
});

it('knows the rows that wait for a refused one', () => {
  const rows = [rowOf('full', 'one'), rowOf('b', 'one'), rowOf('b', 'two'), rowOf('full', 'three'), rowOf('full')];
  lanes.add(rows.slice(0, 3));
  lanes.next();
  expect(lanes.blocked).toEqual([]);
  expect(lanes.refused(rows[0]!)).toBe(false);
  lanes.add(rows.slice(3));
  expect(lanes.next()).toEqual([]);
  expect(numbers(lanes.blocked)).toEqual([1, 2, 4, 5]);
  lanes.over(rows[0]!);
  expect(lanes.blocked).toEqual([]);
});

it('holds nothing when all rows are published', () => {
  const rows = [rowOf('a'), rowOf('b', 'one')];
  lanes.add(rows);
  for (const row of lanes.next()) lanes.over(row);
  expect([lanes.isEmpty, lanes.full]).toEqual([true, []]);
});

describe('refused rows of more groups than the window has places', () => {
  let table: ClaimedRow[];
  let published: ClaimedRow[];
  /** The refused rows that are sent again. */
  let probes: ClaimedRow[];
  let steps: number;

  const done = (row: ClaimedRow): void => {
    lanes.over(row);
    published.push(row);
  };

  /** Claims and publishes rows until no more are found. */
  const work = (accepts: (row: ClaimedRow) => boolean): void => {
    for (let hasFound = true; hasFound;) {
      const full = new Set(lanes.full.map(({ group, routingKey }) => group ?? routingKey));
      const found = table.filter(({ group, routingKey }) => !full.has(group ?? routingKey));
      steps++;
      const chosen = new Set(lanes.choose(found.slice(0, Math.min(500, lanes.room))));
      hasFound = chosen.size > 0;
      table = table.filter(row => !chosen.has(row));
      lanes.add([...chosen]);
      for (let rows = lanes.next(); rows.length > 0; rows = lanes.next()) {
        for (const row of rows) {
          if (accepts(row)) done(row);
          else if (!lanes.refused(row)) probes.push(row);
        }
      }
    }
  };

  beforeEach(() => {
    published = [];
    probes = [];
    steps = 0;
  });

  const rowsOf = (count: number, key: string): ClaimedRow[] => Array.from({ length: count }, () => rowOf(key));

  it.each([
    ['missing', 0],
    ['full after some rows', 10],
  ])('neither stop nor slow down others if 25 queues with 500 rows each are %s', (_, room) => {
    lanes = new Lanes(1_000);
    table = Array.from({ length: 25 }, (__, i) => rowsOf(500, `tenant ${i}`)).flat();
    work(({ number }) => (number - 1) % 500 < room);
    [published, steps] = [[], 0];
    table.push(...rowsOf(1_000, 'good'));
    work(({ routingKey }) => routingKey === 'good');
    expect(published).toHaveLength(1_000);
    expect(steps).toBeLessThan(20);
  });

  it('leave room for others if 5,000 destinations are blocked, however many rows they have claimed', () => {
    lanes = new Lanes(1_000);
    lanes.add(Array.from({ length: 14 }, (_, i) => rowsOf(1_000, `full ${i}`)).flat());
    table = Array.from({ length: 4_986 }, (_, i) => rowsOf(2, `missing ${i}`)).flat();
    table.push(...rowsOf(3, 'good'));
    work(({ routingKey }) => routingKey === 'good');
    expect([probes.length, published.length]).toEqual([5_000, 3]);
  });

  it.each<[destinations: string, keyOf: (group: number) => string, count: number]>([
    ['one destination', () => 'missing', 1],
    ['a destination for each', group => `missing ${group}`, 3_000],
  ])('hold up no others, and each group keeps its order: %s', (_, keyOfGroup, count) => {
    const groups = Array.from({ length: 3_000 }, (__, i) => i);
    const others = Array.from({ length: 100 }, () => 'good');
    table = [
      ...groups.map(group => rowOf(keyOfGroup(group), `${group}`)),
      ...groups.map(group => rowOf('good', `${group}`)),
      ...others.map(key => rowOf(key)),
    ];
    const all = new Set(table);
    work(({ routingKey }) => routingKey === 'good');
    expect(published.map(({ group, routingKey }) => group ?? routingKey)).toEqual(others);
    expect(probes).toHaveLength(count);
    // The pump sends them again.
    expect(probes.map(row => lanes.refused(row))).toEqual(probes.map(() => false));
    for (const row of probes) done(row);
    work(() => true);
    expect([lanes.isEmpty, published.length, new Set(published).size]).toEqual([true, all.size, all.size]);
    const seen = new Set<string | undefined>();
    for (const { group, routingKey } of published) {
      if (group === undefined) continue;
      expect(seen.has(group)).toBe(routingKey === 'good');
      seen.add(group);
    }
  });
});

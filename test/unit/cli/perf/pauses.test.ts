import { expect, it } from 'vitest';
import { longestPausesText, PAUSES_MAX, Pauses } from '../../../../src/cli/perf/pauses.ts';

it('joins pauses that overlap, and keeps the longest of each kind', () => {
  const pauses = new Pauses();
  pauses.add('confirmsMs', 0, 500);
  pauses.add('confirmsMs', 1_000, 1_300);
  pauses.add('confirmsMs', 2_000, 2_200);
  pauses.add('deliveriesMs', 1_100, 3_000);
  expect(pauses.list).toEqual([
    { fromMs: 0, toMs: 500, confirmsMs: 500, deliveriesMs: 0 },
    { fromMs: 1_000, toMs: 3_000, confirmsMs: 300, deliveriesMs: 1_900 },
  ]);
});

it('forgets the shortest pauses beyond its limit', () => {
  const pauses = new Pauses();
  for (let i = 0; i < PAUSES_MAX + 2; i++) pauses.add('confirmsMs', i * 1_000, i * 1_000 + (i % 600 === 7 ? 200 : 300));
  expect([pauses.omitted, pauses.list.filter(({ confirmsMs }) => confirmsMs === 300).length]).toEqual([2, PAUSES_MAX]);
});

it('lists the ten longest pauses with their times, the longest first', () => {
  const pauses = new Pauses();
  for (let i = 0; i < 40; i++) pauses.add('confirmsMs', i * 20_000, i * 20_000 + (i === 3 ? 11_000 : 200 + i));
  const lines = longestPausesText(pauses.list, 2, Date.parse('2026-03-01T12:00:00Z')).split('\n');
  expect(lines.toSpliced(3, 8)).toEqual([
    'pause at        no confirms     no deliveries   time',
    '60.00 s         11.00 s         -               2026-03-01T12:01:00Z',
    '780.00 s        0.24 s          -               2026-03-01T12:13:00Z',
    'and 32 shorter pauses',
    '',
  ]);
});

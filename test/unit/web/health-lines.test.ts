import { expect, it } from 'vitest';
import type { Attention } from '../../../src/http-api/cluster.ts';
import { dateTime } from '../../../web/src/lib/format.ts';
import { linesOf } from '../../../web/src/pages/overview/lines.ts';

const queue = (name: string) => ({ kind: 'queue', vhost: '/', name }) as const;

it('tells several problems of a kind in one line, and others as they are', () => {
  const idle = (name: string): Attention => ({
    level: 'warning',
    kind: 'no-consumer',
    text: `queue ${name} has 3 messages and no consumer`,
    next: 'start its consumers',
    about: queue(name),
  });
  const down: Attention = { level: 'error', text: 'node b does not answer', next: 'start it again' };
  const names = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'];
  expect(linesOf([down, ...names.map(idle)])).toMatchObject([
    { text: 'Node b does not answer', about: [], more: 0 },
    {
      level: 'warning',
      text: '8 queues have messages and no consumer',
      next: 'Start their consumers, or check their logs',
      about: names.slice(0, 6).map(queue),
      more: 2,
    },
  ]);
  expect(linesOf([idle('a')])).toMatchObject([{ text: 'Queue a has 3 messages and no consumer' }]);
});

it('shows a time in the time zone of the reader, and leaves the names of queues alone', () => {
  const at = Date.UTC(2026, 11, 1, 8, 0, 5);
  const text = 'queue 2026-12-01T08:00:00Z has been paused since 2026-12-01T08:00:05Z and delivers nothing';
  const [line] = linesOf([{ level: 'note', kind: 'paused', text, next: '', about: queue('x') }]);
  expect(line?.text).toBe(`Queue 2026-12-01T08:00:00Z has been paused since ${dateTime(at)} and delivers nothing`);
});

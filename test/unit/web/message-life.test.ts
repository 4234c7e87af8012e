import { expect, it } from 'vitest';
import { dateTime } from '../../../web/src/lib/format.ts';
import { lifeOf, traceAddress } from '../../../web/src/pages/queue/message.ts';

const message = (headers: Record<string, unknown>, more: object = {}) => ({
  exchange: '',
  routing_key: 'parked',
  properties: { headers },
  ...more,
});

it('tells failures and operators in words, the latest first', () => {
  const headers = {
    'x-death': [{ queue: 'mail', reason: 'rejected', count: 2, exchange: 'shop', 'routing-keys': ['mail.new'] }],
    'x-failure-reason': 'no such address',
    'x-failure-worker': 'mailer-2',
    'x-sent-back': [{ user: 'alice', queue: 'print', reason: 'rejected', failure: 'no paper' }],
  };
  expect(lifeOf(message(headers))).toEqual([
    'Dead-lettered in mail: rejected by a consumer, 2 times at mailer-2: “no such address”',
    'Sent back by alice, after a failure in print: rejected by a consumer: “no paper”',
    'Published to shop with the key mail.new',
  ]);
  expect(lifeOf(message({ 'x-sent-back': 'of a client' }))).toEqual([
    'Published to the default exchange with the key parked',
  ]);
});

it('tells of attempts at a message that is still in its queue', () => {
  const atMs = Date.UTC(2026, 0, 2, 3, 4, 5);
  const last = { at: atMs, worker: 'mailer-2', reason: 'timeout after # s' };
  const more = { delivery_count: 3, last_failure: last, rests_until: atMs + 60_000, stored_at: atMs - 60_000 };
  expect(lifeOf(message({}, more))).toEqual([
    `Delayed until ${dateTime(atMs + 60_000)}`,
    `Failed 3 times, the last time on ${dateTime(atMs)} at mailer-2: “timeout after # s”`,
    `Published to the default exchange with the key parked, on ${dateTime(atMs - 60_000)}`,
  ]);
});

it('tells how far a job has come', () => {
  const savedAt = Date.UTC(2026, 0, 2, 3, 4, 5);
  const last = { at: savedAt - 1_000, worker: 'mailer-2', reason: '' };
  const saved = { progress_at: savedAt, progress_percent: 80 };
  const events = [`Saved its progress on ${dateTime(savedAt)}: 80 %`, `Failed on ${dateTime(last.at)} at mailer-2`];
  expect(lifeOf(message({}, { ...saved, last_failure: last })).slice(0, 2)).toEqual(events);
  const later = { ...last, at: savedAt + 1_000 };
  expect(lifeOf(message({}, { ...saved, last_failure: later }))[1]).toBe(events[0]);
});

it('links a message to its trace if that was recorded, and to nothing that a publisher writes', () => {
  const id = '4bf92f3577b34da6a3ce929d0e0e4736';
  const link = 'https://traces.example/trace/{trace}?of={trace}';
  const of = (traceparent: unknown, to: string | null = link) => traceAddress({ traceparent }, to);
  expect(of(`00-${id}-00f067aa0ba902b7-01`)).toBe(`https://traces.example/trace/${id}?of=${id}`);
  expect(of(`00-${id}-00f067aa0ba902b7-01`, null)).toBeUndefined();
  expect(of(`00-${id}-00f067aa0ba902b7-00`)).toBeUndefined();
  expect(of(`00-../../../${id.slice(9)}-00f067aa0ba902b7-01`)).toBeUndefined();
  expect([of(undefined), of(7), traceAddress({}, link)]).toEqual([undefined, undefined, undefined]);
});

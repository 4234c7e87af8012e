import { expect, it } from 'vitest';
import type { JobState } from '../../../src/http-api/jobs.ts';
import type { FoundMessage } from '../../../src/http-api/messages.ts';
import { eventsOf } from '../../../web/src/pages/timeline/events.ts';

const copy = (fields: Partial<FoundMessage>): FoundMessage => ({
  in: 'queue',
  queue: 'jobs',
  position: '0',
  delivery_count: 0,
  vhost: '/',
  state: 'ready',
  redelivered: false,
  exchange: '',
  routing_key: 'jobs',
  properties: {},
  payload: '',
  payload_encoding: 'string',
  payload_bytes: 0,
  ...fields,
});

const titles = (state: Omit<JobState, 'queue'>, ...copies: FoundMessage[]): string[] =>
  eventsOf([{ queue: 'jobs', ...state }], copies).map(({ title }) => title);

it('numbers the attempts that the queue still remembers', () => {
  const state = { state: 'running', since: 9_000, attempts: 7, failed_attempts: [{ at: 8_000, took_ms: 40 }] };
  expect(titles(state)).toEqual(['Attempt 6 failed after 40 ms', 'Attempt 7 is running']);
});

it('begins with the publish, although a queue only estimates its time', () => {
  const state = { state: 'waiting', attempts: 1, failed_attempts: [{ at: 8_000 }] };
  expect(titles(state, copy({ stored_at: 8_500 }))).toEqual(['Published', 'Attempt 1 failed', 'Waiting']);
});

it('puts a return after the failure of the same second', () => {
  const end = { state: 'failed', at: 8_700, attempts: 1, sent_to: { exchange: 'dlx' } };
  const sent = copy({ properties: { headers: { 'x-sent-back': [{ time: 8, user: 'ann', queue: 'jobs' }] } } });
  expect(titles({ state: 'waiting', attempts: 0, earlier_ends: [end] }, sent)).toEqual([
    'Attempt 1 failed',
    'Dead-lettered to exchange dlx',
    'Sent back by ann',
    'Waiting',
  ]);
});

it('does not call a rejected job dead-lettered if its queue has no dead-letter exchange', () => {
  expect(titles({ state: 'failed', at: 1, attempts: 1 })).toEqual(['Attempt 1 failed']);
});

it('shows neither a dead letter nor a job on hold as waiting', () => {
  const failed = { queue: 'jobs', state: 'failed', at: 1, attempts: 1, sent_to: { exchange: 'dlx' } };
  const letter = copy({ in: 'failed', queue: 'dead', died: { queue: 'jobs', reason: 'rejected', at: 1 } });
  const tracked = { queue: 'dead', state: 'waiting', attempts: 0, dead_letter: true };
  const titlesOf = (states: JobState[], one: FoundMessage) => eventsOf(states, [one]).map(({ title }) => title);
  expect(titlesOf([], letter)).toEqual(['Dead-lettered to dead']);
  expect(titlesOf([failed, tracked], letter)).toEqual(['Attempt 1 failed', 'Dead-lettered to exchange dlx']);
  expect(titlesOf([], copy({ on_hold: true }))).toEqual(['Published', 'On hold']);
});

it('shows one return and no replay, although published retries inherit the headers of both', () => {
  const headers = { 'x-sent-back': [{ time: 3, user: 'ann', queue: 'jobs' }], 'x-replayed-from': { queue: 'jobs' } };
  const past = (id: string, at: number, more = {}) =>
    copy({ in: 'past', stored_at: at, properties: { message_id: id, ...more } });
  const state = {
    state: 'done',
    at: 5_000,
    attempts: 2,
    failed_attempts: [{ at: 4_000 }],
    earlier_attempts: [{ at: 1_000 }],
    earlier_ends: [{ state: 'failed', at: 2_000, attempts: 1, sent_to: { exchange: 'dlx' } }],
  };
  const copies = [
    past('pay', 500),
    past('pay#retry-1', 990),
    past('pay#retry-1', 3_500, { headers }),
    past('pay#retry-2', 3_990, { headers }),
  ];
  expect(titles(state, ...copies)).toEqual([
    'Published',
    'Attempt 1 failed',
    'Attempt 2 failed',
    'Dead-lettered to exchange dlx',
    'Sent back by ann',
    'Attempt 1 failed',
    'Done: attempt 2 succeeded',
  ]);
});

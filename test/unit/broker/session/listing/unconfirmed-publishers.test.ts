import { expect, it } from 'vitest';
import type { Route } from '../../../../../src/broker/routing/router.ts';
import { Traffic } from '../../../../../src/broker/session/listing/traffic.ts';
import { UnconfirmedPublishers } from '../../../../../src/broker/session/listing/unconfirmed-publishers.ts';

const MINUTE_MS = 60_000;
const client = { user: 'app', vhost: '/', clientName: 'web' };
const queue = (name: string, given = {}) => ({ id: 7, name, durable: true, autoDelete: false, ...given });

function session(published: number, toConfirm: number, ...route: object[]) {
  return { traffic: Object.assign(new Traffic(), { published, toConfirm }), lastRoute: route as unknown as Route };
}

it('names users who publish to durable queues without confirms, for ten minutes', () => {
  const publishers = new UnconfirmedPublishers();
  publishers.check(client, session(5, 5, queue('confirmed')), 0);
  publishers.check(
    client,
    session(5, 0, queue('temporary', { durable: false }), queue('own', { autoDelete: true })),
    0,
  );
  publishers.check(client, session(5, 0), 0);
  expect(publishers.list(10, 0)).toEqual([]);
  publishers.check(client, session(1, 0, queue('mails')), 0);
  publishers.check(client, session(1, 0, queue('jobs')), MINUTE_MS);
  expect(publishers.list(10, 10 * MINUTE_MS)).toEqual([{ ...client, queue: 'jobs' }]);
  expect(publishers.list(10, 11 * MINUTE_MS)).toEqual([]);
});

it('keeps those seen last, at most a hundred', () => {
  const publishers = new UnconfirmedPublishers();
  for (let i = 0; i < 105; i++) publishers.check({ ...client, user: `${i}` }, session(1, 0, queue('jobs')), i);
  expect(publishers.list(2, 105).map(({ user }) => user)).toEqual(['103', '104']);
  expect(publishers.list(1_000, 105)).toHaveLength(100);
});

import { expect, it } from 'vitest';
import { urlsOf } from '../../../../src/cli/perf/target.ts';

it.each([
  ['amqp://u:p%2F@a:1/v?heartbeat=9', 'b', 'amqp://u:p%2F@b:1/v?heartbeat=9'],
  ['grpc://a:1', ' b:2', 'grpc://b:2'],
  ['grpc://a', '[::1]', 'grpc://[::1]'],
  ['amqp://u:p@a', 'amqp://b', 'amqp://b'],
])('after %s, the address %s means %s', (first, second, meant) => {
  const urls = urlsOf([first, second]);
  expect(urls.ok && urls.value.map(String)).toEqual([first, meant]);
});

it.each(['ampq://u:secret@a', 'amqp://u:secret/+=@a'])('refuses %s, and hides the password', url => {
  expect(urlsOf([url])).toEqual({ ok: false, error: expect.not.stringContaining('secret') });
});

it('gives a user without a password that of the environment', () => {
  const urls = urlsOf(['grpc://admin@a:1', 'b', 'grpc://other:own@c', 'grpc://d'], '100%@/');
  expect(urls.ok && urls.value.map(({ password }) => decodeURIComponent(password))).toEqual([
    '100%@/',
    '100%@/',
    'own',
    '',
  ]);
});

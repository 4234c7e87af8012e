import { expect, it } from 'vitest';
import { type Callable, CallSlots } from '../../../../src/services/webhooks/call-slots.ts';

const job = (host: string, path: string | number = '', bytes = 1): Callable => ({
  endpoint: { origin: host, url: `${host}/${path}`, shown: host },
  bytes,
});

function placesOf(count: number, allowed: () => number | undefined = () => 100) {
  const begun: Callable[] = [];
  const deferred: Callable[] = [];
  const places = new CallSlots<Callable>(count, {
    allowed,
    begin: one => void begun.push(one),
    defer: one => void deferred.push(one),
  });
  const offer = (times: number, make: (i: number) => Callable): void => {
    for (let i = 0; i < times; i++) places.offer(make(i), 0);
  };
  return { places, begun, deferred, offer };
}

it.each([
  ['one URL', 1_000, () => job('a')],
  ['one URL, with few places', 10, () => job('a')],
  ['a URL of the same host, with few places', 10, () => job('good')],
  ['large messages for a URL of the same host', 1_000, () => job('good', '', 30_000_000)],
  ['50 URLs of the same host', 1_000, (i: number) => job('good', i % 50)],
  ['500 URLs', 1_000, (i: number) => job(`host ${i % 500}`)],
  ['a host with a new URL for each message', 1_000, (i: number) => job('a', i)],
  ['large messages for one host', 1_000, (i: number) => job('a', i, 4_000_000)],
])('others get a slot while the calls for %s hang', (_, count, hanging) => {
  const { places, begun, deferred, offer } = placesOf(count);
  offer(10_000, hanging);
  expect(10_000 - deferred.length).toBeLessThan(places.messagesMax);
  const good = job('good', 'in');
  places.offer(good, 0);
  expect(begun.at(-1)).toBe(good);
});

it('messages wait for their URL in order, and for a second at most', () => {
  const { places, begun, deferred, offer } = placesOf(1_000, () => 2);
  offer(5, i => job('a', '', i));
  places.ended(begun[0]!, 10);
  places.reconcile(999);
  expect([begun.map(({ bytes }) => bytes), deferred]).toEqual([[0, 1, 2], []]);
  places.reconcile(1_000);
  expect([deferred.map(({ bytes }) => bytes), places.hasWaiting]).toEqual([[3, 4], false]);
});

it('while all slots are taken, messages wait for the next one, however long it takes', () => {
  const { places, begun, deferred, offer } = placesOf(2);
  offer(4, i => job(`host ${i}`));
  places.reconcile(60_000);
  places.ended(begun[0]!, 60_000);
  expect([begun.at(-1)!.endpoint.origin, deferred]).toEqual(['host 2', []]);
  expect(places.takeWaiting()).toEqual([job('host 3')]);
});

it('no message waits for an endpoint that backs off', () => {
  const { deferred, offer } = placesOf(1_000, () => undefined);
  offer(3, () => job('a'));
  expect(deferred).toHaveLength(3);
});

import { expect, it } from 'vitest';
import type { FieldTable } from '../../../../src/message/field-table.ts';
import { decodeProperties, encodeProperties } from '../../../../src/message/properties.ts';
import { boundUpstream, type ExchangeHop, received } from '../../../../src/services/federation/hops.ts';

const wayBetween = (from: string, to: string, maxHops = 1): ExchangeHop => ({
  from: { cluster: from, vhost: '/' },
  to: { cluster: to, vhost: '/' },
  exchange: 'x',
  uri: `amqp://${from}`,
  maxHops,
  trustsUserId: false,
});

const published = (headers?: FieldTable) => ({
  tag: 1,
  isRedelivered: false,
  exchange: 'x',
  routingKey: 'k',
  properties: encodeProperties({ userId: 'eve', type: 'order', ...(headers && { headers }) }),
  body: [],
  bodyBytes: 0,
});

/** Sends a message along clusters. Answers whether it reaches the last one. */
function passes(clusters: readonly string[], maxHops: number): boolean {
  let message: ReturnType<typeof received> = published();
  for (let i = 1; i < clusters.length && message !== undefined; i++) {
    message = received(message, wayBetween(clusters[i - 1]!, clusters[i]!, maxHops));
  }
  return message !== undefined;
}

it('a message passes as many clusters as it may, and none twice', () => {
  expect(passes(['a', 'b'], 1)).toBe(true);
  expect(passes(['a', 'b', 'c'], 1)).toBe(false);
  expect(passes(['a', 'b', 'c'], 2)).toBe(true);
  expect(passes(['a', 'b', 'a'], 9)).toBe(false);
});

it('a message says where it comes from, and nothing of its publisher unless the upstream is trusted', () => {
  const way = wayBetween('a', 'b');
  const { headers, userId, type } = decodeProperties(received(published(), way)!.properties)!;
  expect([userId, type]).toEqual([undefined, 'order']);
  const [from] = (headers!.get('x-received-from') as { value: readonly { value: FieldTable }[] }).value;
  expect(from!.value.get('cluster-name')).toEqual({ type: 'string', value: 'a' });
  const trusted = received(published(), { ...way, trustsUserId: true })!;
  expect(decodeProperties(trusted.properties)!.userId).toBe('eve');
});

/** Passes a binding of the last cluster on to those before it. Answers how many of them have it. */
function reach(clusters: readonly string[], hops: readonly number[]): number {
  let bindings: readonly { readonly routingKey: string; readonly arguments: FieldTable }[] = [
    { routingKey: 'k', arguments: new Map() },
  ];
  for (let i = clusters.length - 1; i > 0; i--) {
    bindings = [...boundUpstream(bindings, wayBetween(clusters[i - 1]!, clusters[i]!, hops[i - 1]!)).values()];
    if (bindings.length === 0) return clusters.length - 1 - i;
  }
  return clusters.length - 1;
}

it('a binding goes as far back as messages come', () => {
  expect(reach(['a', 'b', 'c'], [1, 2])).toBe(2);
  expect(reach(['a', 'b', 'c', 'd'], [1, 1, 2])).toBe(2);
  expect(reach(['a', 'b', 'c'], [2, 1])).toBe(1);
  expect(reach(['a', 'b', 'a'], [9, 9])).toBe(1);
});

it('equal bindings of several queues are one upstream', () => {
  const table = (): FieldTable => new Map([['x-match', { type: 'string', value: 'any' }]]);
  const bindings = [
    { routingKey: 'k', arguments: table() },
    { routingKey: 'k', arguments: table() },
    { routingKey: 'l', arguments: table() },
  ];
  expect(boundUpstream(bindings, wayBetween('a', 'b')).size).toBe(2);
});

// The trace of a message agrees with its publish, in drawn topologies with every type of exchange.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { exchangeTypeNames } from '../../src/broker/exchange-types/exchange-type.ts';
import { encodedProperties } from '../../src/broker/port/encoded-properties.ts';
import { tableFromJson } from '../../src/broker/records/json-arguments.ts';
import type { RouteTrace } from '../../src/http-api/topology.ts';
import { localManagement } from '../harness/broker/management.ts';
import { begin, Client, gateway } from '../harness/broker/session-client.ts';

const DELAYED = 'x-delayed-message';
const QUEUES = ['q0', 'q1', 'q2', 'q3'];
const EXCHANGES = ['e0', 'e1', 'e2'];
/** A consistent-hash exchange needs numbers as binding keys. */
const KEYS = ['1', '2', '1.2', 'q0', 'q1'];
const RANDOM = /chosen at random/;

const exchangeOf = (type: fc.Arbitrary<string>) =>
  fc.record({
    type,
    inner: fc.constantFrom(...exchangeTypeNames().filter(name => name !== DELAYED)),
    alternate: fc.option(fc.constantFrom(...EXCHANGES, 'missing'), { nil: undefined, freq: 2 }),
  });
const anyExchange = exchangeOf(fc.constantFrom(...exchangeTypeNames()));
const limit = fc.constantFrom(
  {},
  { 'x-max-length': 0, 'x-overflow': 'reject-publish' },
  { 'x-max-length': 1, 'x-overflow': 'reject-publish' },
  { 'x-max-length': 2, 'x-overflow': 'reject-publish-dlx' },
  { 'x-max-length-bytes': 2, 'x-overflow': 'reject-publish' },
  { 'x-max-length': 1 },
);
const binding = fc.record({
  source: fc.constantFrom('e0', ...EXCHANGES),
  destination: fc.constantFrom(...QUEUES, ...EXCHANGES),
  routing_key: fc.constantFrom(...KEYS, '#', '*.2'),
  arguments: fc.constantFrom({}, { a: 1 }, { a: 1, b: 2, 'x-match': 'any' }),
});
const message = fc.record({
  exchange: fc.constantFrom('e0', 'e0', 'e0', ...EXCHANGES, '', 'missing'),
  routingKey: fc.constantFrom(...KEYS),
  headers: fc.constantFrom<object>(
    ...[{}, {}, { a: 1 }, { b: 2 }, { CC: ['2', 'q2'] }, { BCC: ['1'] }],
    ...[{ 'x-delay': 60_000 }, { 'x-delay': 'soon' }, { 'x-opt-delivery-time': 'soon' }],
  ),
});

/** The queues at the ends of the steps that are taken. With `atOnce`, a delay ends a way; with `byChance`, other draws count, too. */
function reachedBy({ steps }: RouteTrace, first: string, { atOnce = false, byChance = false }): Set<string> {
  const [exchanges, queues] = [new Set([first]), new Set<string>()];
  for (const exchange of exchanges) {
    const own = steps.filter(({ from }) => from.name === exchange);
    if (atOnce && own.some(({ reason }) => reason.startsWith('delayed'))) continue;
    for (const { to, taken, reason } of own)
      if (taken && (byChance || !RANDOM.test(reason))) (to.kind === 'queue' ? queues : exchanges).add(to.name);
  }
  return queues;
}

it.each(exchangeTypeNames())('the trace from an exchange of type %s agrees with the publish', async type => {
  const seen = { stored: 0, rejected: 0 };
  const world = fc.record({
    exchanges: fc.tuple(exchangeOf(fc.constant(type)), anyExchange, anyExchange),
    limits: fc.tuple(...QUEUES.map(() => limit)),
    bindings: fc.array(binding, { minLength: 4, maxLength: 12 }),
    messages: fc.array(message, { minLength: 6, maxLength: 10 }),
  });
  await fc.assert(
    fc.asyncProperty(world, async ({ exchanges, limits, bindings, messages }) => {
      begin();
      const { management } = localManagement({}, gateway);
      const isHashed = (name: string): boolean => {
        const { type, inner } = exchanges[EXCHANGES.indexOf(name)]!;
        return (type === DELAYED ? inner : type) === 'x-consistent-hash';
      };
      const definitions = {
        queues: QUEUES.map((name, i) => ({ name, durable: true, arguments: limits[i] })),
        exchanges: exchanges.map(({ type, inner, alternate }, i) => ({
          name: EXCHANGES[i],
          type,
          arguments: { 'alternate-exchange': alternate, 'x-delayed-type': type === DELAYED ? inner : undefined },
        })),
        bindings: bindings.map(one => ({
          ...one,
          ...(isHashed(one.source) && { routing_key: '1' }),
          destination_type: QUEUES.includes(one.destination) ? 'queue' : 'exchange',
        })),
      };
      const imported = await management.definitions.import(JSON.stringify(definitions), '/');
      expect(imported.ok && imported.value.filter(({ outcome }) => !/created|existed/.test(outcome))).toEqual([]);
      const client = await Client.connect();
      const arrivals = (name: string): number =>
        gateway.machine('shard').queueTraffic(gateway.topology.queue('/', name)!.id)?.published ?? 0;

      for (const [i, { exchange, routingKey, ...rest }] of messages.entries()) {
        const headers = tableFromJson(rest.headers);
        const traced = await management.traceRoute({ vhost: '/', exchange, routingKey, headers });
        const before = QUEUES.map(arrivals);
        const content = { ...encodedProperties({ headers }), body: [Uint8Array.of(1)], bodyBytes: 1 };
        const result = client.session.publish({ exchange, routingKey, ...content, sequence: i + 1 });
        await gateway.settle();
        const got = QUEUES.filter((name, at) => arrivals(name) > before[at]!);
        const isRejected = client.confirms.splice(0).some(answer => answer.startsWith('-'));
        seen.stored += got.length;
        seen.rejected += Number(isRejected);
        if (!traced.ok) {
          // Behind a random exchange, the publish may take another way.
          if (!definitions.exchanges.some(one => /random/.test(JSON.stringify(one))))
            expect(result).toEqual(traced.error);
          continue;
        }
        const { steps, queues, refusing = [] } = traced.value;
        expect([...reachedBy(traced.value, exchange, { byChance: true })].sort()).toEqual(
          [...queues, ...refusing].sort(),
        );
        const certain = [...reachedBy(traced.value, exchange, { atOnce: true })].filter(name => queues.includes(name));
        if (steps.some(({ reason }) => RANDOM.test(reason))) {
          if (typeof result === 'string') expect(got).toEqual(expect.arrayContaining(certain));
          expect(got.filter(name => refusing.includes(name))).toEqual([]);
        } else {
          expect({ result: typeof result, got, isRejected }).toEqual({
            result: 'string',
            got: certain.sort(),
            isRejected: refusing.length > 0,
          });
        }
      }
    }),
  );
  expect(Math.min(seen.stored, seen.rejected)).toBeGreaterThan(0);
});

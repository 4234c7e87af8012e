import { beforeAll, describe, expect, it } from 'vitest';
import type { Management } from '../../../../src/admin/management.ts';
import { tableFromJson } from '../../../../src/broker/records/json-arguments.ts';
import { localManagement } from '../../../harness/broker/management.ts';

const binding = (source: string, destination: string, key: string, rest: object = {}) => ({
  source,
  destination,
  destination_type: 'queue',
  routing_key: key,
  arguments: {},
  ...rest,
});
const TO_EXCHANGE = { destination_type: 'exchange' };
const exchange = (name: string, type: string, rest: object = {}) => ({ name, type, arguments: {}, ...rest });

const DEFINITIONS = {
  queues: ['orders', 'audit', 'german', 'lost'].map(name => ({ name, arguments: {} })),
  exchanges: [
    exchange('in', 'topic', { arguments: { 'alternate-exchange': 'rest' } }),
    exchange('rest', 'fanout'),
    exchange('by-country', 'headers'),
    exchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'direct' } }),
    exchange('hidden', 'direct', { internal: true }),
  ],
  bindings: [
    binding('in', 'orders', 'order.#'),
    binding('in', 'orders', 'order.new'),
    binding('in', 'audit', '*.paid'),
    binding('in', 'by-country', 'order.*', TO_EXCHANGE),
    binding('by-country', 'german', '', { arguments: { country: 'de' } }),
    binding('by-country', 'in', '', { ...TO_EXCHANGE, arguments: { country: 'at' } }),
    binding('rest', 'lost', ''),
    binding('later', 'orders', 'k'),
  ],
};

let management: Management;

beforeAll(async () => {
  ({ management } = localManagement());
  const imported = await management.definitions.import(JSON.stringify(DEFINITIONS), '/');
  expect(imported.ok && imported.value.filter(({ outcome }) => outcome !== 'created')).toEqual([]);
});

async function traced(name: string, routingKey: string, headers: object = {}) {
  const result = await management.traceRoute({
    vhost: '/',
    exchange: name,
    routingKey,
    headers: tableFromJson(headers),
  });
  if (!result.ok) return { refused: result.error.code };
  const { steps, queues } = result.value;
  const text = (taken: boolean): string[] =>
    steps.filter(step => step.taken === taken).map(({ from, to, reason }) => `${from.name} > ${to.name}: ${reason}`);
  return { taken: text(true), others: text(false), queues };
}

describe('where a message would go', () => {
  it('is told hop by hop, through exchanges and with the binding that decides', async () => {
    expect(await traced('in', 'order.new', { country: 'de' })).toEqual({
      taken: [
        "in > orders: the binding key 'order.#' matches the routing key",
        "in > by-country: the binding key 'order.*' matches the routing key",
        'by-country > german: the headers match {"country":"de"}',
      ],
      others: [
        "in > audit: the binding key '*.paid' does not match 'order.new'",
        'in > rest: the alternate exchange: only for messages that no binding takes',
        'by-country > in: the headers do not match {"country":"at"}',
      ],
      queues: ['german', 'orders'],
    });
  });

  it('ends where exchanges lead in a circle, and takes alternates and further keys', async () => {
    expect((await traced('in', 'order.new', { country: 'at' })).queues).toEqual(['orders']);
    const { taken, queues } = await traced('in', 'other');
    expect(taken).toEqual([
      'in > rest: the alternate exchange: no binding takes the message',
      'rest > lost: a fanout exchange ignores the routing key',
    ]);
    expect(queues).toEqual(['lost']);
    expect((await traced('in', 'other', { CC: ['x.paid'] })).queues).toEqual(['audit']);
  });

  it('is told of the default exchange, of delays, and of nothing', async () => {
    expect((await traced('', 'orders')).queues).toEqual(['orders']);
    expect(await traced('', 'none')).toMatchObject({ others: [' > none: there is no queue of that name'], queues: [] });
    expect(await traced('later', 'k', { 'x-delay': 5000 })).toMatchObject({
      taken: ['later > later: delayed for 5000 ms (x-delay)', "later > orders: the binding key 'k' is the routing key"],
    });
    expect(await traced('hidden', 'k')).toEqual({ refused: 'access-refused' });
    expect(await traced('nowhere', 'k')).toEqual({ refused: 'no-exchange' });
  });
});

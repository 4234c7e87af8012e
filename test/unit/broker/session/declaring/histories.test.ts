import { beforeEach, describe, expect, it } from 'vitest';
import { order } from '../../../../../src/broker/session/declaring/queue-orders.ts';
import { EMPTY_TABLE } from '../../../../../src/message/field-table.ts';
import { int, table, text } from '../../../../harness/broker/metadata.ts';
import { policySet } from '../../../../harness/broker/policy-commands.ts';
import { begin, Client, countOf, gateway } from '../../../../harness/broker/session-client.ts';

const HISTORY = 'amq.history.orders';

let client: Client;

beforeEach(async () => {
  begin();
  client = await Client.connect();
  await client.declare('orders', { arguments: table({ 'x-history-max-age': text('7D') }) });
});

async function read(reader: Client, consumer = 1, offset = int(0)) {
  const consumerArguments = table({ 'x-stream-offset': offset });
  const request = { queue: HISTORY, consumer, tag: '', autoAck: false, exclusive: false, window: 10 };
  return gateway.answer(reader.session.consume({ ...request, arguments: consumerArguments }));
}

const refusal = async (asked: Promise<{ ok: boolean; error?: { code: string } }>) =>
  (await gateway.answer(asked)).error?.code;

describe('the history of a queue', () => {
  it('is read like a stream, including unconsumed messages', async () => {
    expect(await countOf(HISTORY)).toBe('0/0');
    for (const body of ['a', 'b', 'c']) client.publish('orders', body);
    expect([(await client.get('orders', 9, true))?.body, await countOf('orders')]).toEqual(['a', '2/0']);
    expect(await read(client)).toMatchObject({ ok: true, value: { offset: 0 } });
    expect(await read(client, 2, int(2))).toMatchObject({ ok: true, value: { offset: 2 } });
    expect(client.taken.map(({ handle, body }) => `${handle}${body}`)).toEqual(['1a', '1b', '1c', '2c']);
    expect(await countOf(HISTORY)).toBe('3/2');
  });

  it('is for readers alone', async () => {
    const { session } = client;
    const binding = { queue: HISTORY, exchange: 'amq.topic', routingKey: '#', arguments: EMPTY_TABLE };
    expect(client.publish(HISTORY, 'x')).toBe('unroutable');
    const changes = [
      client.declare(HISTORY),
      session.deleteQueue({ name: HISTORY, ifUnused: false, ifEmpty: false }),
      session.orderQueue(HISTORY, order('pause', true)),
      session.bindQueue(binding),
      session.unbindQueue(binding),
    ];
    for (const asked of changes) expect(await refusal(asked)).toBe('access-refused');
    expect(await refusal(session.purgeQueue(HISTORY))).toBe('not-implemented');
    expect(await refusal(session.get({ queue: HISTORY, autoAck: true, consumer: 3 }))).toBe('not-implemented');
    expect(await countOf(HISTORY)).toBe('0/0');
  });

  it('is there while a queue keeps it, and its readers hear when that ends', async () => {
    await client.declare('plain');
    expect([await countOf('amq.history.plain'), await countOf('amq.history.nothing')]).toEqual([
      'no-queue',
      'no-queue',
    ]);
    await gateway.changeParameter(policySet('keep', { 'history-max-age': '1D' }, { pattern: '^plain$' }));
    client.publish('plain', 'a');
    expect(await countOf('amq.history.plain')).toBe('1/0');
    await read(client);
    await gateway.answer(client.session.deleteQueue({ name: 'orders', ifUnused: false, ifEmpty: false }));
    expect([client.cancelled, await countOf(HISTORY)]).toEqual([[1], 'no-queue']);
  });

  it('ends with the policy that asked for it, and its readers hear of that', async () => {
    await client.declare('plain');
    await gateway.changeParameter(policySet('keep', { 'history-max-age': '1D' }, { pattern: '^plain$' }));
    client.publish('plain', 'a');
    const request = { queue: 'amq.history.plain', consumer: 4, tag: '', autoAck: false, exclusive: false, window: 10 };
    await gateway.answer(client.session.consume({ ...request, arguments: EMPTY_TABLE }));
    await gateway.changeParameter({ kind: 'clear-parameter', vhost: '/', component: 'policy', name: 'keep' });
    gateway.reconcile();
    await gateway.settle();
    expect([client.cancelled, await countOf('amq.history.plain'), await countOf('plain')]).toEqual([
      [4],
      'no-queue',
      '1/0',
    ]);
  });
});

import { beforeEach, describe, expect, it } from 'vitest';
import { Delays } from '../../../src/admin/messages/delays.ts';
import type { PublishResult } from '../../../src/broker/port/broker.ts';
import { delayQueueId } from '../../../src/broker/topology/delay-queues.ts';
import { groupId } from '../../../src/lib/ids.ts';
import type { FieldTable, FieldValue } from '../../../src/message/field-table.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { type BasicProperties, decodeProperties, encodeProperties } from '../../../src/message/properties.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { plainPublish } from '../../harness/broker/plain-publish.ts';
import { begin, Client, countOf, gateway } from '../../harness/broker/session-client.ts';
import { checkInvariants } from '../../harness/queue/invariants.ts';
import { shardOverview } from '../../harness/queue/shard-views.ts';

const NO_PAGE = { rows: [], silentNode: undefined, next: undefined };

let client: Client;

beforeEach(async () => {
  begin();
  client = await Client.connect();
});

/** Time passes, and everything that follows from it has happened. */
async function wait(ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 10) {
    gateway.clock.advance(10);
    gateway.reconcile();
    await gateway.settle();
  }
}

function declare(name: string, type: string, exchangeArguments: FieldTable) {
  const flags = { passive: false, durable: true, autoDelete: false, internal: false };
  return gateway.answer(client.session.declareExchange({ name, type, ...flags, arguments: exchangeArguments }));
}

async function delayed(name: string, type = 'direct', more: Record<string, FieldValue> = {}): Promise<void> {
  const result = await declare(name, 'x-delayed-message', table({ 'x-delayed-type': text(type), ...more }));
  expect(result.ok).toBe(true);
}

async function bind(queue: string, exchange: string, routingKey = 'k'): Promise<void> {
  await client.declare(queue);
  await gateway.answer(client.session.bindQueue({ queue, exchange, routingKey, arguments: new Map() }));
}

let sequence = 0;

function publish(exchange: string, delayMs: number | FieldValue, properties: BasicProperties = {}): PublishResult {
  const delay: FieldValue = typeof delayMs === 'number' ? { type: 'int32', value: delayMs } : delayMs;
  const headers = new Map([...(properties.headers ?? []), ['x-delay', delay] as const]);
  return client.session.publish({
    ...plainPublish('k', String(delayMs), { exchange, sequence: ++sequence }),
    properties: encodeProperties({ ...properties, headers }),
    headers: () => headers,
  });
}

describe('an exchange of type x-delayed-message', () => {
  it('routes a message when its time has come, with the delay negated', async () => {
    await delayed('later');
    await bind('q', 'later');
    expect(publish('later', 500, { expiration: '60000', messageId: 'm' })).toBe('routed');
    await gateway.settle();
    expect(client.confirms).toEqual([`+${sequence}-${sequence}`]);
    await wait(490);
    expect(await countOf('q')).toBe('0/0');
    await wait(50);
    const taken = await client.get('q', 1);
    const { exchange, routingKey, properties } = decodeMessageBlock(taken!.content);
    expect([exchange, routingKey].map(bytes => new TextDecoder().decode(bytes))).toEqual(['later', 'k']);
    expect(decodeProperties(properties)).toEqual({
      headers: table({ 'x-delay': { type: 'int32', value: -500 } }),
      expiration: '60000',
      messageId: 'm',
    });
  });

  it('routes at once what does not ask for a delay', async () => {
    await delayed('later');
    await bind('q', 'later');
    for (const delay of [0, -5, { type: 'boolean', value: true } as const]) publish('later', delay);
    client.session.publish(plainPublish('k', 'plain', { exchange: 'later', sequence: ++sequence }));
    await gateway.settle();
    expect(await countOf('q')).toBe('4/0');
  });

  it('delivers in the order of the times, and of the publishes among equals', async () => {
    await delayed('later', 'fanout');
    await bind('q', 'later');
    for (const delay of [500, 100, 300, 200, 100, 400]) publish('later', delay);
    await wait(600);
    const bodies: string[] = [];
    for (let taken = await client.get('q', 1); taken !== undefined; taken = await client.get('q', 1)) {
      bodies.push(taken.body);
    }
    expect(bodies).toEqual(['100', '100', '200', '300', '400', '500']);
  });

  it('lets the time in a queue begin when the message gets there', async () => {
    await delayed('later');
    await bind('q', 'later');
    publish('later', 500, { expiration: '100' });
    await wait(550);
    expect(await countOf('q')).toBe('1/0');
    await wait(100);
    expect(await countOf('q')).toBe('0/0');
  });

  it('asks its alternate exchange when the time has come, and drops unroutable messages', async () => {
    await delayed('later', 'direct', { 'alternate-exchange': text('amq.fanout') });
    await delayed('lost');
    await bind('others', 'amq.fanout');
    publish('later', 100);
    publish('lost', 100);
    await gateway.settle();
    expect(await countOf('others')).toBe('0/0');
    await wait(200);
    expect(await countOf('others')).toBe('1/0');
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ dead: 0, discarded: 1 });
    expect(gateway.problems).toEqual([]);
  });

  it('is one of several destinations, and delays no message twice', async () => {
    await delayed('first');
    await delayed('second');
    await bind('now', 'amq.direct');
    await bind('then', 'second');
    const key = { routingKey: 'k', arguments: new Map() };
    await gateway.answer(client.session.bindExchange({ source: 'amq.direct', destination: 'first', ...key }));
    await gateway.answer(client.session.bindExchange({ source: 'first', destination: 'second', ...key }));
    publish('amq.direct', 300);
    await gateway.settle();
    expect(client.confirms).toEqual([`+${sequence}-${sequence}`]);
    expect([await countOf('now'), await countOf('then')]).toEqual(['1/0', '0/0']);
    await wait(350);
    expect([await countOf('now'), await countOf('then')]).toEqual(['1/0', '1/0']);
  });

  it('delays dead letters, too', async () => {
    await delayed('retry');
    await bind('again', 'retry');
    await client.declare('work', {
      arguments: table({ 'x-dead-letter-exchange': text('retry'), 'x-dead-letter-routing-key': text('k') }),
    });
    await gateway.answer(
      client.session.bindQueue({ queue: 'work', exchange: 'amq.direct', routingKey: 'k', arguments: new Map() }),
    );
    publish('amq.direct', 300);
    publish('amq.direct', text('soon'));
    await gateway.settle();
    await client.consume('work', 1);
    client.session.settle(1, 1, 2, 'discard');
    await wait(50);
    expect(await countOf('again')).toBe('1/0');
    await wait(300);
    expect(await countOf('again')).toBe('2/0');
  });

  it('delays a dead letter once that also goes to a queue directly, also if another node sends it again', async () => {
    await delayed('retry', 'fanout');
    await bind('again', 'retry');
    await bind('copies', 'amq.fanout');
    const key = { routingKey: 'k', arguments: new Map() };
    await gateway.answer(client.session.bindExchange({ source: 'amq.fanout', destination: 'retry', ...key }));
    await client.declare('work', { arguments: table({ 'x-dead-letter-exchange': text('amq.fanout') }) });
    await gateway.answer(client.session.bindQueue({ queue: 'work', exchange: 'amq.direct', ...key }));
    publish('amq.direct', 300);
    await gateway.settle();
    await client.consume('work', 1);
    client.session.settle(1, 1, 1, 'discard');
    await gateway.settle();
    gateway.sendDeadLettersAgain();
    await wait(400);
    expect([await countOf('copies'), await countOf('again')]).toEqual(['1/0', '1/0']);
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ dead: 0 });
  });

  it('takes what still waits along when it is deleted, and a new one of its name knows nothing of it', async () => {
    await delayed('later');
    await bind('q', 'later');
    for (const delay of [100, 5_000]) publish('later', delay);
    await gateway.settle();
    expect(gateway.machine('shard').messageCounts.ready).toBe(2);
    await gateway.answer(client.session.deleteExchange({ name: 'later', ifUnused: false }));
    await delayed('later');
    await bind('q', 'later');
    await wait(200);
    expect(await countOf('q')).toBe('0/0');
    expect(shardOverview(gateway.machine('shard'))).toMatchObject({
      messages: { ready: 0, deleted: 2 },
      tombstones: 0,
    });
    publish('later', 100);
    await wait(150);
    expect(await countOf('q')).toBe('1/0');
  });

  it.each<[string, FieldValue]>([
    ['a text', text('soon')],
    ['more than a year', { type: 'int64', value: 40_000_000_000n }],
  ])('refuses a delay that is %s', async (_what, delay) => {
    await delayed('later');
    const error = { code: 'invalid', text: 'the header x-delay must be a number of milliseconds, at most 31622400000' };
    expect(publish('later', delay)).toEqual(error);
    const headers = () => new Map([['x-delay', delay]]);
    expect(
      client.session.checkPublish({ ...plainPublish('k', '', { exchange: 'later', sequence: 1 }), headers }),
    ).toEqual(error);
  });

  it('wants to know how it routes', async () => {
    const refusal = async (exchangeArguments: FieldTable) => {
      const result = await declare('later', 'x-delayed-message', exchangeArguments);
      return result.ok ? undefined : result.error;
    };
    const wrong = { code: 'invalid', text: "Invalid argument, 'x-delayed-type' must be an existing exchange type" };
    expect(await refusal(new Map())).toEqual(wrong);
    expect(await refusal(table({ 'x-delayed-type': { type: 'int32', value: 1 } }))).toEqual(wrong);
    expect(await refusal(table({ 'x-delayed-type': text('none') }))).toEqual({
      code: 'unknown-exchange-type',
      type: 'none',
    });
    expect(await refusal(table({ 'x-delayed-type': text('x-delayed-message') }))).toEqual({
      code: 'invalid',
      text: "Invalid argument, 'x-delayed-message' can't be used for 'x-delayed-type'",
    });
  });

  it('has what it holds back cancelled, one by one or all of it', async () => {
    await delayed('later');
    await bind('q', 'later');
    for (const delay of [300, 100, 200, 100]) publish('later', delay);
    await gateway.settle();
    const delays = new Delays({ gateway, queries: { delayed: async () => NO_PAGE, shards: () => [groupId(1)] } });
    const queue = delayQueueId(gateway.topology.exchange('/', 'later')!.record.id, groupId(1));
    const { messages, next } = gateway
      .machine('shard')
      .browser.messages(queue, undefined, { countMax: 3, bytesMax: 10_000 });
    expect([messages.map(({ position }) => position), next?.position]).toEqual([[0, 1, 2], 3]);
    const ids = ['1-1', '1-2', '1-2', '1-77'];
    const countOfAll = { ok: true, value: { messageCount: 2 } };
    expect(await gateway.answer(delays.cancel('/', 'later', ids))).toEqual(countOfAll);
    await wait(150);
    expect((await client.get('q', 1))?.body).toBe('100');
    publish('later', 100);
    expect(await gateway.answer(delays.cancel('/', 'later', 'all'))).toEqual(countOfAll);
    await wait(350);
    expect(await countOf('q')).toBe('0/0');
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ ready: 0, purged: 4 });
    checkInvariants(gateway.machine('shard'));
    for (const [exchange, id, code] of [
      ['later', '9-1', 'invalid'],
      ['later', 'x', 'invalid'],
      ['amq.direct', '1-1', 'invalid'],
      ['none', '1-1', 'no-exchange'],
    ] as const) {
      expect(await delays.cancel('/', exchange, [id])).toMatchObject({ ok: false, error: { code } });
    }
  });
});

import { beforeEach, describe, expect, it } from 'vitest';
import type { FieldValue } from '../../../../src/message/field-table.ts';
import { decodeMessageBlock } from '../../../../src/message/message-block.ts';
import { decodeProperties, encodeProperties } from '../../../../src/message/properties.ts';
import { plainPublish } from '../../../harness/broker/plain-publish.ts';
import { policySet } from '../../../harness/broker/policy-commands.ts';
import { begin, Client, countOf, gateway } from '../../../harness/broker/session-client.ts';
import { shardOverview } from '../../../harness/queue/shard-views.ts';

beforeEach(() => begin());

const text = (value: string): FieldValue => ({ type: 'string', value });
const number = (value: number): FieldValue => ({ type: 'int32', value });

/** Time passes, and everything that follows from it has happened. */
async function wait(ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 100) {
    gateway.clock.advance(100);
    gateway.reconcile();
    await gateway.settle();
  }
}

const deadLettersTo = (exchange: string, routingKey?: string): Map<string, FieldValue> =>
  new Map([
    ['x-dead-letter-exchange', text(exchange)],
    ...(routingKey === undefined ? [] : [['x-dead-letter-routing-key', text(routingKey)] as const]),
  ]);

describe('what a queue gives up', () => {
  it('reaches the queue of its dead letters, from one home to another, with its history', async () => {
    const client = await Client.connect();
    await client.declare('work', { arguments: deadLettersTo('', 'parked') });
    await client.declare('parked', { durable: false });
    client.publish('work', 'one');
    client.publish('work', 'two');
    await gateway.settle();
    await client.consume('work', 1);
    client.session.settle(1, 1, 2, 'discard');
    await wait(200);
    expect(await countOf('parked')).toBe('2/0');
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ dead: 0, deadLettered: 2 });
    const deadLetter = await client.get('parked', 2);
    const { exchange, routingKey, properties, body } = decodeMessageBlock(deadLetter!.content);
    const plain = new TextDecoder();
    expect([exchange, routingKey, body].map(bytes => plain.decode(bytes))).toEqual(['', 'parked', 'one']);
    const deaths = decodeProperties(properties)?.headers?.get('x-death');
    expect(deaths).toMatchObject({ type: 'array', value: [{ type: 'table' }] });
  });

  it('waits while there is no exchange or no queue for it, and goes when there is', async () => {
    const client = await Client.connect();
    await client.declare('work', {
      arguments: new Map([...deadLettersTo('letters', 'any'), ['x-max-length', number(0)]]),
    });
    client.publish('work', 'dropped at once');
    await wait(200);
    expect(gateway.problems).toEqual(['no-exchange']);
    const exchange = { name: 'letters', type: 'fanout', durable: true, autoDelete: false, internal: false };
    await gateway.answer(client.session.declareExchange({ ...exchange, passive: false, arguments: new Map() }));
    await wait(1_500);
    expect(gateway.problems).toEqual(['no-exchange', 'no-route']);
    await client.declare('parked');
    const binding = { queue: 'parked', exchange: 'letters', routingKey: '', arguments: new Map() };
    await gateway.answer(client.session.bindQueue(binding));
    await wait(1_500);
    expect(gateway.problems).toEqual(['no-exchange', 'no-route', undefined]);
    expect(await countOf('parked')).toBe('1/0');
  });

  it('is dropped in a cycle without a rejection, and delivered if a consumer rejects it on the way', async () => {
    const client = await Client.connect();
    const ttl = ['x-message-ttl', number(100)] as const;
    await client.declare('a', { arguments: new Map([...deadLettersTo('', 'b'), ttl]) });
    await client.declare('b', { arguments: new Map([...deadLettersTo('', 'a'), ttl]) });
    client.publish('a', 'round and round');
    await wait(1_000);
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ ready: 0, dead: 0, cycled: 1 });
    expect(gateway.problems).toEqual([]);
    await client.declare('retry', { arguments: new Map([...deadLettersTo('', 'work'), ttl]) });
    await client.declare('work', { arguments: deadLettersTo('', 'retry') });
    await client.consume('work', 1);
    client.publish('work', 'again');
    for (let tries = 1; tries <= 3; tries++) {
      await wait(300);
      expect(client.taken).toHaveLength(tries);
      client.session.settle(1, tries, tries, 'discard');
    }
  });

  it('comes back when clients have returned it too often', async () => {
    const client = await Client.connect();
    const ttl = ['x-message-ttl', number(100)] as const;
    await client.declare('wait', { arguments: new Map([...deadLettersTo('', 'work'), ttl]) });
    await client.declare('work', {
      arguments: new Map([...deadLettersTo('', 'wait'), ['x-delivery-limit', number(0)]]),
    });
    await client.consume('work', 1);
    client.publish('work', 'again');
    for (let tries = 1; tries <= 3; tries++) {
      await wait(300);
      expect(client.taken).toHaveLength(tries);
      client.session.settle(1, tries, tries, 'return');
    }
  });

  it('is known by its id to a queue that a policy has told to remember ids', async () => {
    const client = await Client.connect();
    await client.declare('work', { arguments: new Map([...deadLettersTo('', 'parked'), ['x-max-length', number(0)]]) });
    await client.declare('parked');
    client.publish('work', 'before the policy');
    await wait(200);
    const definition = { 'message-deduplication': true, 'cache-ttl': 60_000 };
    await gateway.changeParameter(policySet('ids', definition, { pattern: '^parked$' }));
    const headers = new Map([['x-deduplication-header', text('a')]]);
    for (const queue of ['work', 'parked']) {
      const identified = { headers: () => headers, properties: encodeProperties({ headers }) };
      client.session.publish({ ...plainPublish(queue, 'with an id', { sequence: 0 }), ...identified });
      await wait(200);
    }
    expect(await countOf('parked')).toBe('2/0');
  });

  it('is refused by a queue that is full, to a publisher by a rejection, and comes later as a dead letter', async () => {
    const client = await Client.connect();
    const full = new Map([
      ['x-max-length', number(1)],
      ['x-overflow', text('reject-publish')],
    ]);
    await client.declare('small', { arguments: full });
    await client.declare('work', { arguments: new Map([...deadLettersTo('', 'small'), ['x-message-ttl', number(0)]]) });
    client.publish('small', 'first');
    client.publish('small', 'second');
    client.publish('work', 'letter');
    await wait(200);
    expect(client.confirms).toContain('-2-2');
    expect(gateway.problems).toEqual(['refused']);
    await client.get('small', 1, true);
    await wait(1_500);
    expect(await countOf('small')).toBe('1/0');
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ dead: 0, deadLettered: 1 });
  });
});

describe('the dead letters of a deleted queue', () => {
  const noRoom = ['x-max-length', number(0)] as const;

  /** A queue gives a message up for which there is no queue, and is deleted. */
  async function leave(name: string, more: { exclusive?: boolean; autoDelete?: boolean; strategy?: string } = {}) {
    const { strategy, ...kind } = more;
    const asked = strategy === undefined ? [] : [['x-dead-letter-strategy', text(strategy)] as const];
    const client = await Client.connect();
    await client.declare(name, { ...kind, arguments: new Map([...deadLettersTo('', 'gone'), noRoom, ...asked]) });
    client.publish(name, 'left');
    await wait(200);
    await gateway.answer(client.session.deleteQueue({ name, ifUnused: false, ifEmpty: false }));
    await wait(3_000);
    const { dead, discarded } = shardOverview(gateway.machine(kind.exclusive ? 'volatile' : 'shard')).messages;
    return { dead, discarded };
  }

  it('are dropped without a route if the queue was exclusive or auto-delete, and wait otherwise', async () => {
    expect(await leave('exclusive', { exclusive: true })).toEqual({ dead: 0, discarded: 1 });
    expect(await leave('auto-delete', { autoDelete: true })).toEqual({ dead: 0, discarded: 1 });
    expect(await leave('asks', { autoDelete: true, strategy: 'at-least-once' })).toEqual({ dead: 1, discarded: 1 });
    expect(await leave('plain')).toEqual({ dead: 2, discarded: 1 });
  });

  it('follow the policies for its name, as if it were still there', async () => {
    await leave('plain');
    await leave('asks', { strategy: 'at-least-once' });
    await gateway.changeParameter(policySet('losses', { 'dead-letter-strategy': 'at-most-once' }));
    await wait(10_000);
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ dead: 1, discarded: 1 });
  });

  it('go to the exchange that the policy names now, if the queue had it from a policy', async () => {
    const client = await Client.connect();
    await gateway.changeParameter(policySet('letters', { 'dead-letter-exchange': 'missing' }));
    await client.declare('plain', { arguments: new Map([noRoom]) });
    client.publish('plain', 'left');
    await wait(200);
    await gateway.answer(client.session.deleteQueue({ name: 'plain', ifUnused: false, ifEmpty: false }));
    await client.declare('parked');
    const now = { 'dead-letter-exchange': '', 'dead-letter-routing-key': 'parked' };
    await gateway.changeParameter(policySet('letters', now));
    await wait(10_000);
    expect(await countOf('parked')).toBe('1/0');
  });
});

import { beforeEach, describe, expect, it } from 'vitest';
import { PolicyRounds } from '../../../src/cluster/queue-moves/policy-rounds.ts';
import { policySet } from '../../harness/broker/policy-commands.ts';
import { begin, Client, countOf, gateway } from '../../harness/broker/session-client.ts';
import { shardOverview } from '../../harness/queue/shard-views.ts';

let client: Client;

beforeEach(async () => {
  begin();
  client = await Client.connect();
});

const set = (...policy: Parameters<typeof policySet>) => gateway.changeParameter(policySet(...policy));
const clear = (name: string) =>
  gateway.changeParameter({ kind: 'clear-parameter', vhost: '/', component: 'policy', name });

/** Leaders do what they do regularly. */
async function reconcile(): Promise<void> {
  gateway.reconcile();
  await gateway.settle();
}

describe.each([
  ['a replicated queue', { durable: true }],
  ['a queue in the memory of a node', { durable: false }],
])('%s', (_, more) => {
  it('gets a policy that is set while it lives, even unused, and loses it with the policy', async () => {
    await client.declare('q', more);
    for (const body of ['1', '2', '3', '4', '5']) client.publish('q', body);
    await gateway.settle();
    await set('p', { 'max-length': 2 });
    await reconcile();
    expect(await countOf('q')).toBe('2/0');
    await clear('p');
    await reconcile();
    for (const body of ['6', '7', '8']) client.publish('q', body);
    await gateway.settle();
    expect(await countOf('q')).toBe('5/0');
  });

  it('keeps it from the first message on that is published behind it', async () => {
    await client.declare('q', more);
    client.publish('q', '1');
    await set('p', { 'max-length': 0, overflow: 'reject-publish' });
    client.publish('q', '2');
    await clear('p');
    client.publish('q', '3');
    await gateway.settle();
    expect(client.confirms).toEqual(['+1-1', '-2-2', '+3-3']);
    expect(await countOf('q')).toBe('2/0');
  });
});

describe('an unused queue', () => {
  /** With what the leader of group 0 does regularly. */
  async function wait(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 10) {
      gateway.clock.advance(10);
      rounds.tick(gateway);
      await reconcile();
    }
  }
  const rounds = new PolicyRounds({ changePartitions: () => {}, lostShards: () => [], monotonicMs: () => 0 });
  /** To their home. */
  const known = () => shardOverview(gateway.machine('shard')).queues.map(({ name }) => name);

  it('ends as a policy says, whether that was there before it or came later', async () => {
    await client.declare('before');
    await set('p', { expires: 100 }, { pattern: '^(before|behind)$' });
    await client.declare('behind');
    await client.declare('other');
    await wait(80);
    expect(known()).toEqual(['before', 'behind']);
    await wait(50);
    expect(known()).toEqual([]);
  });
});

describe('an exchange', () => {
  const publish = async (): Promise<void> => {
    client.publish('k', 'body', { exchange: 'amq.fanout' });
    await gateway.settle();
  };

  it('sends what it cannot route where a policy says, as long as there is one', async () => {
    await client.declare('lost');
    await publish();
    await set('p', { 'alternate-exchange': 'unrouted' }, { pattern: '^amq.fanout$', applyTo: 'exchanges' });
    await publish();
    expect(await countOf('lost')).toBe('0/0');
    const flags = { passive: false, durable: true, autoDelete: false, internal: false, arguments: new Map() };
    await gateway.answer(client.session.declareExchange({ name: 'unrouted', type: 'direct', ...flags }));
    const binding = { queue: 'lost', exchange: 'unrouted', arguments: new Map() };
    await gateway.answer(client.session.bindQueue({ ...binding, routingKey: 'k' }));
    await publish();
    expect(await countOf('lost')).toBe('1/0');
    client.publish('other', 'body', { exchange: 'amq.fanout' });
    await publish();
    expect(await countOf('lost')).toBe('2/0');
    await clear('p');
    await publish();
    expect(await countOf('lost')).toBe('2/0');
  });

  it('has no other one than its own argument names', async () => {
    await client.declare('lost');
    const own = new Map([['alternate-exchange', { type: 'string', value: 'own' } as const]]);
    const flags = { passive: false, durable: true, autoDelete: false, internal: false };
    for (const [name, table] of [
      ['x', own],
      ['own', new Map()],
    ] as const) {
      await gateway.answer(client.session.declareExchange({ name, type: 'fanout', ...flags, arguments: table }));
    }
    await gateway.answer(
      client.session.bindQueue({ queue: 'lost', exchange: 'own', routingKey: '', arguments: new Map() }),
    );
    await set('p', { 'alternate-exchange': 'amq.topic' });
    client.publish('k', 'body', { exchange: 'x' });
    await gateway.settle();
    expect(await countOf('lost')).toBe('1/0');
  });
});

import { expect, it } from 'vitest';
import { changePartitions, relocateQueue, shutQueuesOf } from '../../../src/admin/collect/queue-places.ts';
import type { FieldValue } from '../../../src/message/field-table.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { HELD_GROUPS_MAX } from '../../../src/queue/commands/limits.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { policySet } from '../../harness/broker/policy-commands.ts';
import { ShellCluster } from './shell-cluster.ts';

const DAY_MS = 86_400_000;
const GROUPED = { 'x-group-header': text('group') };

/** A queue `q` with these settings, a publisher and an operator. */
async function started(settings: Record<string, FieldValue>) {
  const cluster = await ShellCluster.formed();
  const { world } = cluster;
  const publisher = await cluster.client('node-0');
  await publisher.declare('q', { arguments: table(settings) });
  const { members, nodeSession } = cluster.leaderOf()!.cluster!;
  const record = () => nodeSession!.topology.queue('/', 'q')!;
  return {
    cluster,
    publisher,
    record,
    /** Each message has its body as its group. */
    async publish(prefix: string, count: number, delayMs = 0): Promise<void> {
      const due: FieldValue = { type: 'int64', value: BigInt(Math.round(publisher.node.clock.wallMs() + delayMs)) };
      for (let i = 0; i < count; i++) {
        const headers = table({ group: text(`${prefix}${i}`), ...(delayMs > 0 && { 'x-opt-delivery-time': due }) });
        publisher.publish('q', `${prefix}${i}`, '', {
          headers: () => headers,
          properties: encodeProperties({ headers }),
        });
      }
      await world.until('all is confirmed', () => publisher.unanswered === 0);
    },
    async worker() {
      const client = await cluster.client('node-1');
      client.onDelivery = received => client.settle(received);
      await client.consume('q', 1, { window: 5 });
      return client;
    },
    relocate: () => world.answer('an answer', relocateQueue(members.queueMoves, record())),
    parts: (count: number) =>
      world.answer('an answer', changePartitions(members.partitionChanges, nodeSession!, record(), count)),
    policy: (definition: Parameters<typeof policySet>[1]) =>
      world.answer('an answer', nodeSession!.changeParameter(policySet('p', definition, { pattern: '^q$' }))),
    shut: () => cluster.running().flatMap(node => shutQueuesOf(node.cluster!, 10)),
  };
}

const REFUSED = { ok: false, error: { text: expect.stringContaining('groups would leave delayed messages behind') } };

it.each([{ 'circuit-breaker': 10 }, { 'rate-limit': 100 }])(
  'consumers leave a former shard with only delayed messages, and return when these are due: %j',
  async definition => {
    const { cluster, publisher, record, publish, worker, relocate, policy } = await started({});
    await publish('tomorrow', 1, DAY_MS);
    await publish('soon', 1, 10_000);
    expect(await relocate()).toMatchObject({ ok: true });
    await policy(definition);
    await publish('new', 3);
    expect(await publisher.get('q')).not.toBe('empty');
    const client = await worker();
    await cluster.world.until('the new ones have come', () => client.received.length === 2, 2_000);
    await cluster.world.until('the due one has come', () => client.bodies.includes('soon0'), 12_000);
    await publish('newer', 1);
    await cluster.world.until('the last one has come', () => client.bodies.includes('newer0'), 2_000);
    expect(record().previous).toBeDefined();
  },
);

it('a queue keeps its shard and its partitions if too many groups would leave delayed messages behind', async () => {
  const { cluster, record, publish, worker, relocate, parts, policy, shut } = await started(GROUPED);
  await publish('tomorrow', HELD_GROUPS_MAX * 2 + 500, DAY_MS);
  const client = await worker();
  expect(await relocate()).toMatchObject(REFUSED);
  expect(await parts(2)).toMatchObject(REFUSED);
  expect(record().partsChange).toBeUndefined();
  // A policy is not refused, but waits.
  await policy({ parts: 2 });
  await cluster.world.run(3_000);
  expect(record()).toMatchObject({ partCount: 1, partsChange: { wanted: 2 } });
  await publish('new', 20);
  await cluster.world.until('they have come', () => client.received.length === 20, 2_000);
  // Each of two new partitions waits for a third of the groups.
  await policy({ parts: 3 });
  await cluster.world.until('it has three', () => record().partCount === 3);
  await publish('newer', 20);
  await cluster.world.until('they have come', () => client.received.length === 40, 2_000);
  expect(shut()).toEqual([]);
});

it('a group waits in its new partition from the first moment on', async () => {
  const { cluster, record, publish, policy } = await started(GROUPED);
  const client = await cluster.client('node-1');
  await client.consume('q', 1, { window: 0 });
  await publish('customer', 40);
  await cluster.world.until('the first ones have come', () => client.received.length === 40);
  await policy({ parts: 3 });
  await cluster.world.until('publishes are held', () => record().partsChange?.isHeld === true);
  await publish('customer', 40);
  await cluster.world.run(500);
  expect(record().partCount).toBe(3);
  expect(client.received.length).toBe(40);
  for (const received of [...client.received]) client.settle(received);
  await cluster.world.until('the second ones have come', () => client.received.length === 80);
});

it('a queue is reported if the messages of too many groups fail after its move, until they are due', async () => {
  const { cluster, publish, relocate, policy, shut } = await started(GROUPED);
  const { world } = cluster;
  await policy({ 'delayed-retry-min': 20_000 });
  await publish('old', HELD_GROUPS_MAX + 1);
  expect(await relocate()).toMatchObject({ ok: true });
  await publish('new', 1);
  await world.run(2_000);
  expect(shut()).toEqual([]);
  const client = await cluster.client('node-1');
  client.onDelivery = received => client.settle(received, 'return');
  await client.consume('q', 1, { window: 0 });
  await world.until('it is reported', () => shut().length > 0, 15_000);
  expect(shut()).toEqual([{ vhost: '/', queue: 'q' }]);
  expect(client.bodies).not.toContain('new0');
  client.onDelivery = received => client.settle(received);
  await world.until('the report has ended', () => shut().length === 0);
  await world.until('it is delivered', () => client.bodies.includes('new0'));
});

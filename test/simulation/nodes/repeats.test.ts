import { expect, it } from 'vitest';
import { exchangeTypeNames } from '../../../src/broker/exchange-types/exchange-type.ts';
import type { Publish } from '../../../src/broker/port/broker.ts';
import type { FieldTable } from '../../../src/message/field-table.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { shardOverview } from '../../harness/queue/shard-views.ts';
import { ShellCluster } from './shell-cluster.ts';

/** A message that is repeated because its outcome is unknown must go to the same queue as before (R23, R29). */

const DELAYED = 'x-delayed-message';
const MESSAGES = 30;
const TARGETS = 6;
/** Every exchange type takes this key for a binding. */
const KEY = '1';
const PLAIN = exchangeTypeNames().filter(name => name !== DELAYED);
const TYPES = [...PLAIN, ...PLAIN.map(name => `${DELAYED} ${name}`)];
const TARGET = /^target-/;

const withHeaders = (headers: FieldTable): Partial<Publish> => ({
  headers: () => headers,
  properties: encodeProperties({ headers }),
});
const DELAY = withHeaders(table({ 'x-delay': int(1_000) }));

/** Exchanges whose names begin with `x-` choose one of their targets. */
const copiesBy = (kind: string): number => (kind.split(' ').at(-1)!.startsWith('x-') ? 1 : TARGETS);

/** Three nodes with the exchange `x` and two targets of it in each shard. */
async function clusterWith(kind: string): Promise<ShellCluster> {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  const [type, inner] = kind.split(' ') as [string, string?];
  const exchangeArguments = table(inner === undefined ? {} : { 'x-delayed-type': text(inner) });
  await client.declareExchange('x', type, exchangeArguments);
  for (let i = 0; i < TARGETS; i++) {
    // A queue begins in a shard that is led where it is declared.
    const local = await cluster.client(`node-${i % 3}`);
    await local.declare(`target-${i}`);
    await local.bind(`target-${i}`, 'x', KEY);
  }
  return cluster;
}

/** Messages in queues with such names, as the leaders of the shards have them. */
function countIn(cluster: ShellCluster, names: RegExp): number {
  let count = 0;
  for (const { cluster: node } of cluster.running()) {
    for (const { leaderRole, machine } of node?.replicas.shards() ?? []) {
      if (!leaderRole.isServing) continue;
      for (const { name, ready } of shardOverview(machine).queues) if (names.test(name)) count += ready;
    }
  }
  return count;
}

it.each(TYPES)('a publish that comes again by other nodes enters no further queue: %s', async kind => {
  const cluster = await clusterWith(kind);
  const counts: number[] = [];
  for (const name of cluster.names) {
    const client = await cluster.client(name);
    for (let number = 1; number <= MESSAGES; number++) {
      const producerSequence = { publisher: [77, 88], number, settledTo: 0 } as const;
      client.publish(KEY, `${number}`, 'x', { ...DELAY, producerSequence });
    }
    await cluster.world.until('all confirms', () => client.unanswered === 0);
    await cluster.world.run(2_000);
    counts.push(countIn(cluster, TARGET));
  }
  expect(counts[0]).toBeGreaterThanOrEqual(MESSAGES);
  expect(counts).toEqual([counts[0], counts[0], counts[0]]);
});

it.each(TYPES)('a dead letter that the next leader sends again enters no further queue: %s', async kind => {
  const cluster = await clusterWith(kind);
  const client = await cluster.client('node-0');
  const target = { 'x-dead-letter-exchange': text('x'), 'x-dead-letter-routing-key': text(KEY) };
  const dying = table({ 'x-message-ttl': int(1_000), ...target });
  await client.declare('dying', { arguments: dying });
  for (let i = 0; i < MESSAGES; i++) client.publish('dying', `${i}`, '', DELAY);
  await cluster.world.until('all confirms', () => client.unanswered === 0);
  // The first of them has arrived, and its shard has not heard of that.
  await cluster.world.until('a letter arrives', () => countIn(cluster, /^(x|target-.*)$/) > 0);
  const leader = cluster.leaderOf(cluster.homeOf('dying'))!.name;
  cluster.kill(leader);
  cluster.start(leader);
  await cluster.allReady();
  await cluster.world.run(10_000);
  expect(countIn(cluster, TARGET)).toBe(MESSAGES * copiesBy(kind));
});

it.each(TYPES.slice(PLAIN.length))(
  'a delayed message that the next leader sends again enters no further queue: %s',
  async kind => {
    const cluster = await clusterWith(kind);
    const client = await cluster.client('node-0');
    for (let i = 0; i < MESSAGES; i++) client.publish(KEY, `${i}`, 'x', DELAY);
    await cluster.world.until('all confirms', () => client.unanswered === 0);
    await cluster.world.until('one arrives', () => countIn(cluster, TARGET) > 0);
    // Messages wait where they were published.
    cluster.kill('node-0');
    cluster.start('node-0');
    await cluster.allReady();
    await cluster.world.run(10_000);
    expect(countIn(cluster, TARGET)).toBe(MESSAGES * copiesBy(kind));
  },
);

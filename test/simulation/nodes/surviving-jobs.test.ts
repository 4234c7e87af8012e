import { expect, it } from 'vitest';
import { KeptResults } from '../../../src/admin/messages/kept-results.ts';
import type { Publish } from '../../../src/broker/port/broker.ts';
import { derivedUuid } from '../../../src/lib/digest.ts';
import { OLDEST_VERSION, VERSIONS } from '../../../src/lib/versions.ts';
import { ID_HEADER, KEY_HEADER } from '../../../src/message/job-key.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { SITE, untilFollowed } from './operator.ts';
import { type Received, ShellCluster } from './shell-cluster.ts';
import { askAt } from './task-controllers.ts';

const JOBS = table({
  'x-track': text('1D'),
  'x-message-deduplication': { type: 'boolean', value: true },
  'x-cache-ttl': int(86_400_000),
});
const LARGE = Buffer.from(Array.from({ length: 100_000 }, (_, number) => number).join());

async function clientAt(cluster: ShellCluster, name: string) {
  for (const node of cluster.running()) if (node.cluster !== undefined) askAt(cluster, node.name);
  const client = await cluster.client(name);
  const { gateway, node } = client;
  const results = new KeptResults({ gateway, clock: node.clock, queries: { ask: askAt(cluster, name) } });
  const queue = () => gateway.topology.queue('/', 'q')!;
  async function publish(messageId: string, header: string, more: Partial<Publish> = {}): Promise<void> {
    const headers = table({ [header]: text(messageId) });
    const properties = encodeProperties({ messageId, headers });
    await cluster.world.until('it may publish', () => client.connection.mayPublish);
    client.publish('q', messageId, '', { headers: () => headers, properties, ...more });
    await cluster.world.until('it is confirmed', () => client.unanswered === 0);
  }
  return {
    client,
    withId: (id: string) => publish(id, ID_HEADER),
    withKey: (key: string) => publish(key, KEY_HEADER, { isKeyed: true, ownId: derivedUuid(name, key) }),
    store: (id: string) =>
      client.answer('a write', results.write(queue(), id, { contentType: undefined, body: LARGE }, false)),
    erase: (id: string) => client.answer('a deletion', results.delete(queue(), id)),
    async hasResult(id: string): Promise<boolean> {
      const page = await client.answer('a read', results.read(queue(), [id]));
      const whole = page.ok ? await client.answer('the rest', results.wholePage(queue(), page.value)) : page;
      if (!whole.ok) throw new Error(whole.error.code);
      return whole.value.found.some(({ body }) => LARGE.equals(body));
    },
  };
}

it('ids, keys and large results outlast an upgrade, a failover and the take-over by a standby', async () => {
  const cluster = await ShellCluster.formed({
    version: OLDEST_VERSION,
    change: options => ({ ...options, finishUpgradeAfterMs: 20_000 }),
  });
  const { world } = cluster;
  cluster.follow(SITE);
  const first = await clientAt(cluster, 'node-0');
  await first.client.declare('q', { arguments: JOBS });
  await first.withId('done');
  first.client.settle((await first.client.get('q')) as Received);
  await first.withKey('old key');
  expect(await first.store('early')).toMatchObject({ error: { code: 'too-large' } });
  await world.until('the upgrade is finished', () => first.client.gateway.version >= VERSIONS.v2_0_0, 120_000);
  await world.run(2_000);
  await first.withId('waiting');
  await first.withKey('new key');
  for (const id of ['kept', 'erased']) expect(await first.store(id)).toEqual({ ok: true, value: true });
  await first.erase('erased');

  async function repeatAt(name: string): Promise<void> {
    const { client, withId, withKey, hasResult } = await clientAt(cluster, name);
    for (const id of ['done', 'waiting']) await withId(id);
    for (const key of ['old key', 'new key']) await withKey(key);
    expect([await client.count('q'), await hasResult('kept'), await hasResult('erased')]).toEqual([3, true, false]);
  }
  await untilFollowed(cluster);
  const leader = cluster.leaderOf(cluster.homeOf('q'))!.name;
  const others = cluster.names.filter(name => name !== leader);
  cluster.kill(leader);
  await world.run(10_000);
  await repeatAt(others.at(-1)!);

  for (const name of [...others, SITE]) cluster.kill(name);
  await cluster.failOver(SITE);
  cluster.start(SITE);
  await cluster.allReady();
  await repeatAt(SITE);
  const worker = await cluster.client(SITE);
  await worker.consume('q', 1);
  await world.run(1_000);
  expect(worker.bodies).toEqual(['old key', 'waiting', 'new key']);
});

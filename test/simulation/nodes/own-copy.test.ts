import { describe, expect, it } from 'vitest';
import { AccessAdministration } from '../../../src/broker/access/administration.ts';
import type { ExchangeDeclareRequest, QueueDeclareRequest } from '../../../src/broker/port/broker.ts';
import { DEFAULT_VHOST } from '../../../src/broker/port/names.ts';
import { SystemPasswordHasher } from '../../../src/node/password-hasher.ts';
import { ShellCluster } from './shell-cluster.ts';

const NEVER_MS = 10_000_000;
const QUEUE: Omit<QueueDeclareRequest, 'name'> = {
  passive: false,
  durable: true,
  exclusive: false,
  autoDelete: false,
  arguments: new Map(),
};
const EXCHANGE: ExchangeDeclareRequest = {
  name: 'x',
  type: 'direct',
  passive: false,
  durable: true,
  autoDelete: false,
  internal: false,
  arguments: new Map(),
};

/** Clients of the node that leads group 0, and of the two others. */
async function clientsOf(cluster: ShellCluster) {
  const leader = cluster.leaderOf()!.name;
  const [one, other] = cluster.names.filter(name => name !== leader);
  return Promise.all([leader, one!, other!].map(name => cluster.client(name)));
}

const knows = (client: Awaited<ReturnType<ShellCluster['client']>>, queue: string): boolean =>
  client.gateway.topology.queue(DEFAULT_VHOST, queue) !== undefined;

describe('a change that would change nothing', () => {
  it('is answered without an entry in the log of group 0, from the second time on that a node is asked', async () => {
    const cluster = await ShellCluster.formed();
    for (const client of await clientsOf(cluster)) {
      const { gateway } = client;
      const administration = new AccessAdministration(gateway, new SystemPasswordHasher());
      const permissions = { user: 'guest', vhost: '/', configure: '.*', write: '.*', read: '^.' };
      const value = JSON.stringify({
        pattern: '^a',
        priority: 0,
        'apply-to': 'queues',
        definition: { 'max-length': 9 },
      });
      const policy = { vhost: '/', component: 'policy', name: 'all', value };
      const ask = async () => [
        await client.declare('q'),
        await client.declareExchange('x', 'fanout'),
        await client.bind('q', 'x', 'key'),
        await client.answer('permit', gateway.changeAccess({ kind: 'set-permissions', ...permissions })),
        await client.answer(
          'tag',
          gateway.changeAccess({ kind: 'put-vhost', vhost: '/', description: 'a', tags: ['b'] }),
        ),
        await client.answer('add', administration.putUser({ user: 'u', password: { clear: 'secret' }, tags: ['a'] })),
        await client.answer('policy', gateway.changeParameter({ kind: 'set-parameter', ...policy })),
      ];
      const applied = () => cluster.leaderOf()!.cluster!.replicas.metadata.driver.applied.index;
      const isDone = Array.from({ length: 7 }, () => expect.objectContaining({ ok: true }));
      expect(await ask()).toEqual(isDone);
      expect(await ask()).toEqual(isDone);
      const before = applied();
      expect(await ask()).toEqual(isDone);
      expect(applied()).toBe(before);
    }
  });

  it('is not answered before every node that may route knows what is there', async () => {
    const cluster = await ShellCluster.formed();
    const [leading, near, far] = await clientsOf(cluster);
    await near!.declare('known');
    cluster.network.cutOneWay(leading!.node.name, far!.node.name, NEVER_MS);
    void leading!.session.declareQueue({ ...QUEUE, name: 'q' });
    await cluster.world.until('the change reaches one of the others', () => knows(near!, 'q'));
    expect(knows(far!, 'q')).toBe(false);
    expect(await near!.declare('q')).toMatchObject({ ok: true });
    expect(far!.connection.mayPublish && !knows(far!, 'q')).toBe(false);
  });

  it('is asked of group 0 by a node without a lease: what it knows may be gone', async () => {
    const cluster = await ShellCluster.formed();
    const [leading, , far] = await clientsOf(cluster);
    const declare = () => far!.session.declareExchange(EXCHANGE);
    for (let i = 0; i < 3; i++) expect(await far!.answer('declare', declare())).toMatchObject({ ok: true });
    cluster.isolate(far!.node.name, NEVER_MS);
    const deleted = leading!.session.deleteExchange({ name: 'x', ifUnused: false });
    expect(await leading!.answer('delete', deleted)).toMatchObject({ ok: true });
    const again = declare();
    await cluster.world.run(1_000);
    cluster.healAll();
    expect(await far!.answer('declare', again)).toMatchObject({ ok: true });
    expect(leading!.gateway.topology.exchange(DEFAULT_VHOST, 'x')).toBeDefined();
  });

  it('is none when what was there has been deleted', async () => {
    const cluster = await ShellCluster.formed();
    const clients = await clientsOf(cluster);
    for (let round = 0; round < 4; round++) {
      for (const client of clients) {
        const other = clients[(clients.indexOf(client) + 1 + (round % 2)) % clients.length]!;
        for (let i = 0; i < 3; i++) expect(await client.declare('q')).toMatchObject({ ok: true });
        client.publish('q', 'old');
        await cluster.world.until('it is confirmed', () => client.unanswered === 0);
        const deleted = other.session.deleteQueue({ name: 'q', ifUnused: false, ifEmpty: false });
        expect(await other.answer('delete', deleted)).toMatchObject({ value: { messageCount: 1 } });
        expect(await client.declare('q')).toMatchObject({ value: { messageCount: 0 } });
        expect(other.publish('q', 'new')).toBeTypeOf('number');
        await cluster.world.until('it is confirmed', () => other.unanswered === 0);
        expect(await other.get('q', true)).toMatchObject({ body: 'new' });
      }
    }
  });
});

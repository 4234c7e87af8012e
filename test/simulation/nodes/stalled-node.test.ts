import { describe, expect, it } from 'vitest';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';

/** After a long stall, any step can be the first one to notice that the lease is lost. The incarnation then ends in the middle of it. */
const STALL_MS = 15_000;
/** The numbers of events between the request and the stall. */
const EVENTS = [0, 1, 2, 3];
const NODE = 'node-1';

function publish(client: ShellClient, queue: string): void {
  for (const body of ['a', 'b', 'c']) client.publish(queue, body);
}

/** Each way returns when the delivery is on its way, but has not arrived. */
const WAYS: Readonly<Record<string, (client: ShellClient, queue: string) => Promise<void>>> = {
  async 'a consumer'(client, queue) {
    await client.consume(queue, 1);
    publish(client, queue);
  },
  async 'a consumer without acknowledgements'(client, queue) {
    await client.consume(queue, 1, { autoAck: true });
    publish(client, queue);
  },
  async 'a get'(client, queue) {
    publish(client, queue);
    void client.session.get({ queue, autoAck: true, consumer: 1 });
  },
};

describe.each([
  ['an exclusive queue', { durable: false, exclusive: true }],
  ['a durable queue', {}],
])('a node stalls beyond its lease while it delivers from %s', (_, flags) => {
  it.each(Object.keys(WAYS))('to %s: it delivers nothing more, and serves new clients', async way => {
    const cluster = await ShellCluster.formed();
    const { world } = cluster;
    for (const events of EVENTS) {
      const client = await cluster.client(NODE);
      await client.declare(`q-${events}`, flags);
      await world.until('it may publish', () => client.connection.mayPublish);
      await WAYS[way]!(client, `q-${events}`);
      let left = events;
      await world.until('the moment of the stall', () => left-- === 0);
      const before = client.bodies;
      world.pause(client.node.life);
      await world.run(STALL_MS);
      world.resume(client.node.life);
      await world.until('the connection is closed', () => client.closedReason !== undefined);
      await cluster.allReady();
      expect(client.bodies, `stalled after ${events} events`).toEqual(before);
    }
  });
});

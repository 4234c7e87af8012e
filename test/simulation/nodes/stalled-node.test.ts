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

/** Returns before the first delivery has arrived, with a function that counts the deliveries. */
type Way = (client: ShellClient, queue: string) => Promise<() => number>;

const consuming =
  (autoAck: boolean): Way =>
  async (client, queue) => {
    await client.consume(queue, 1, { autoAck });
    publish(client, queue);
    return () => client.received.length;
  };

const WAYS: Readonly<Record<string, Way>> = {
  'a consumer': consuming(false),
  'a consumer without acknowledgements': consuming(true),
  async 'a get'(client, queue) {
    let count = 0;
    publish(client, queue);
    void client.session.get({ queue, autoAck: true, consumer: 1 }).then(result => {
      if (result.ok && !result.value.empty) count++;
    });
    return () => count;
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
      const delivered = await WAYS[way]!(client, `q-${events}`);
      let left = events;
      await world.until('the moment of the stall', () => left-- === 0);
      const before = delivered();
      world.pause(client.node.life);
      await world.run(STALL_MS);
      world.resume(client.node.life);
      await world.until('the connection is closed', () => client.closedReason !== undefined);
      await cluster.allReady();
      expect(delivered(), `stalled after ${events} events`).toBe(before);
    }
  });
});

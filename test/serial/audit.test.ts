import { afterAll, beforeAll, expect, it } from 'vitest';
import type { AuditEvent } from '../../src/http-api/access.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const ROUNDS = 6;

let cluster: ServerCluster;

beforeAll(async () => {
  cluster = await ServerCluster.start({ environment: { WARREN_AUDIT_KEEP: '1D' } });
});
afterAll(() => cluster?.stop());

const eventsAbout = (object: string, name: string): Promise<readonly AuditEvent[]> =>
  cluster.ask(async client => {
    const path = `warren/audit?event=queue.created&object=${object}` as const;
    return (await client.api('GET', path)).events;
  }, name);

it('a node that is killed right after a change leaves one event or none, and what was stored stays', async () => {
  const seen = new Set<string>();
  for (let round = 0; round < ROUNDS; round++) {
    const [killed, other] = [`warren-${round % 3}`, `warren-${(round + 1) % 3}`];
    const queue = `q${round}`;
    await cluster.ask(client => client.api('PUT', `queues/%2F/${queue}`, { durable: true }), killed);
    // In some rounds the event is there before the node goes.
    if (round % 3 === 0) {
      await eventually('the event', async () => (await eventsAbout(queue, other)).length === 1);
      seen.add(queue);
    }
    await cluster.stopNode(killed);
    await eventually('the queue on another node', () =>
      cluster.ask(client => client.api('GET', `queues/%2F/${queue}`), other),
    );
    await cluster.revive(killed);
    await cluster.allServing();
  }
  for (let round = 0; round < ROUNDS; round++) {
    const queue = `q${round}`;
    const counts = await Promise.all(cluster.nodes.map(async ({ name }) => (await eventsAbout(queue, name)).length));
    expect([queue, new Set(counts).size, seen.has(queue) ? counts[0] === 1 : counts[0]! <= 1]).toEqual([
      queue,
      1,
      true,
    ]);
  }
});

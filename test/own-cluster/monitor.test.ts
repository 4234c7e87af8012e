import { connect } from 'node:net';
import type { ChannelModel } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

let cluster: RunningCluster;
let client: ChannelModel;
let monitors: readonly HttpTestClient[];

/** Values by name and labels, as the text has them. */
async function scrape(node: number, path = '/metrics'): Promise<ReadonlyMap<string, number>> {
  const { status, text, headers } = await monitors[node]!.ask('GET', path);
  expect([status, headers.get('content-type')]).toEqual([200, 'text/plain; version=0.0.4; charset=utf-8']);
  const lines = text.split('\n').filter(line => line !== '' && !line.startsWith('#'));
  const values = new Map(lines.map(line => [line.slice(0, line.lastIndexOf(' ')), Number(line.split(' ').at(-1))]));
  expect(values.size).toBe(lines.length);
  expect([...values].filter(([, value]) => !Number.isFinite(value))).toEqual([]);
  return values;
}

const sum = async (name: string): Promise<number> =>
  (await Promise.all([0, 1, 2].map(node => scrape(node)))).reduce(
    (total, values) => total + (values.get(name) ?? 0),
    0,
  );

beforeAll(async () => {
  cluster = await RunningCluster.start(3);
  monitors = cluster.ports.map(({ metrics }) => new HttpTestClient(metrics!, ''));
  client = await cluster.connect('guest');
  const channel = await client.createConfirmChannel();
  await channel.assertQueue('q "1"\\');
  await channel.assertQueue('idle');
  for (let i = 0; i < 5; i++) channel.sendToQueue('q "1"\\', Buffer.from('x'));
  channel.sendToQueue('nowhere', Buffer.from('x'));
  await channel.bindQueue('idle', 'amq.topic', '#');
  await channel.waitForConfirms();
  const got = await channel.get('q "1"\\');
  if (got !== false) channel.ack(got);
  await channel.checkQueue('q "1"\\');
});

afterAll(() => cluster.stop());

describe('metrics', () => {
  it('say once who the node is, and count what it leads and what its clients do', async () => {
    const values = await scrape(0);
    const identities = [...values.keys()].filter(name => name.startsWith('rabbitmq_identity_info'));
    expect(identities).toEqual([
      expect.stringMatching(
        /rabbitmq_node="node-0",rabbitmq_cluster="warren",rabbitmq_cluster_permanent_id=.*rabbitmq_endpoint="aggregated"/,
      ),
    ]);
    // Alerts for RabbitMQ count the links that are up.
    expect(values.get('erlang_vm_dist_node_state{peer="rabbit@node-1"}')).toBe(3);
    expect(values.get('erlang_vm_dist_node_state{peer="rabbit@node-2"}')).toBe(3);
    const labels = '{protocol="amqp091"}';
    expect(values.get(`rabbitmq_global_messages_received_confirm_total${labels}`)).toBe(6);
    expect(values.get(`rabbitmq_global_messages_confirmed_total${labels}`)).toBe(6);
    // Only leaders report queues, so none does while a new cluster transfers the leadership of their shard.
    await expect.poll(() => sum('rabbitmq_queue_messages_ready')).toBe(4);
    await expect.poll(() => sum('warren_backlog_messages')).toBe(4);
    await expect.poll(() => sum('warren_oldest_job_age_seconds')).toBeGreaterThan(0);
    await expect.poll(() => sum('rabbitmq_queues')).toBe(2);
    expect(await sum('rabbitmq_connections')).toBe(1);
    // Counters exist before the first event.
    expect(values.get('rabbitmq_channel_messages_unroutable_returned_total')).toBe(0);
    expect(values.get('rabbitmq_process_resident_memory_bytes')).toBeGreaterThan(0);
    expect(values.get('warren_raft_leader{group="0"}')).toBeDefined();
  });

  it('tell of each queue on the node that leads it', async () => {
    const all = await Promise.all([0, 1, 2].map(node => scrape(node, '/metrics/per-object')));
    const name = 'rabbitmq_queue_messages_ready{vhost="/",queue="q \\"1\\"\\\\"}';
    expect(all.flatMap(values => values.get(name) ?? [])).toEqual([4]);
    const query = '/metrics/detailed?family=queue_coarse_metrics&family=vhost_status&vhost=%2F';
    const detailed = await Promise.all([0, 1, 2].map(node => scrape(node, query)));
    const idle = 'rabbitmq_detailed_queue_messages{vhost="/",queue="idle"}';
    expect(detailed.flatMap(values => values.get(idle) ?? [])).toEqual([0]);
    expect(detailed[0]!.get('rabbitmq_cluster_vhost_status{vhost="/"}')).toBe(1);
    expect([...detailed[0]!.keys()].join()).toContain('rabbitmq_endpoint="detailed"');
    expect([...all[0]!.keys()].join()).toContain('rabbitmq_endpoint="per-object"');
    expect((await monitors[0]!.ask('GET', '/metrics/none')).status).toBe(404);
  });

  it('tell of exchanges', async () => {
    const families = 'family=exchange_metrics&family=exchange_bindings&family=exchange_names';
    const values = await scrape(0, `/metrics/detailed?${families}&vhost=%2F`);
    const labels = 'vhost="/",exchange="amq.topic"';
    expect(values.get('rabbitmq_detailed_exchange_messages_published_total{vhost="/",exchange=""}')).toBe(6);
    expect(values.get('rabbitmq_detailed_exchange_messages_unroutable_dropped_total{vhost="/",exchange=""}')).toBe(1);
    expect(values.get(`rabbitmq_cluster_exchange_bindings{${labels},type="topic"}`)).toBe(1);
    expect(values.get(`rabbitmq_cluster_exchange_name{${labels},type="topic"}`)).toBe(1);
  });
});

describe('health', () => {
  const answer = async (node: number, path: string): Promise<readonly [number, string]> => {
    const { status, text } = await monitors[node]!.ask('GET', path);
    return [status, text];
  };

  it('is good while all is well', async () => {
    for (const path of ['/healthz', '/readyz']) expect(await answer(0, path)).toEqual([200, 'ok\n']);
    await expect.poll(() => answer(0, '/safe-to-stop')).toEqual([200, 'ok\n']);
  });

  it('is answered however many requests wait', async () => {
    const sockets = Array.from({ length: 100 }, () => connect(cluster.ports[0]!.metrics!, '127.0.0.1'));
    let open = sockets.length;
    for (const socket of sockets) {
      socket.on('error', () => {}).on('close', () => open--);
      socket.resume().write('GET /safe-to-stop?pause=600 HTTP/1.1\r\nhost: node\r\n\r\n');
    }
    await expect.poll(() => open).toBeLessThanOrEqual(16);
    for (const path of ['/healthz', '/readyz', '/safe-to-stop']) expect(await answer(0, path)).toEqual([200, 'ok\n']);
    expect((await scrape(0)).size).toBeGreaterThan(0);
    for (const socket of sockets) socket.destroy();
  });

  it('lets one of two nodes stop that ask together, and all when all ask', async () => {
    for (const node of [0, 1, 2]) await expect.poll(() => answer(node, '/safe-to-stop')).toEqual([200, 'ok\n']);
    const two = await Promise.all([0, 1].map(node => answer(node, '/safe-to-stop?wait=3')));
    expect(two.sort()).toEqual([
      [200, 'ok\n'],
      [503, expect.stringMatching(/^node node-[01] stops first\n$/)],
    ]);
    const all = await Promise.all([0, 1, 2].map(node => answer(node, '/safe-to-stop?wait=20')));
    expect(all.map(([status]) => status)).toEqual([200, 200, 200]);
  });

  it('says that a node is needed when another is down, and that it cannot serve without a majority', async () => {
    await cluster.nodes[2]!.stop();
    const needed = [503, expect.stringMatching(/^groups 0, .* would have no majority without this node\n$/)];
    await expect.poll(() => answer(0, '/safe-to-stop')).toEqual(needed);
    expect(await answer(0, '/readyz')).toEqual([200, 'ok\n']);
    // Without a majority it is unknown whether its queues have their messages back.
    await client.close();
    await cluster.nodes[1]!.stop();
    await expect.poll(() => answer(0, '/readyz')).toEqual([503, expect.stringMatching(/^the node /)]);
    expect(await answer(0, '/healthz')).toEqual([200, 'ok\n']);
  });
});

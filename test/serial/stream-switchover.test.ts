import { expect, it, onTestFinished } from 'vitest';
import { listedStandbys } from '../../src/cli/commands/cluster/standby.ts';
import { Code, Key } from '../../src/protocols/stream/spec.ts';
import { data, entry, StreamClient } from '../harness/clients/stream-client.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { streamPortOf, withStreamPort } from '../harness/nodes/stream-ports.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const STREAM = 'orders';

it('closes the clients at a switchover, and the standby continues their publisher and their group', async () => {
  const cluster = await ServerCluster.start({ nodes: 1, nodesMax: 2, configuration: withStreamPort });
  onTestFinished(() => cluster.stop());
  const site = cluster.nodes[0]!;
  const standby = cluster.addNode('standby: true');
  const bodies: string[] = [];
  const connect = async (node: number, sent: readonly string[]): Promise<StreamClient> => {
    const client = await StreamClient.open(streamPortOf(cluster.nodes[node]!));
    await client.create(STREAM);
    const update = async () => {
      const { code, value } = await client.query(Key.queryOffset, STREAM, 'g');
      return code === Code.ok ? value + 1 : 'first';
    };
    const properties = { 'single-active-consumer': 'true', name: 'g' };
    await client.subscribe(
      0,
      STREAM,
      { take: chunk => bodies.push(...chunk.map(({ body }) => body)), update },
      { properties },
    );
    await client.declare(0, STREAM, 'p');
    client.publish(
      0,
      sent.map((body, i) => entry(i + 1, data(body))),
    );
    await eventually('the last message', () => bodies.at(-1) === sent.at(-1));
    return client;
  };
  const before = await connect(0, ['a']);
  before.store(STREAM, 'g', 0);
  await before.query(Key.queryOffset, STREAM, 'g');
  await eventually('the standby', async () => (await cluster.ask(listedStandbys, site.name))[0]?.state === 'ready');

  const words = ['cluster', 'switchover', standby, '--wait', '5s', '--address', `127.0.0.1:${site.grpc}`];
  expect(await runHere(words)).toMatchObject({ code: 0 });
  await before.closed;
  await cluster.serving(standby);
  (await connect(1, ['a', 'b'])).socket.destroy();
  expect([before.fault, bodies]).toEqual([undefined, ['a', 'b']]);
});

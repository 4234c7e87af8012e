import { type ChannelModel, type ConfirmChannel, connect } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { CuttablePort } from '../harness/nodes/cuttable-port.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const NAMES = ['warren-0', 'warren-1', 'warren-2'];

/**
 * The node with the lower name calls the other one, so two ports are enough to cut the link between the first two nodes
 * alone: both go on reaching the third.
 */
describe('with the link between two of three nodes cut', () => {
  const ports = new Map<string, CuttablePort>();
  const clients: ChannelModel[] = [];
  const channels = new Map<string, ConfirmChannel>();
  const closed: string[] = [];
  let cluster: ServerCluster;

  const published = (from: string, queue: string, body: string): Promise<void> =>
    new Promise((resolve, reject) =>
      channels
        .get(from)!
        .sendToQueue(queue, Buffer.from(body), { persistent: true }, error =>
          error === null || error === undefined ? resolve() : reject(error as Error),
        ),
    );

  /** Every client publishes to, and gets from, queues of all nodes: durable ones, and those in the memory of one node. */
  async function everybodyIsServed(round: string): Promise<void> {
    const queues = NAMES.flatMap(name => [`durable-${name}`, `volatile-${name}`]);
    await Promise.all(NAMES.flatMap(from => queues.map(queue => published(from, queue, `${round} ${from}`))));
    for (const queue of queues) {
      const bodies: string[] = [];
      for (const name of NAMES) {
        const got = await channels.get(name)!.get(queue, { noAck: true });
        if (got !== false) bodies.push(got.content.toString());
      }
      expect(bodies.sort(), queue).toEqual(NAMES.map(name => `${round} ${name}`));
    }
    await Promise.all(NAMES.map(name => channels.get(name)!.assertQueue(`${round}-${name}`, { durable: true })));
  }

  const within = (what: string, work: Promise<void>): Promise<void> => {
    let isDone = false;
    const done = work.then(() => {
      isDone = true;
    });
    return Promise.race([done, eventually(what, () => isDone).then(() => {})]);
  };

  beforeAll(async () => {
    for (const name of NAMES.slice(0, 2)) ports.set(name, await CuttablePort.open());
    cluster = await ServerCluster.start({
      peerAddress: (name, port) => ports.get(name)?.leadTo(port) ?? `127.0.0.1:${port}`,
    });
    for (const name of NAMES) {
      const client = await connect(cluster.url(name));
      client.on('error', () => {});
      client.on('close', () => closed.push(name));
      clients.push(client);
      const channel = await client.createConfirmChannel();
      channel.on('error', () => {});
      channels.set(name, channel);
      await channel.assertQueue(`durable-${name}`, { durable: true });
      await channel.assertQueue(`volatile-${name}`, { durable: false });
    }
  });

  afterAll(async () => {
    await Promise.allSettled(clients.map(client => client.close()));
    await cluster?.stop();
    for (const port of ports.values()) await port.close();
  });

  it('every client of every node is served as before, and status names the link', async () => {
    await everybodyIsServed('whole');
    expect((await cluster.status()).brokenLinks).toEqual([]);
    for (const port of ports.values()) port.cut();
    await within('every client to be served again', everybodyIsServed('cut'));
    expect(closed).toEqual([]);
    const cut = { node: 'warren-0', other: 'warren-1', over: 'warren-2' };
    for (const name of NAMES) {
      const seen = async () => {
        const { brokenLinks, nodes } = await cluster.status(name);
        return [name, brokenLinks, nodes.map(({ up }) => up)];
      };
      await expect.poll(seen).toEqual([name, [cut], [true, true, true]]);
    }
    for (const port of ports.values()) port.heal();
    await eventually(
      'the link to be used again',

      async () => (await cluster.status()).brokenLinks.length === 0,
    );
    await within('every client to be served', everybodyIsServed('healed'));
    expect(closed).toEqual([]);
  });
});

import { connect as open, type Socket } from 'node:net';
import { parseArgs } from 'node:util';
import { type Channel, type ConfirmChannel, connect } from 'amqplib';
import { AdminClient } from '../src/cli/lib/admin-client.ts';
import { methodBytes } from '../test/harness/clients/amqp-client.ts';
import { HELLO_BYTES } from '../test/harness/clients/raw-amqp-client.ts';
import { type Criterion, note, progress, runAcceptance } from '../test/harness/load/acceptance.ts';
import { DistantPort } from '../test/harness/nodes/distant-port.ts';
import { ServerCluster } from '../test/harness/nodes/warren-cluster.ts';
import { processorSeconds } from '../test/harness/process/process-resources.ts';
import { eventually, nowMs } from '../test/harness/waiting.ts';

/**
 * Messages of 1 KiB a second that a federated exchange and a federated queue receive from a cluster far away, by `prefetch-count`. Both
 * clusters have one node.
 *
 *   npm run bench -- federation [--round-trip 100 --prefetch 100,1000,5000 --seconds 5]
 */
const { values } = parseArgs({
  options: {
    'round-trip': { type: 'string', default: '100' },
    prefetch: { type: 'string', default: '100,1000,5000' },
    seconds: { type: 'string', default: '5' },
  },
});
const ROUND_TRIP_MS = Number(values['round-trip']);
/** More are not expected: the messages of a measurement are published before it. */
const PER_SECOND_MAX = 15_000;
const BODY = Buffer.alloc(1_024, 'x');
const READY_MS = 300_000;
const UPSTREAM = 'far';

interface Sides {
  readonly there: ServerCluster;
  readonly here: ServerCluster;
  readonly out: ConfirmChannel;
  readonly into: Channel;
}

async function api<T>(cluster: ServerCluster, method: 'GET' | 'PUT', path: string, body?: object): Promise<T> {
  return cluster.ask(client => client.api(method, path, body)) as Promise<T>;
}

/** Publishes while the link is paused, and measures how fast it catches up. */
async function measure(sides: Sides, type: 'exchange' | 'queue', uri: string, prefetch: number): Promise<Criterion> {
  const { there, here, out, into } = sides;
  const name = `${type}-${prefetch}`;
  const [queue, exchange, routingKey] = type === 'queue' ? [name, '', name] : [`all-of-${name}`, name, ''];
  await api(here, 'PUT', `parameters/federation-upstream/%2F/${UPSTREAM}`, {
    value: { uri, 'prefetch-count': prefetch },
  });
  for (const channel of [out, into]) {
    if (type === 'exchange') await channel.assertExchange(name, 'fanout');
    else await channel.assertQueue(name);
  }
  await into.assertQueue(queue);
  if (type === 'exchange') await into.bindQueue(queue, name, '');
  const isRunning = (): Promise<boolean> => runs(here, name);
  await eventually('the link to run', isRunning, { timeoutMs: READY_MS });
  await api(here, 'PUT', `federation-upstreams/vhost/%2F/${UPSTREAM}/pause`);
  await eventually('the link to be paused', async () => !(await isRunning()), { timeoutMs: READY_MS });
  const count = Math.round(Math.min((prefetch * 1_000) / ROUND_TRIP_MS, PER_SECOND_MAX) * Number(values.seconds));
  for (let i = 1; i <= count; i++) {
    out.publish(exchange, routingKey, BODY, { persistent: true });
    if (i % 1_000 === 0) await out.waitForConfirms();
  }
  await out.waitForConfirms();
  const consumer = type === 'queue' ? takeAll(here.nodes[0]!.amqp, queue) : undefined;
  await api(here, 'PUT', `federation-upstreams/vhost/%2F/${UPSTREAM}/resume`);
  const processor = (): number =>
    [there, here].reduce((sum, cluster) => sum + processorSeconds(cluster.nodes[0]!.pid), 0);
  // One connection for all questions: a new one for each would need a part of the processors.
  const client = await AdminClient.connect(new Map([['address', `127.0.0.1:${here.nodes[0]!.grpc}`]]));
  const came = async (): Promise<number> => {
    const links = await client.api('GET', 'federation-links');
    return links.find(link => nameOf(link) === name)?.messages_received ?? 0;
  };
  const first = await eventually('the first messages', came, { timeoutMs: READY_MS, pauseMs: 20 });
  const [startMs, start] = [nowMs(), processor()];
  await eventually('all messages', async () => (await came()) >= count, { timeoutMs: READY_MS, pauseMs: 50 });
  const perSecond = (count - first) / ((nowMs() - startMs) / 1_000);
  const microseconds = ((processor() - start) * 1e6) / (count - first);
  client.close();
  consumer?.destroy();
  progress(`${type}, prefetch ${prefetch}: ${Math.round(perSecond)} per second`);
  return note(`${type}, prefetch ${prefetch}`, `${Math.round(perSecond)}/s, ${Math.round(microseconds)} us each`);
}

interface Link {
  readonly exchange?: string;
  readonly queue?: string;
  readonly status: string;
  readonly messages_received?: number;
}

const nameOf = ({ exchange, queue }: Link): string | undefined => exchange ?? queue;

async function runs(here: ServerCluster, name: string): Promise<boolean> {
  const links = await api<readonly Link[]>(here, 'GET', 'federation-links');
  return links.some(link => nameOf(link) === name && link.status === 'running');
}

/** A consumer that does not look at its messages: this process is also the line. */
function takeAll(port: number, queue: string): Socket {
  const how = { noLocal: false, noAck: true, exclusive: false, noWait: false, arguments: new Map() };
  const socket = open({ port, host: '127.0.0.1' });
  socket.on('error', () => {});
  socket.write(HELLO_BYTES);
  socket.write(methodBytes(1, { name: 'basic.consume', queue, consumerTag: 'all', ...how }));
  return socket.resume();
}

await runAcceptance(`Messages of 1 KiB over a line with a round trip of ${ROUND_TRIP_MS} ms`, async () => {
  const there = await ServerCluster.start({ nodes: 1, readyTimeoutMs: READY_MS });
  const here = await ServerCluster.start({ nodes: 1, readyTimeoutMs: READY_MS });
  const line = await DistantPort.open(there.nodes[0]!.amqp, ROUND_TRIP_MS / 2);
  try {
    const uri = `amqp://guest:guest@${line.address}`;
    await api(here, 'PUT', 'policies/%2F/all', {
      pattern: '^(exchange|queue)-',
      'apply-to': 'all',
      definition: { 'federation-upstream': UPSTREAM },
    });
    const out = await (await connect(there.url('warren-0'))).createConfirmChannel();
    const into = await (await connect(here.url('warren-0'))).createChannel();
    const criteria: Criterion[] = [];
    for (const type of ['exchange', 'queue'] as const) {
      for (const prefetch of values.prefetch.split(',').map(Number)) {
        criteria.push(await measure({ there, here, out, into }, type, uri, prefetch));
      }
    }
    return criteria;
  } finally {
    line.close();
    await here.stop();
    await there.stop();
  }
});

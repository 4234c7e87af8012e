import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { connect } from 'amqplib';
import { type ClientPorts, PORT_NAMES } from '../../src/node/config/client-ports.ts';
import { BytePublisher, firstMessage, WAYS } from '../harness/clients/byte-publisher.ts';
import { below, type Criterion, fact, none, note, progress, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { Certificates } from '../harness/nodes/certificates.ts';
import { freePort } from '../harness/nodes/free-port.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, nowMs } from '../harness/waiting.ts';

/**
 * A node with 512 MiB gets messages of 1 to 60 MiB from 50 publishers at once, in all protocols, also over WebSocket and TLS. Every third
 * publisher is slow. Two more clients begin a message and stall. Messages above the node's limit must be refused with it, the
 * others confirmed, and small messages of another client must go on.
 *
 *   npm run long -- large-messages [--publishers 50]
 */
const { values } = parseArgs({ options: { publishers: { type: 'string', default: '50' } } });
const PUBLISHERS = Number(values.publishers);
const MIB = 1024 * 1024;
const MEMORY_MIB = 512;
const LARGEST_MIB = 60;
const LIMIT_MIB = 32;
/** The limits of MQTT and gRPC include room for the properties. */
const LIMIT_TEXT = /33554432|33816576|33685504/;
/** A slow publisher pauses after each MiB. */
const SLOW_PAUSE_MS = 100;
const SMALL_WAIT_MAX_MS = 5_000;

const sizeMibOf = (publisher: number): number => LARGEST_MIB - ((publisher * 37) % LARGEST_MIB);

await runAcceptance(`${PUBLISHERS} publishers of large messages, ${MEMORY_MIB} MiB of memory`, async () => {
  const certificates = new Certificates();
  const names = PORT_NAMES.filter(name => name !== 'amqp' && name !== 'grpc');
  const free = await Promise.all(names.map(freePort));
  const environment = names.map(
    (name, i) => `WARREN_LISTEN_${name.replace(/[A-Z]/g, '_$&').toUpperCase()}_PORT=${free[i]}`,
  );
  const cluster = await ServerCluster.start({
    nodes: 1,
    wrap: () => ['env', ...environment],
    configuration: `memoryBytesMax: ${MEMORY_MIB}MiB\ntls: ${JSON.stringify(certificates.tls)}`,
  });
  const { amqp, grpc } = cluster.nodes[0]!;
  try {
    const ports = { ...Object.fromEntries(names.map((name, i) => [name, free[i]])), amqp, grpc };
    return await publishAll(cluster, ports, certificates.authority);
  } finally {
    await cluster.stop();
    certificates.remove();
  }
});

async function publishAll(cluster: ServerCluster, ports: ClientPorts, authority: string): Promise<Criterion[]> {
  const node = cluster.nodes[0]!;
  // Encoding keeps this process busy, so it comes before the first connection.
  const body = Buffer.alloc(LARGEST_MIB * MIB, 'x');
  const messages = Array.from({ length: PUBLISHERS }, (_, i) =>
    firstMessage(WAYS[i % WAYS.length]!, 'large', body.subarray(0, sizeMibOf(i) * MIB)),
  );
  const connection = await connect(cluster.url(node.name), { noDelay: true });
  const channel = await connection.createConfirmChannel();
  for (const queue of ['large', 'small']) await channel.assertQueue(queue);
  await channel.bindQueue('large', 'amq.topic', 'large');
  let isOver = false;
  let longestMs = 0;
  const small = (async () => {
    while (!isOver) {
      const startMs = nowMs();
      channel.sendToQueue('small', Buffer.from('small'));
      await channel.waitForConfirms();
      longestMs = Math.max(longestMs, nowMs() - startMs);
      await delay(20);
    }
  })();
  const clients: BytePublisher[] = [];
  for (let i = 0; i < PUBLISHERS; i++) {
    clients.push(await BytePublisher.open(WAYS[i % WAYS.length]!, 'large', ports, authority));
  }
  const stalled = await Promise.all([0, 4].map(i => BytePublisher.open(WAYS[i]!, 'large', ports, authority)));
  for (const client of stalled) await client.write(client.message(body.subarray(0, LIMIT_MIB * MIB)).subarray(0, MIB));
  const startMs = nowMs();
  const publish = async (client: BytePublisher, i: number): Promise<string> => {
    const way = WAYS[i % WAYS.length]!;
    const bytes = messages[i]!;
    for (let at = 0; at < bytes.length; at += MIB) {
      await client.write(bytes.subarray(at, at + MIB));
      if (i % 3 === 0) await delay(SLOW_PAUSE_MS);
    }
    const outcome = await client.outcome();
    progress(`${way.name}, ${sizeMibOf(i)} MiB: ${outcome}`);
    client.drop();
    return outcome;
  };
  const outcomes = await Promise.all(clients.map(publish));
  const seconds = Math.round((nowMs() - startMs) / 1_000);
  isOver = true;
  await small;
  for (const client of stalled) client.drop();
  const confirmed = outcomes.filter(outcome => outcome === 'confirmed').length;
  const wrong = (fits: boolean, expected: RegExp): number =>
    outcomes.filter((outcome, i) => sizeMibOf(i) <= LIMIT_MIB === fits && !expected.test(outcome)).length;
  const { messageCount } = await channel.checkQueue('large');
  await connection.close();
  const peakKib = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${node.pid}/status`, 'utf8'))![1]);
  return [
    none('messages within the limit that are not confirmed', wrong(true, /^confirmed$/)),
    none('larger ones that are not refused with the limit', wrong(false, LIMIT_TEXT)),
    fact('all confirmed ones are in the queue', messageCount === confirmed, `${messageCount}`),
    below('peak of the resident memory', Math.round(peakKib / 1024), MEMORY_MIB, ' MiB'),
    speed(below('longest wait for the confirm of a small message', Math.round(longestMs), SMALL_WAIT_MAX_MS, ' ms')),
    note('seconds', seconds),
  ];
}

import { connect, type Socket } from 'node:net';
import { loadavg } from 'node:os';
import { parseArgs } from 'node:util';
import { generate, type Packet } from 'mqtt-packet';
import { RabbitMq } from '../clients/rabbitmq.ts';
import { atLeast, below, type Criterion, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { HeldMemory } from '../harness/process/held-memory.ts';
import { processorSeconds } from '../harness/process/process-resources.ts';
import { delay, nowMs } from '../harness/waiting.ts';

/**
 * What MQTT clients cost: the memory that a node holds for each idle connection, by what it has, and the rate of QoS 1.
 * With `--compare 3` only the rate, in three turns with the MQTT plugin of RabbitMQ (Debian's, one node).
 *
 *   npm run long -- mqtt [--connections 2000] [--messages 300000] [--compare TURNS]
 */
const { values } = parseArgs({
  options: {
    connections: { type: 'string', default: '2000' },
    messages: { type: 'string', default: '300000' },
    compare: { type: 'string', default: '0' },
  },
});
const TURNS = Number(values.compare);
/** The minimum rate as a multiple of that of RabbitMQ's plugin. */
const RATIO_MIN = 5;
const CONNECTIONS = Number(values.connections);
const MESSAGES = Number(values.messages);
const HELD_MAX_KIB = 20;
/** With fewer clients, the memory that a node needs only once counts too much for each. */
const JUDGED_CONNECTIONS_MIN = 2_000;
const OPENED_AT_ONCE = 100;
const SETTLE_MS = 2_000;
const WINDOW = 1_000;
const PAYLOAD = Buffer.alloc(100, 'x');

const bytesOf = (packet: object): Buffer => generate(packet as Packet);

const memory = new HeldMemory();
await runAcceptance(`${CONNECTIONS} MQTT clients, and ${MESSAGES} messages of QoS 1`, async () => {
  const cluster = await DevCluster.start({ environment: memory.environment });
  try {
    if (TURNS > 0) return await compare(cluster);
    return [...(await idle(cluster)), ...(await publishing(cluster))];
  } finally {
    await cluster.stop();
    memory.close();
  }
});

async function idle(cluster: DevCluster): Promise<Criterion[]> {
  const criteria: Criterion[] = [];
  // Memory after the first clients belongs to the program, not to them.
  await (await openAll(cluster, 'first', true, true))();
  for (const [name, clean, hasSubscription] of [
    ['that only publishes', true, false],
    ['with a subscription', true, true],
    ['with a session that stays', false, true],
  ] as const) {
    const { pid } = cluster.node('warren-0');
    const before = await memory.of(pid);
    const close = await openAll(cluster, name, clean, hasSubscription);
    const held = ((await memory.of(pid)) - before) * 1024;
    const each = below(`memory of an idle client ${name}`, held / CONNECTIONS, HELD_MAX_KIB, ' KiB');
    criteria.push(CONNECTIONS < JUDGED_CONNECTIONS_MIN ? note(each.name, each.measured) : each);
    await close();
  }
  return criteria;
}

async function openAll(cluster: DevCluster, name: string, clean: boolean, hasSubscription: boolean) {
  const clients: Socket[] = [];
  while (clients.length < CONNECTIONS) {
    const ids = Array.from({ length: OPENED_AT_ONCE }, (_, i) => `${name}-${clients.length + i}`);
    const { mqtt } = cluster.node('warren-0');
    clients.push(...(await Promise.all(ids.map(id => open(mqtt, id, clean, hasSubscription)))));
  }
  await delay(SETTLE_MS);
  return async () => {
    for (const client of clients) client.destroy();
    await delay(SETTLE_MS);
  };
}

/** Resolves with the last answer. */
function open(port: number, clientId: string, clean: boolean, hasSubscription: boolean): Promise<Socket> {
  const socket = connect({ port, host: '127.0.0.1' });
  const subscriptions = [{ topic: `idle/${clientId}`, qos: 1 }];
  socket.write(bytesOf({ cmd: 'connect', protocolId: 'MQTT', protocolVersion: 4, clean, clientId, keepalive: 600 }));
  if (hasSubscription) socket.write(bytesOf({ cmd: 'subscribe', messageId: 1, subscriptions }));
  return new Promise((resolve, reject) => {
    let missing = hasSubscription ? 9 : 4;
    socket.on('error', reject);
    socket.on('data', (chunk: Buffer) => {
      missing -= chunk.length;
      if (missing <= 0) resolve(socket);
    });
  });
}

async function publishing(cluster: DevCluster): Promise<Criterion[]> {
  const pids = ['warren-0', 'warren-1'].map(name => cluster.node(name).pid);
  const before = pids.map(processorSeconds);
  const { published, received } = await measure(cluster.node('warren-0').mqtt, cluster.node('warren-1').mqtt);
  const [atPublisher, atSubscriber] = pids.map((pid, i) => ((processorSeconds(pid) - before[i]!) * 1e6) / MESSAGES);
  return [
    note('QoS 1, 100 B: published per second', published),
    note("processor time per message of the publisher's node, µs", atPublisher!),
    note("and of the subscriber's", atSubscriber!),
    note('received per second by a session that stays', received),
  ];
}

/** Messages per second. */
interface Rates {
  readonly published: number;
  readonly received: number;
}

/** One publisher and one subscriber with a session that stays, both with QoS 1. */
async function measure(publisherPort: number, subscriberPort: number): Promise<Rates> {
  const publisher = await open(publisherPort, 'rate', true, false);
  const subscriber = await open(subscriberPort, 'rates', false, true);
  const startMs = nowMs();
  const received = receive(subscriber);
  await publish(publisher);
  const publishedMs = nowMs() - startMs;
  await received;
  const receivedMs = nowMs() - startMs;
  for (const client of [publisher, subscriber]) client.destroy();
  return { published: (MESSAGES / publishedMs) * 1_000, received: (MESSAGES / receivedMs) * 1_000 };
}

/** Each in its turn, while the other one has nothing to do. */
async function compare(cluster: DevCluster): Promise<Criterion[]> {
  const rabbitMq = await RabbitMq.start(['rabbitmq_mqtt']);
  const warren: Rates[] = [];
  const other: Rates[] = [];
  try {
    for (let turn = 0; turn < TURNS; turn++) {
      warren.push(await measure(cluster.node('warren-0').mqtt, cluster.node('warren-1').mqtt));
      other.push(await measure(rabbitMq.mqtt, rabbitMq.mqtt));
      progress(`turn ${turn + 1}: ${JSON.stringify([warren.at(-1), other.at(-1)])}`);
    }
  } finally {
    rabbitMq.stop();
  }
  const list = (rates: readonly Rates[]): string =>
    rates.map(({ published, received }) => `${Math.round(published)}/${Math.round(received)}`).join(', ');
  const median = (rates: readonly Rates[]): number =>
    rates.map(({ published }) => published).sort((a, b) => a - b)[Math.floor(TURNS / 2)]!;
  return [
    note('Warren, three nodes: published/received per second', list(warren)),
    note('RabbitMQ, one node', list(other)),
    note('load of the machine', loadavg()[0]!),
    atLeast('published, times the rate of RabbitMQ', median(warren) / median(other), RATIO_MIN),
  ];
}

function publish(socket: Socket): Promise<void> {
  const packet = bytesOf({ cmd: 'publish', topic: 'idle/rates', payload: PAYLOAD, qos: 1, messageId: 1 });
  const idAt = packet.length - PAYLOAD.length - 2;
  let sent = 0;
  let answeredBytes = 0;
  return new Promise(resolve => {
    const fill = (): void => {
      const count = Math.min(WINDOW - (sent - Math.floor(answeredBytes / 4)), MESSAGES - sent);
      if (count <= 0) return;
      const batch = Buffer.alloc(packet.length * count);
      for (let i = 0; i < count; i++) {
        packet.copy(batch, i * packet.length);
        batch.writeUInt16BE((sent++ % 65_535) + 1, i * packet.length + idAt);
      }
      socket.write(batch);
    };
    socket.removeAllListeners('data');
    socket.on('data', (chunk: Buffer) => {
      answeredBytes += chunk.length;
      if (answeredBytes === MESSAGES * 4) resolve();
      else fill();
    });
    fill();
  });
}

/** Acknowledges all packets of a chunk at once. They are of one size. */
function receive(socket: Socket): Promise<void> {
  const size = bytesOf({ cmd: 'publish', topic: 'idle/rates', payload: PAYLOAD, qos: 1, messageId: 1 }).length;
  const idAt = size - PAYLOAD.length - 2;
  let rest = Buffer.alloc(0);
  let received = 0;
  return new Promise(resolve => {
    socket.removeAllListeners('data');
    socket.on('data', (chunk: Buffer) => {
      rest = Buffer.concat([rest, chunk]);
      const count = Math.floor(rest.length / size);
      const answers = Buffer.alloc(4 * count);
      for (let i = 0; i < count; i++) {
        answers.writeUInt16BE(0x4002, i * 4);
        rest.copy(answers, i * 4 + 2, i * size + idAt, i * size + idAt + 2);
      }
      rest = rest.subarray(count * size);
      socket.write(answers);
      received += count;
      if (received >= MESSAGES) resolve();
    });
  });
}

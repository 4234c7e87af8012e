import { type Channel, type ChannelModel, connect, type Message } from 'amqplib';
import { HttpTestClient } from '../../test/harness/clients/http-client.ts';
import type { WarrenCluster } from '../../test/harness/nodes/warren-cluster.ts';

/** The queues, publishers and workers of an online shop, for the pictures of the web UI. */

interface Work {
  readonly queue: string;
  readonly exchange: string;
  readonly key: string;
  /** The mean number of messages per second that are published with the key. 0: the entry of another queue publishes them. */
  readonly perSecond: number;
  readonly workers: number;
  readonly prefetch: number;
  /** The mean time that a worker needs for a message. */
  readonly tookMs: number;
  readonly arguments?: Readonly<Record<string, unknown>>;
  /** Returns the reason if the job with this number fails. */
  readonly failure?: (job: number) => string | undefined;
}

const retried = (queue: string) => ({
  'x-delivery-limit': 2,
  'x-delayed-retry-min': 2_000,
  'x-dead-letter-exchange': '',
  'x-dead-letter-routing-key': `${queue}.dlq`,
});

const WORK: readonly Work[] = [
  {
    queue: 'orders.fulfil',
    exchange: 'shop.events',
    key: 'order.paid',
    perSecond: 40,
    workers: 3,
    prefetch: 20,
    tookMs: 300,
  },
  {
    queue: 'invoices.render',
    exchange: 'shop.events',
    key: 'order.paid',
    perSecond: 0,
    workers: 2,
    prefetch: 20,
    tookMs: 700,
  },
  {
    queue: 'search.index',
    exchange: 'shop.events',
    key: 'product.changed',
    perSecond: 90,
    workers: 2,
    prefetch: 50,
    tookMs: 200,
  },
  {
    queue: 'payments.charge',
    exchange: 'shop.events',
    key: 'order.created',
    perSecond: 45,
    workers: 4,
    prefetch: 20,
    tookMs: 600,
    arguments: retried('payments.charge'),
    failure: job => (job % 200 === 7 ? 'payment provider timed out' : undefined),
  },
  {
    queue: 'emails.send',
    exchange: 'jobs',
    key: 'email',
    perSecond: 25,
    workers: 2,
    prefetch: 10,
    tookMs: 250,
    arguments: retried('emails.send'),
    failure: job => (job % 700 === 11 ? 'mailbox does not exist' : undefined),
  },
  { queue: 'images.resize', exchange: 'jobs', key: 'image', perSecond: 12, workers: 3, prefetch: 4, tookMs: 900 },
  { queue: 'reports.export', exchange: 'jobs', key: 'report', perSecond: 0.3, workers: 0, prefetch: 1, tookMs: 0 },
];

const TICK_MS = 100;
/** The traffic rises and falls with this period. */
const WAVE_MS = 100_000;

async function declare(cluster: WarrenCluster): Promise<void> {
  const queue = (name: string, given: object = {}) => ({
    name,
    durable: true,
    arguments: { 'x-queue-type': 'quorum', ...given },
  });
  const binding = (source: string, destination: string, key: string) => ({
    source,
    destination,
    destination_type: 'queue',
    routing_key: key,
    arguments: {},
  });
  const failing = WORK.filter(({ failure }) => failure !== undefined).map(work => work.queue);
  const { status, text } = await new HttpTestClient(cluster.nodes[0]!.management).ask('POST', '/api/definitions/%2F', {
    exchanges: Object.entries({ 'shop.events': 'topic', jobs: 'direct' }).map(([name, type]) => ({
      name,
      type,
      durable: true,
    })),
    queues: [...WORK.map(work => queue(work.queue, work.arguments)), ...failing.map(name => queue(`${name}.dlq`))],
    bindings: WORK.map(work => binding(work.exchange, work.queue, work.key)),
  });
  if (status >= 300) throw new Error(`the definitions were refused: ${text}`);
}

function finish(channel: Channel, message: Message, { failure }: Work): void {
  const reason = failure?.(JSON.parse(String(message.content)).job);
  if (reason === undefined) channel.ack(message);
  else {
    channel.publish('', `amq.reason.${message.fields.deliveryTag}`, Buffer.from(reason));
    channel.reject(message, true);
  }
}

/** Starts the traffic. Returns a function that ends it. */
export async function startShop(cluster: WarrenCluster): Promise<() => Promise<void>> {
  await declare(cluster);
  const connections: ChannelModel[] = [];
  const open = async (name: string): Promise<Channel> => {
    const node = cluster.nodes[connections.length % cluster.nodes.length]!;
    const connection = await connect(cluster.url(node.name), { clientProperties: { connection_name: name } });
    connections.push(connection);
    return connection.createConfirmChannel();
  };
  let isOver = false;
  for (const work of WORK) {
    for (let worker = 1; worker <= work.workers; worker++) {
      const channel = await open(`${work.queue.split('.')[0]}-worker-${worker}`);
      await channel.prefetch(work.prefetch);
      await channel.consume(work.queue, message => {
        setTimeout(() => isOver || finish(channel, message!, work), work.tookMs * (0.5 + Math.random()));
      });
    }
  }
  const shop = await open('storefront');
  const sent = WORK.map(() => 0);
  const beganMs = performance.now();
  const timer = setInterval(() => {
    const ms = performance.now() - beganMs;
    // The integral of a rate that swings by 30 % around its mean.
    const seconds = (ms + ((0.3 * WAVE_MS) / (2 * Math.PI)) * (1 - Math.cos((2 * Math.PI * ms) / WAVE_MS))) / 1_000;
    for (const [i, { exchange, key, perSecond }] of WORK.entries()) {
      while (sent[i]! < perSecond * seconds) {
        const job = sent[i]!++;
        const properties = { persistent: true, contentType: 'application/json', messageId: `${key}-${job}` };
        shop.publish(exchange, key, Buffer.from(JSON.stringify({ job, customer: 4_000 + (job % 900) })), properties);
      }
    }
  }, TICK_MS);
  return async () => {
    isOver = true;
    clearInterval(timer);
    await Promise.all(connections.map(connection => connection.close()));
  };
}

import { connect as connectAmqp } from 'amqplib';
import { connect } from '../../../src/client/client.ts';
import type { QueueOptions } from '../../../src/client/queues/queue-declaration.ts';
import type { DevCluster } from '../nodes/warren-cluster.ts';
import { delay, nowMs } from '../waiting.ts';

const PREFETCH = 50;
const WARM_UP_MS = 2_000;

interface PacedQueueOptions {
  readonly name: string;
  readonly options: QueueOptions;
  readonly consumers: number;
  readonly groups: number;
  /** More than come in the time. */
  readonly messages: number;
  readonly seconds: number;
}

interface Pace {
  /** Deliveries within the time. */
  readonly delivered: number;
  /** The deliveries of the group with the most. */
  readonly mostOfGroup: number;
  readonly leastOfGroup: number;
}

/** Consumers take what they get from a queue that has more than enough. */
export async function paceOf(cluster: DevCluster, paced: PacedQueueOptions): Promise<Pace> {
  const { name, options, consumers, groups, messages, seconds } = paced;
  const warren = await connect(cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`));
  const queue = await warren.queue(name, options);
  const all = Array.from({ length: messages }, (_, i) =>
    queue.publish(String(i % groups), { group: String(i % groups) }),
  );
  await Promise.all(all);

  const deliveredOf = new Uint32Array(groups);
  let [delivered, beganMs] = [0, Number.POSITIVE_INFINITY];
  const clients = await Promise.all(cluster.nodes.map(node => connectAmqp(cluster.url(node.name), { noDelay: true })));
  for (let i = 0; i < consumers; i++) {
    const channel = await clients[i % clients.length]!.createChannel();
    await channel.prefetch(PREFETCH);
    await channel.consume(name, message => {
      if (message === null) return;
      channel.ack(message);
      const sinceMs = nowMs() - beganMs;
      if (!(sinceMs >= 0 && sinceMs < seconds * 1_000)) return;
      delivered++;
      deliveredOf[Number(message.content)]!++;
    });
  }
  // From now on all goes at its rate.
  await delay(WARM_UP_MS);
  beganMs = nowMs();
  await delay(seconds * 1_000 + WARM_UP_MS);
  const pace = { delivered, mostOfGroup: Math.max(...deliveredOf), leastOfGroup: Math.min(...deliveredOf) };
  await Promise.all(clients.map(client => client.close()));
  await queue.delete();
  await warren.close();
  return pace;
}

import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ChannelModel, type ConfirmChannel, connect } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { signal } from '../harness/nodes/owned-processes.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/** The total work of a cluster's nodes. Unlike times, it hardly depends on the machine: a slow one does more in each turn. */
interface Work {
  /** Turns of event loops with work for Warren, without those of an idle cluster, and without those in which V8 only marks. */
  readonly turns: number;
  /** Requests to the threads that write the journals. */
  readonly handovers: number;
  /** Collections of the whole heap, which memory outside of the heap for bodies causes. */
  readonly collections: number;
}

const KINDS = ['turns', 'handovers', 'collections'] as const;
/** The turns of an idle node for each tick of its clock: heartbeats and their answers. */
const TURNS_PER_TICK = 2.5;

let directory: string;
let cluster: DevCluster;
let connection: ChannelModel;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'warren-work-'));
  const counter = join(import.meta.dirname, '../harness/process/work-counter.cjs');
  cluster = await DevCluster.start({
    environment: { NODE_OPTIONS: `--require ${counter}`, WORK_COUNTS: directory },
  });
  // Without it a client's own system holds a publish behind an acknowledgement for some 40 ms.
  connection = await connect(cluster.url('warren-0'), { noDelay: true });
});

afterAll(async () => {
  await connection?.close();
  await cluster?.stop();
  rmSync(directory, { recursive: true });
});

async function workSoFar(): Promise<Work> {
  const sum = { turns: 0, handovers: 0, collections: 0 };
  for (const { pid } of cluster.nodes) {
    const file = join(directory, `${pid}.json`);
    signal(pid, 'SIGUSR2');
    const counts = await eventually('a node to write its counts', () => {
      return existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Work & { ticks: number }) : undefined;
    });
    rmSync(file);
    for (const kind of KINDS) sum[kind] += counts[kind];
    sum.turns -= counts.ticks * TURNS_PER_TICK;
  }
  return sum;
}

/** Publishes `count` messages, at most `window` of them unconfirmed, to a queue with a consumer; returns the work for each. */
async function workFor(count: number, bytes: number, window: number): Promise<Work> {
  const channel: ConfirmChannel = await connection.createConfirmChannel();
  const { queue } = await channel.assertQueue(`work-${bytes}-${window}`, { durable: true });
  let consumed = 0;
  const consumer = await connection.createChannel();
  await consumer.prefetch(500);
  await consumer.consume(queue, message => {
    consumer.ack(message!);
    consumed++;
  });
  const body = Buffer.alloc(bytes, 1);
  const publish = async (messages: number): Promise<void> => {
    const share = async (): Promise<void> => {
      for (let i = 0; i < messages / window; i++) {
        await new Promise<void>((resolve, reject) => {
          channel.sendToQueue(queue, body, { persistent: true }, error => (error ? reject(error) : resolve()));
        });
      }
    };
    await Promise.all(Array.from({ length: window }, share));
  };
  await publish(window);
  const before = await workSoFar();
  await publish(count);
  await eventually('all to be consumed', () => consumed === count + window);
  const after = await workSoFar();
  await consumer.close();
  await channel.deleteQueue(queue);
  const perMessage = (kind: keyof Work): number => (after[kind] - before[kind]) / count;
  return { turns: perMessage('turns'), handovers: perMessage('handovers'), collections: perMessage('collections') };
}

it.each([
  {
    what: 'one confirmed publish at a time',
    count: 300,
    bytes: 100,
    window: 1,
    // Two more than usual if another node leads the queue than the one that the client is connected to.
    most: { turns: 16, handovers: 4, collections: 0.01 },
  },
  {
    what: 'small messages in a stream',
    count: 10_000,
    bytes: 100,
    window: 500,
    most: { turns: 0.25, handovers: 0.05, collections: 0.002 },
  },
  {
    what: 'messages of 16 KiB in a stream',
    count: 1_000,
    bytes: 16_384,
    window: 100,
    most: { turns: 1.2, handovers: 0.25, collections: 0.008 },
  },
])('does little for $what', async ({ count, bytes, window, most }) => {
  const work = await workFor(count, bytes, window);
  for (const kind of KINDS) expect(work[kind], `${kind} per message`).toBeLessThan(most[kind]);
});

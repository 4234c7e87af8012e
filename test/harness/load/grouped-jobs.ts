import { connect } from '../../../src/client/client.ts';
import type { DevCluster } from '../nodes/warren-cluster.ts';
import { eventually } from '../waiting.ts';
import { GroupLedger } from './group-ledger.ts';
import { GroupWorker } from './group-worker.ts';

const QUEUE = 'bookings';
/** Publishes in a row. */
const PART = 5_000;
const KILL_EVERY_MS = 1_000;
const TIMEOUT_MS = 60_000;

interface GroupedJobsOptions {
  readonly messages: number;
  readonly groups: number;
  readonly workers: number;
  readonly prefetch: number;
  /** How often the queue's leader is killed. */
  readonly kills: number;
  readonly progress?: (text: string) => void;
}

/** The number of times that each forbidden event happened. */
interface GroupFaults {
  /** Jobs that no worker received. */
  lost: number;
  /** Jobs that came before one in front of them was done. */
  early: number;
  /** Jobs that came while a worker had another one of their group. */
  together: number;
  /** Jobs that came again though they were done, and no acknowledgement can have been lost. */
  repeated: number;
  /** Messages that were left in the queue. */
  left: number;
}

/** In no order. */
const groupOf = (job: number, groups: number): number => (Math.imul(job, 0x9e3779b1) >>> 0) % groups;

/** Jobs of many groups in one queue, while one of the workers is killed every second, and now and then the queue's leader. */
export async function runGroupedJobs(
  cluster: DevCluster,
  { messages, groups, workers: count, prefetch, kills, progress = () => {} }: GroupedJobsOptions,
): Promise<GroupFaults> {
  const warren = await connect(
    cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`),
    { timeoutMs: TIMEOUT_MS },
  );
  const queue = await warren.queue(QUEUE, { groupHeader: 'x-group' });
  const ledger = new GroupLedger(groups);
  const urls = cluster.nodes.map(({ name }) => cluster.url(name));
  const workers = Array.from({ length: count }, (_, i) => new GroupWorker({ queue: QUEUE, urls, prefetch, ledger }, i));
  let victim = 0;
  const killing = setInterval(() => workers[victim++ % count]!.kill(), KILL_EVERY_MS);

  const share = Math.ceil(messages / (kills + 1));
  const publish = async (from: number): Promise<void> => {
    const end = Math.min(from + share, messages);
    for (let first = from; first < end; first += PART) {
      const part = Array.from({ length: Math.min(PART, end - first) }, (_, i) =>
        ledger.next(groupOf(first + i, groups)),
      );
      await Promise.all(part.map(({ group, body }) => queue.publish(body, { group })));
    }
  };
  let published = publish(0);
  for (let kill = 1; kill <= kills; kill++) {
    await cluster.allServing();
    const leader = await cluster.leaderOf(QUEUE);
    // There is work left, and more comes while the leader is away.
    await eventually(`part ${kill} of the jobs`, () => ledger.done >= (kill - 0.5) * share, {
      timeoutMs: 60 * TIMEOUT_MS,
      pauseMs: 5,
    });
    cluster.kill(leader);
    progress(`killed ${leader} when ${ledger.done} jobs were done`);
    published = published.then(() => publish(kill * share));
    await cluster.revive(leader);
  }
  await published;
  progress('all is published');
  for (let before = -1; before < ledger.done && ledger.done < messages;) {
    before = ledger.done;
    await eventually('another job to be done', () => ledger.done > before).catch(() => {});
  }
  clearInterval(killing);
  const left = async (): Promise<number> => {
    const row = (await cluster.status()).queues?.find(({ name }) => name === QUEUE);
    return (row?.ready ?? 1) + (row?.unacked ?? 1);
  };
  await eventually('an empty queue', async () => (await left()) === 0).catch(() => {});
  const faults = { lost: messages - ledger.done, ...ledger.faults, left: await left() };
  await Promise.all(workers.map(worker => worker.stop()));
  await warren.close();
  return faults;
}

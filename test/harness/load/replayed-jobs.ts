import { connect, type Message, type Warren } from '../../../src/client/client.ts';
import { HttpTestClient } from '../clients/http-client.ts';
import type { DevCluster } from '../nodes/warren-cluster.ts';
import { eventually } from '../waiting.ts';
import type { TaskRow } from './redriven-jobs.ts';

const QUEUE = 'jobs';
const AGAIN = 'jobs.again';
const EXCHANGE = 'tasks';
const KEY = 'resize';
/** Publishes in a row. */
const PART = 5_000;
const TIMEOUT_MS = 60_000;
/** The leader is killed when this share of a half is done. */
const KILLED_AT = 0.4;

interface ReplayedJobsOptions {
  readonly count: number;
  readonly progress?: (text: string) => void;
}

/** The number of times that each forbidden event happened. */
interface ReplayFaults {
  /** Jobs that did not come again. */
  lost: number;
  /** Jobs that came again more than once. */
  doubled: number;
  /** Jobs that have another place among the others than at first. */
  misplaced: number;
  /** Jobs that came again as something else than what was published. */
  changed: number;
}

/** All jobs are done and gone, and later all of them come again. Both times the leader of their queue dies. */
export async function runReplayedJobs(
  cluster: DevCluster,
  { count, progress = () => {} }: ReplayedJobsOptions,
): Promise<ReplayFaults> {
  const http = (name: string): HttpTestClient => new HttpTestClient(cluster.node(name).management);
  const leaderOf = async (queue: string): Promise<string> => {
    const { node } = await http(cluster.nodes[0]!.name).get<{ readonly node: string }>(`/api/queues/%2F/${queue}`);
    return node.slice('rabbit@'.length);
  };
  const warren = await connect(
    cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`),
    { timeoutMs: TIMEOUT_MS },
  );
  await doAll(warren, count, async done => {
    const victim = await leaderOf(QUEUE);
    cluster.kill(victim);
    progress(`killed ${victim}, which led the queue, when ${done} were done`);
  });
  progress('all are done');
  await cluster.allServing();

  const again = await warren.queue(AGAIN);
  const victim = await leaderOf(AGAIN);
  const witness = cluster.nodes.find(({ name }) => name !== victim)!.name;
  const begun = await http(victim).ask('POST', `/api/warren/queues/%2F/${QUEUE}/replay`, { to: AGAIN });
  if (begun.status !== 201) throw new Error(`${begun.status} ${begun.text}`);
  const task = (): Promise<TaskRow> => http(witness).get(`/api/warren/jobs/${(begun.json as TaskRow).id}`);
  const part = await eventually(
    'a part to come again',
    async () => {
      const now = await task();
      return (now.done ?? 0) >= count * KILLED_AT && now;
    },
    { timeoutMs: 10 * TIMEOUT_MS },
  );
  if (part.node !== victim || part.ended_at !== undefined) throw new Error(`no node to kill: ${JSON.stringify(part)}`);
  cluster.kill(victim);
  progress(`killed ${victim}, which led the other queue and did the work, when ${part.done} had come again`);
  const end = await eventually(
    'the task to end',
    async () => {
      const now = await task();
      return now.ended_at !== undefined && now;
    },
    { timeoutMs: 10 * TIMEOUT_MS },
  );
  progress(`${end.state}: ${end.done} after ${(end.ended_at! - end.started_at) / 1_000} s`);
  if (end.state !== 'done' || end.done !== count) throw new Error(`it has not done its work: ${JSON.stringify(end)}`);

  const faults = { lost: count, doubled: 0, changed: 0, misplaced: 0 };
  const first = await historyOf(warren, count);
  const came = new Uint8Array(count);
  let at = 0;
  // All messages come before this mark.
  await again.publish('end');
  for await (const message of again.consume()) {
    message.ack();
    if (message.text() === 'end') break;
    const number = Number(message.text());
    if (came[number] === 0) faults.lost--;
    else faults.doubled++;
    came[number] = 1;
    if (first[at++] !== number) faults.misplaced++;
    if (!isAsPublished(message, number)) faults.changed++;
  }
  await warren.close();
  return faults;
}

const isAsPublished = ({ exchange, routingKey, messageId, headers }: Message, number: number): boolean =>
  exchange === EXCHANGE &&
  routingKey === KEY &&
  messageId === `job ${number}` &&
  headers.size === number % 3 &&
  Object.keys(headers).join() === 'size,x-replayed-from';

/** Publishes all jobs, and works on them until each is done. `partDone` is called once, on the way. */
async function doAll(warren: Warren, count: number, partDone: (done: number) => Promise<void>): Promise<void> {
  const tasks = await warren.exchange(EXCHANGE, 'direct');
  const work = await warren.queue(QUEUE, { historyMaxAge: '7D' });
  await work.bind(EXCHANGE, KEY);
  const publishing = (async () => {
    for (let first = 0; first < count; first += PART) {
      const numbers = Array.from({ length: Math.min(PART, count - first) }, (_, i) => first + i);
      await Promise.all(
        numbers.map(number =>
          tasks.publish(KEY, String(number), { messageId: `job ${number}`, headers: { size: number % 3 } }),
        ),
      );
    }
  })();
  const isDone = new Uint8Array(count);
  let done = 0;
  let killing: Promise<void> | undefined;
  for await (const message of work.consume({ prefetch: 1_000 })) {
    message.ack();
    const number = Number(message.text());
    if (isDone[number] === 0) done++;
    isDone[number] = 1;
    if (done >= count * KILLED_AT) killing ??= partDone(done);
    if (done === count) break;
  }
  await Promise.all([publishing, killing]);
}

/** The jobs as they came first. */
async function historyOf(warren: Warren, count: number): Promise<Int32Array> {
  const numbers = new Int32Array(count);
  let at = 0;
  const history = await warren.existingQueue(`amq.history.${QUEUE}`);
  for await (const message of history.consume({ from: 'first', prefetch: 1_000 })) {
    message.ack();
    numbers[at++] = Number(message.text());
    if (at === count) break;
  }
  return numbers;
}

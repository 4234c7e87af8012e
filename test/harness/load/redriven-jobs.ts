import { connect as connectAmqp } from 'amqplib';
import { connect, type Message, type Warren } from '../../../src/client/client.ts';
import { HttpTestClient } from '../clients/http-client.ts';
import type { DevCluster } from '../nodes/warren-cluster.ts';
import { eventually } from '../waiting.ts';

const QUEUE = 'work';
const PARKED = 'work.parked';
const EXCHANGE = 'tasks';
const KEY = 'resize';
const EXPIRES_AT_ONCE = '/api/policies/%2F/expires-at-once';
/** Publishes in a row. */
const PART = 5_000;
const TIMEOUT_MS = 60_000;
/** The node is killed when this share of the work is done. */
const KILLED_AT = 0.3;

interface RedrivenJobsOptions {
  readonly count: number;
  /** How the node that moves them ends. */
  readonly how?: 'SIGKILL' | 'SIGTERM';
  /** The criteria that all messages match. */
  readonly search?: { readonly reason?: 'expired' };
  readonly progress?: (text: string) => void;
}

/** The number of times that each forbidden event happened. */
interface RedriveFaults {
  /** Jobs that did not come back. */
  lost: number;
  /** Jobs that came back more than once. */
  doubled: number;
  /** Jobs that came back as something else than what was published first. */
  changed: number;
  /** Messages that are still parked. */
  left: number;
}

export interface TaskRow {
  readonly id: string;
  readonly state: string;
  readonly node?: string;
  readonly done?: number;
  readonly total: number;
  readonly reason?: string;
  readonly started_at: number;
  readonly ended_at?: number;
  readonly remarks: readonly string[];
}

/** All jobs die and are parked. They go back while the node that moves them ends. */
export async function runRedrivenJobs(
  cluster: DevCluster,
  { count, how = 'SIGKILL', search = {}, progress = () => {} }: RedrivenJobsOptions,
): Promise<RedriveFaults> {
  const [victim, witness] = cluster.nodes.map(({ name }) => name) as [string, string];
  const http = (name: string): HttpTestClient => new HttpTestClient(cluster.node(name).management);
  const readyIn = async (queue: string): Promise<number> =>
    (await http(witness).get<{ readonly messages_ready?: number }>(`/api/queues/%2F/${queue}`)).messages_ready ?? 0;
  const warren = await connect(
    cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`),
    { timeoutMs: TIMEOUT_MS },
  );
  await park(warren, http(witness), count);
  await eventually('all jobs to be parked', async () => (await readyIn(PARKED)) === count, {
    timeoutMs: 5 * TIMEOUT_MS,
  });
  await http(witness).ask('DELETE', EXPIRES_AT_ONCE);
  await readAndLeave(cluster.url(witness), count);
  await eventually('all jobs to be back', async () => (await readyIn(PARKED)) === count);
  progress('all are parked');

  const begun = await http(victim).ask('POST', `/api/queues/%2F/${PARKED}/redrive`, search);
  if (begun.status !== 201) throw new Error(`${begun.status} ${begun.text}`);
  const task = (): Promise<TaskRow> => http(witness).get(`/api/warren/jobs/${(begun.json as TaskRow).id}`);
  const part = await eventually('a part of the work to be done', async () => {
    const now = await task();
    return (now.done ?? 0) >= count * KILLED_AT && now;
  });
  if (part.node !== victim || part.ended_at !== undefined) throw new Error(`no node to kill: ${JSON.stringify(part)}`);
  cluster.kill(victim, how);
  progress(`${how} for ${victim} when ${part.done} had gone back`);
  const end = await eventually(
    'the task to end',
    async () => {
      const now = await task();
      return now.ended_at !== undefined && now;
    },
    { timeoutMs: 5 * TIMEOUT_MS },
  );
  progress(`${end.state}: ${end.done} after ${(end.ended_at! - end.started_at) / 1_000} s`);
  if (end.state !== 'done' || end.done !== count) throw new Error(`it has not done its work: ${JSON.stringify(end)}`);

  const faults = { lost: count, doubled: 0, changed: 0, left: await readyIn(PARKED) };
  const came = new Uint8Array(count);
  const work = await warren.existingQueue(QUEUE);
  // All messages come before this mark.
  await work.publish('end');
  for await (const message of work.consume()) {
    message.ack();
    if (message.text() === 'end') break;
    const number = Number(message.text());
    if (came[number] === 0) faults.lost--;
    // One that comes again because its consumer's connection broke says so.
    else if (!message.redelivered) faults.doubled++;
    came[number] = 1;
    if (!isAsPublished(message, number)) faults.changed++;
  }
  await warren.close();
  return faults;
}

const isAsPublished = ({ exchange, routingKey, messageId, headers }: Message, number: number): boolean =>
  exchange === EXCHANGE &&
  routingKey === KEY &&
  messageId === `job ${number}` &&
  Object.keys(headers).join() === 'size,x-sent-back';

/**
 * Receives all parked messages and disconnects without an answer. Messages that the lost node has in progress later have lost two consumers
 * then, and come last.
 */
async function readAndLeave(url: string, count: number): Promise<void> {
  const client = await connectAmqp(url);
  client.on('error', () => {});
  const channel = await client.createChannel();
  let seen = 0;
  await channel.consume(PARKED, () => void seen++);
  await eventually('all parked jobs to be seen', () => seen >= count);
  await client.close();
}

/** Jobs die as soon as they come to their queue, as long as the policy holds. */
async function park(warren: Warren, http: HttpTestClient, count: number): Promise<void> {
  await warren.queue(PARKED);
  const work = await warren.queue(QUEUE, { deadLetterExchange: '', deadLetterRoutingKey: PARKED });
  const tasks = await warren.exchange(EXCHANGE, 'direct');
  await work.bind(EXCHANGE, KEY);
  const policy = { pattern: `^${QUEUE}$`, definition: { 'message-ttl': 0 }, 'apply-to': 'queues' };
  const { status, text } = await http.ask('PUT', EXPIRES_AT_ONCE, policy);
  if (status !== 201) throw new Error(`${status} ${text}`);
  for (let first = 0; first < count; first += PART) {
    const numbers = Array.from({ length: Math.min(PART, count - first) }, (_, i) => first + i);
    await Promise.all(
      numbers.map(number =>
        tasks.publish(KEY, String(number), { messageId: `job ${number}`, headers: { size: number % 3 } }),
      ),
    );
  }
}

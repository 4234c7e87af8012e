import { type ChannelModel, type ConfirmChannel, type ConsumeMessage, connect } from 'amqplib';
import { at } from '../../../src/http-api/paths.ts';
import type { WarrenCluster } from '../nodes/warren-cluster.ts';
import { delay, eventually, nowMs } from '../waiting.ts';
import { GroupLedger, type Job } from './group-ledger.ts';

const QUEUE = 'moved';
const GROUPS = 1_000;
const CONNECTIONS = 10;
const PREFETCH = 20;
/** Unconfirmed publishes while the backlog grows. */
const WINDOW = 2_000;
const TICK_MS = 5;
/** One of this many jobs fails once, and is retried after a pause. */
const FAILS_EVERY = 50;
const RETRY_MS = 200;
/** One of this many new messages has an id, and is published again after some seconds. */
const TWICE_EVERY = 20;
const AGAIN_MS = 3_000;
const KNOWN_MS = 30_000;
const TIMEOUT_MS = 120_000;

/** In the place of a group: a message without a group, and the second publish of an id. */
const NO_GROUP = 0xffff_ffff;
const COPY = 0xffff_fffe;

export interface MovedJobsOptions {
  /** The number of messages that the queue has at each move. */
  readonly messages: number;
  readonly moves: number;
  /** New messages. */
  readonly perSecond: number;
  readonly consumers: number;
  /** Whether half of the messages are in groups. */
  readonly hasGroups: boolean;
  readonly progress?: (text: string) => void;
}

/** The number of times that each forbidden event happened. */
interface MoveFaults {
  /** Confirmed messages that no consumer received. */
  lost: number;
  /** Messages that came again without a reason. */
  doubled: number;
  /** Messages of a group that came before an earlier one was done, or together with another one. */
  groupOrder: number;
  /** Messages without a group that a consumer received before an earlier one. */
  order: number;
  /** Messages that were stored although their id was known. */
  acceptedAgain: number;
  /** Publishes that the queue refused. */
  refused: number;
  /** Messages that were left in the queue. */
  left: number;
}

interface MovedJobs {
  readonly faults: MoveFaults;
  readonly published: number;
  /** The time that each move took. */
  readonly moveMs: readonly number[];
  readonly longestConfirmMs: number;
}

/** One queue moves between shards again and again while it has a backlog, and its clients go on. */
export async function runMovedJobs(cluster: WarrenCluster, options: MovedJobsOptions): Promise<MovedJobs> {
  const { messages, moves, perSecond, consumers, hasGroups, progress = () => {} } = options;
  const jobs = new Jobs(hasGroups);
  const channel = await (await open(cluster, 0)).createConfirmChannel();
  const settings = {
    ...(hasGroups ? { 'x-group-header': 'account' } : {}),
    'x-delayed-retry-min': RETRY_MS,
    'x-message-deduplication': true,
    'x-deduplication-header': 'message-id',
    'x-cache-ttl': KNOWN_MS,
  };
  await channel.assertQueue(QUEUE, { arguments: settings });
  jobs.keep = messages;
  for (let i = 0; i < CONNECTIONS; i++) {
    const client = await open(cluster, i);
    for (let nth = i; nth < consumers; nth += CONNECTIONS) await jobs.consume(await client.createConfirmChannel());
  }
  const settling = setInterval(() => jobs.settle(), TICK_MS);
  while (jobs.published < messages) {
    while (jobs.published < messages && jobs.unconfirmed < WINDOW) jobs.publish(channel, false);
    await delay(1);
  }
  progress(`${messages} messages are in the queue`);
  const stopPublishing = publishByClock(jobs, channel, perSecond);
  await delay(AGAIN_MS);

  const moveMs: number[] = [];
  for (let move = 1; move <= moves; move++) {
    const startMs = nowMs();
    let refusal = '';
    await eventually(
      `move ${move}`,
      async () => {
        const triedMs = nowMs();
        refusal = await relocate(cluster);
        moveMs[move - 1] = nowMs() - triedMs;
        if (refusal !== '') progress(refusal);
        return refusal === '';
      },
      { timeoutMs: 10 * TIMEOUT_MS },
    ).catch(error => {
      throw new Error(`the queue has not moved: ${refusal}`, { cause: error });
    });
    progress(`move ${move} after ${Math.round(nowMs() - startMs)} ms, with ${jobs.published - jobs.done} messages`);
    // Repeats of ids arrive after the move.
    if (move === moves) await delay(2 * AGAIN_MS);
  }
  jobs.keep = 0;
  await eventually('the backlog to be consumed', () => jobs.published - jobs.done < 5 * perSecond, {
    timeoutMs: 10 * TIMEOUT_MS,
  });
  await stopPublishing();
  for (let before = -1; before < jobs.done && jobs.done < jobs.published;) {
    before = jobs.done;
    await eventually('another job to be done', () => jobs.done > before).catch(() => {});
  }
  const left = async (): Promise<number> => {
    const row = (await cluster.status()).queues?.find(({ name }) => name === QUEUE);
    return (row?.ready ?? 1) + (row?.unacked ?? 1);
  };
  await eventually('an empty queue', async () => (await left()) === 0).catch(() => {});
  clearInterval(settling);
  const { published, longestConfirmMs } = jobs;
  return { faults: { ...jobs.faults, left: await left() }, published, moveMs, longestConfirmMs };
}

/** Returns the reason if the queue has not moved. */
const relocate = (cluster: WarrenCluster): Promise<string> =>
  cluster.ask(client =>
    client.api('PUT', at('queues/:vhost/:queue/relocate', '/', QUEUE)).then(
      () => '',
      (error: Error) => error.message,
    ),
  );

const open = (cluster: WarrenCluster, nth: number): Promise<ChannelModel> =>
  connect(cluster.url(cluster.nodes[nth % cluster.nodes.length]!.name), { noDelay: true });

/** Returns a function that stops when all is confirmed. */
function publishByClock(jobs: Jobs, channel: ConfirmChannel, perSecond: number): () => Promise<void> {
  const startMs = nowMs();
  let offered = 0;
  const timer = setInterval(() => {
    const due = ((nowMs() - startMs) / 1_000) * perSecond;
    for (; offered < due; offered++) jobs.publish(channel, offered % TWICE_EVERY === 0);
    jobs.publishAgain(channel);
  }, TICK_MS);
  return async () => {
    clearInterval(timer);
    await eventually('all to be confirmed', () => jobs.unconfirmed === 0);
  };
}

interface Held {
  readonly channel: ConfirmChannel;
  readonly message: ConsumeMessage;
  readonly job: Job;
}

interface Copy {
  readonly dueMs: number;
  readonly messageId: string;
  readonly headers: Record<string, string>;
}

class Jobs {
  /** Consumers hold their messages while no more than this number is in the queue. */
  keep = 0;
  published = 0;
  done = 0;
  unconfirmed = 0;
  longestConfirmMs = 0;
  readonly #counts = { doubled: 0, order: 0, acceptedAgain: 0, refused: 0 };
  readonly #hasGroups: boolean;
  readonly #groups = new GroupLedger(GROUPS);
  /** By number, for messages without a group. */
  readonly #alone: ('waits' | 'came' | 'done')[] = [];
  #held: Held[] = [];
  readonly #copies: Copy[] = [];

  constructor(hasGroups: boolean) {
    this.#hasGroups = hasGroups;
  }

  get faults(): Omit<MoveFaults, 'left'> {
    const { early, together, repeated } = this.#groups.faults;
    const { doubled, ...others } = this.#counts;
    const lost = this.published - this.done;
    return { lost, doubled: doubled + repeated, groupOrder: early + together, ...others };
  }

  publish(channel: ConfirmChannel, isTwice: boolean): void {
    const number = this.published++;
    const isInGroup = this.#hasGroups && number % 2 === 0;
    const { group, body } = isInGroup
      ? this.#groups.next((number / 2) % GROUPS)
      : { group: undefined, body: bodyOf(NO_GROUP, this.#alone.push('waits') - 1) };
    const headers: Record<string, string> = group === undefined ? {} : { account: group };
    const messageId = isTwice ? `${number}` : undefined;
    if (messageId !== undefined) this.#copies.push({ dueMs: nowMs() + AGAIN_MS, messageId, headers });
    this.#send(channel, Buffer.from(body), { headers, ...(messageId === undefined ? {} : { messageId }) });
  }

  /** Repeats the publishes that are some seconds old. */
  publishAgain(channel: ConfirmChannel): void {
    while (this.#copies.length > 0 && this.#copies[0]!.dueMs <= nowMs()) {
      const { messageId, headers } = this.#copies.shift()!;
      this.#send(channel, bodyOf(COPY, 0), { messageId, headers });
    }
  }

  #send(channel: ConfirmChannel, body: Buffer, properties: object): void {
    const sentMs = nowMs();
    this.unconfirmed++;
    channel.sendToQueue(QUEUE, body, { persistent: true, ...properties }, error => {
      this.unconfirmed--;
      this.longestConfirmMs = Math.max(this.longestConfirmMs, nowMs() - sentMs);
      if (error !== null && error !== undefined) this.#counts.refused++;
    });
  }

  async consume(channel: ConfirmChannel): Promise<void> {
    let last = -1;
    await channel.prefetch(PREFETCH);
    await channel.consume(QUEUE, message => {
      if (message === null) throw new Error('a consumer was cancelled');
      const { content, fields } = message;
      const [group, number] = [content.readUInt32BE(0), content.readUInt32BE(4)];
      if (group === COPY) this.#counts.acceptedAgain++;
      else if (group === NO_GROUP) {
        const isKnown = this.#alone[number] !== 'waits';
        if (this.#alone[number] === 'done' || isKnown !== fields.redelivered) this.#counts.doubled++;
        if (!fields.redelivered && number < last) this.#counts.order++;
        if (!fields.redelivered) last = number;
        if (!isKnown) this.#alone[number] = 'came';
      } else this.#groups.take(content, fields.redelivered);
      this.#held.push({ channel, message, job: { group, number } });
    });
  }

  /** Ends the jobs that consumers have, or lets them fail. */
  settle(): void {
    const count = Math.max(0, Math.min(this.#held.length, this.published - this.done - this.keep));
    if (count === 0) return;
    for (const { channel, message, job } of this.#held.splice(0, count)) {
      if (job.number % FAILS_EVERY === 0 && !message.fields.redelivered) {
        if (job.group < GROUPS) this.#groups.leave(job);
        channel.reject(message, true);
        continue;
      }
      channel.ack(message);
      if (job.group === COPY) continue;
      this.done++;
      if (job.group === NO_GROUP) this.#alone[job.number] = 'done';
      else this.#groups.finish(job);
    }
  }
}

function bodyOf(group: number, number: number): Buffer {
  const body = Buffer.alloc(8);
  body.writeUInt32BE(group);
  body.writeUInt32BE(number, 4);
  return body;
}

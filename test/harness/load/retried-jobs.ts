import { type ConfirmChannel, type ConsumeMessage, connect } from 'amqplib';
import type { DevCluster } from '../nodes/warren-cluster.ts';
import { delay, eventually, nowMs } from '../waiting.ts';

const QUEUE = 'tried';
const PARKED = 'tried.parked';
/** A job is tried so often after it has failed. */
const RETRIES = 3;
const TRIES = RETRIES + 2;
/** Unconfirmed publishes. */
const WINDOW = 2_000;
/** A queue refuses publishes while too many of its dead letters wait. */
const REFUSED_PAUSE_MS = 100;
const PREFETCH = 500;
/** A shard's clock may be steered by a tenth (R28). */
const EARLIEST = 0.9;

interface RetriedJobsOptions {
  readonly count: number;
  /** The first pause; each further one is twice as long. */
  readonly pauseMs: number;
  readonly progress?: (text: string) => void;
}

/** The number of times that each forbidden event happened. */
interface RetryFaults {
  /** Jobs that ended nowhere. */
  lost: number;
  /** Jobs that were parked before they had failed often enough, or tried once more after that. */
  misplaced: number;
  /** Deliveries that came before, and are not marked as redelivered. */
  doubled: number;
  /** Tries before their time. */
  early: number;
  /** Deliveries whose header counts more or fewer failures than there were. */
  miscounted: number;
  /** Messages that were left in a queue. */
  left: number;
}

/**
 * Jobs in one queue that tries again, with consumers on each node. Job `i` fails `i % (RETRIES + 2)` times: each number of
 * failures occurs, from none to the one that parks it. Half-way the node that leads the queue is killed, and with it some
 * consumers. Their jobs come back, and lose no attempt.
 */
export async function runRetriedJobs(cluster: DevCluster, options: RetriedJobsOptions): Promise<RetryFaults> {
  const { count, pauseMs, progress = () => {} } = options;
  const names = cluster.nodes.map(({ name }) => name);
  const jobs = new RetriedJobs(options);
  const channel = await open(cluster, names[0]!);
  await channel.assertQueue(PARKED);
  const retries = { 'x-delayed-retry-min': pauseMs, 'x-delayed-retry-multiplier': 2, 'x-delivery-limit': RETRIES };
  await channel.assertQueue(QUEUE, { deadLetterExchange: '', deadLetterRoutingKey: PARKED, arguments: retries });
  for (const name of names) await jobs.consume(await open(cluster, name));

  const half = Math.floor(count / 2);
  let refused = await jobs.publish(() => open(cluster, names[1]!), 0, half);
  const victim = await cluster.leaderOf(QUEUE);
  const elsewhere = names.find(name => name !== victim)!;
  const published = jobs.publish(() => open(cluster, elsewhere), half, count);
  progress(`killing ${victim}; ${jobs.ended} of ${count} jobs have ended`);
  cluster.kill(victim);
  refused += await published;
  await cluster.revive(victim);
  await cluster.allServing();
  await jobs.consume(await open(cluster, victim));
  progress(`all are published, ${refused} after a refusal; ${jobs.ended} have ended`);

  for (let before = -1; before < jobs.ended && jobs.ended < count;) {
    before = jobs.ended;
    await eventually('another job to end', () => jobs.ended > before).catch(() => {});
  }
  const left = async (): Promise<number> => {
    const queues = (await cluster.status()).queues ?? [];
    return queues.reduce((sum, { ready, unacked }) => sum + (ready ?? 1) + (unacked ?? 1), 0);
  };
  await eventually('empty queues', async () => (await left()) === 0).catch(() => {});
  return { ...jobs.faults, lost: count - jobs.ended, left: await left() };
}

class RetriedJobs {
  readonly faults = { misplaced: 0, doubled: 0, early: 0, miscounted: 0 };
  ended = 0;
  readonly #pauseMs: number;
  readonly #hasEnded: Uint8Array;
  readonly #hasCome: Uint8Array;
  /** How often a job was rejected. The queue may never count more. */
  readonly #failures: Uint8Array;
  /** 1 if an answer to the job may have been lost with its node, so that the queue may count fewer failures. */
  readonly #mayLackAnswer: Uint8Array;
  readonly #failedMs: Float64Array;
  /** Published once more because the publisher lost its connection before the confirm: there may be two. */
  readonly #copies: Uint8Array;

  constructor({ count, pauseMs }: RetriedJobsOptions) {
    this.#copies = new Uint8Array(count).fill(1);
    this.#pauseMs = pauseMs;
    this.#hasEnded = new Uint8Array(count);
    this.#hasCome = new Uint8Array(count);
    this.#failures = new Uint8Array(count);
    this.#mayLackAnswer = new Uint8Array(count);
    this.#failedMs = new Float64Array(count);
  }

  /** Jobs `from` to `to`, without the last, until all are confirmed. Returns how often the queue has refused one. */
  async publish(connected: () => Promise<ConfirmChannel>, from: number, to: number): Promise<number> {
    const again: number[] = [];
    let next = from;
    let underWay = 0;
    let refused = 0;
    let channel: ConfirmChannel | undefined;
    const send = (job: number): void => {
      const body = Buffer.alloc(4);
      body.writeUInt32BE(job);
      underWay++;
      channel!.sendToQueue(QUEUE, body, { persistent: true }, error => {
        underWay--;
        if (error === null) return;
        again.push(job);
        if (error.message === 'message nacked') refused++;
        else this.#copies[job]!++;
      });
    };
    while (next < to || again.length > 0 || underWay > 0) {
      if (channel === undefined) {
        const opened = await eventually('a connection for the publisher', connected);
        channel = opened.once('close', () => {
          channel = undefined;
        });
      }
      for (const job of again.splice(0, WINDOW - underWay)) send(job);
      while (next < to && underWay < WINDOW) send(next++);
      await delay(again.length > 0 ? REFUSED_PAUSE_MS : 5);
    }
    return refused;
  }

  async consume(channel: ConfirmChannel): Promise<void> {
    /** Answers that are on their way may not have arrived when the node goes. */
    const answered: number[] = [];
    channel.once('close', () => {
      for (const job of answered) this.#mayLackAnswer[job] = 1;
    });
    await channel.prefetch(PREFETCH);
    await channel.consume(QUEUE, message => {
      if (message === null) return;
      this.#try(channel, message);
      answered.push(message.content.readUInt32BE(0));
      if (answered.length > 2 * PREFETCH) answered.splice(0, PREFETCH);
    });
    await channel.consume(PARKED, message => {
      if (message !== null) this.#park(channel, message);
    });
  }

  #try(channel: ConfirmChannel, message: ConsumeMessage): void {
    const job = message.content.readUInt32BE(0);
    const failures = this.#failures[job]!;
    this.#check(message, job, failures);
    if (failures < job % TRIES) {
      this.#failures[job]!++;
      this.#failedMs[job] = nowMs();
      channel.reject(message, true);
    } else this.#end(channel, message, job);
  }

  #park(channel: ConfirmChannel, message: ConsumeMessage): void {
    const job = message.content.readUInt32BE(0);
    if (this.#failures[job]! <= RETRIES) this.faults.misplaced++;
    this.#end(channel, message, job);
  }

  #end(channel: ConfirmChannel, message: ConsumeMessage, job: number): void {
    channel.ack(message);
    if (this.#hasEnded[job] === 0) this.ended++;
    this.#hasEnded[job] = 1;
  }

  #check({ fields, properties }: ConsumeMessage, job: number, failures: number): void {
    const counted: number = properties.headers?.['x-delivery-count'] ?? 0;
    if (counted > failures) this.faults.miscounted++;
    if (this.#copies[job]! > 1 || this.#mayLackAnswer[job] === 1) return;
    if (failures > RETRIES) this.faults.misplaced++;
    if (!fields.redelivered && this.#hasCome[job] === 1) this.faults.doubled++;
    this.#hasCome[job] = 1;
    const pauseMs = failures === 0 ? 0 : this.#pauseMs * 2 ** (failures - 1);
    if (nowMs() - this.#failedMs[job]! < pauseMs * EARLIEST) this.faults.early++;
    if (counted < failures) this.faults.miscounted++;
  }
}

async function open(cluster: DevCluster, node: string): Promise<ConfirmChannel> {
  const client = await connect(cluster.url(node), { timeout: 5_000, noDelay: true });
  client.on('error', () => {});
  const channel = await client.createConfirmChannel();
  channel.on('error', () => {});
  return channel;
}

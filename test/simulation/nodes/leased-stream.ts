import type { LeasedSettle } from '../../../src/broker/port/broker.ts';
import { NO_PROPERTIES } from '../../../src/broker/port/reused-publish.ts';
import type { Digest } from '../../../src/lib/digest.ts';
import type { Random } from '../../../src/lib/random.ts';
import { CLOSED_LEASE_MS, LEASE_MS } from '../../../src/message/job-lease.ts';
import { ShellClient, type ShellCluster } from './shell-cluster.ts';
import { pick } from './workload/worker.ts';

/** The times of `docs/reference/leases.md`. */
const SURE_AFTER_BREAK_MS = 4_000;
const SURE_AFTER_RENEWAL_MS = 25_000;
const RENEW_EVERY_MS = 3_000;
/** The time after which a worker leaves a node that does not answer. */
const SILENCE_MS = 2_000;

/** The name of a job ends with its number, up to 100. Its worker saves this number as the percent of its progress. */
export const numberOf = (job: string): number => Number(/\d*$/.exec(job)![0]);

export interface Attempt {
  readonly job: string;
  readonly stream: LeasedStream;
  readonly number: number;
  /** 0: the delivery has no lease. */
  readonly receipt: number;
  how?: 'settle' | 'fail';
}

/** One stream of a worker, and its lease afterwards, as `docs/reference/grpc.md` describes them. */
export class LeasedStream {
  readonly queue: string;
  readonly key: Digest;
  readonly running = new Set<Attempt>();
  isGranted = false;
  isDead = false;
  /** The time at which the stream broke. */
  brokeMs: number | undefined;
  /** The time until which the manual promises the jobs to the worker. */
  sureUntilMs = Infinity;
  renewals = 0;
  readonly #cluster: ShellCluster;
  readonly #random: Random;
  #client: ShellClient | undefined;
  #unconfirmed: Attempt[] = [];
  #begunThrough = 0;
  #heardMs: number;
  #renewAtMs = 0;
  #isOver = false;
  #isReleased = false;

  constructor(cluster: ShellCluster, random: Random, queue: string, id: number) {
    this.#cluster = cluster;
    this.#random = random;
    this.queue = queue;
    this.key = [id, 0, 0];
    this.#heardMs = cluster.world.nowMs;
  }

  async open(window: number, began: (attempt: Attempt) => void): Promise<void> {
    const client = await this.#connect();
    if (client === undefined || this.brokeMs !== undefined) return;
    this.#client = client;
    const request = { queue: this.queue, consumer: 1, tag: '', autoAck: false, exclusive: false, window };
    const opened = await client.session.consume({ ...request, arguments: new Map(), leaseKey: this.key });
    if (!opened.ok) return this.close();
    this.isGranted = opened.value.lease !== undefined && this.brokeMs === undefined;
    client.onDelivery = ({ body: job, number, receipt = 0 }) => {
      if (this.brokeMs !== undefined) return;
      const attempt = { job, stream: this, number, receipt };
      this.#begunThrough = Math.max(this.#begunThrough, receipt);
      this.running.add(attempt);
      began(attempt);
    };
    for (const received of client.received) client.onDelivery(received);
  }

  /** Whether no other worker may get the job, because this one runs it or has done it. */
  owns(attempt: Attempt): boolean {
    if (attempt.how === 'fail' || attempt.receipt === 0) return false;
    if (attempt.how === 'settle' && !this.#unconfirmed.includes(attempt)) return true;
    return this.isGranted && !this.isDead && this.#cluster.world.nowMs < this.sureUntilMs;
  }

  finish(attempt: Attempt, how: 'settle' | 'fail'): void {
    attempt.how = how;
    this.running.delete(attempt);
    if (attempt.receipt > 0) this.#unconfirmed.push(attempt);
    this.#renewAtMs = 0;
    if (this.brokeMs !== undefined) return;
    this.#atNode(client => {
      if (client.closedReason !== undefined || client.cancelledHandles.length > 0) return;
      client.session.settle(1, attempt.number, attempt.number, how);
      void client.session.settled().then(() => {
        if (this.brokeMs === undefined && client.closedReason === undefined) this.#confirm([attempt]);
      });
    });
  }

  /** The worker leaves the stream, and its node notices that after this time. */
  close(noticedMs = 0, leaseMs = CLOSED_LEASE_MS): void {
    if (this.brokeMs !== undefined) return;
    this.brokeMs = this.#cluster.world.nowMs;
    this.sureUntilMs = this.brokeMs + (leaseMs === LEASE_MS ? SURE_AFTER_RENEWAL_MS : SURE_AFTER_BREAK_MS);
    this.#atNode(({ session, connection }) => {
      session.startLeases(leaseMs);
      void connection.close();
    }, noticedMs);
  }

  /** An operator releases the lease. */
  released(): void {
    this.sureUntilMs = Math.min(this.sureUntilMs, this.#cluster.world.nowMs + RENEW_EVERY_MS);
    this.#isReleased = true;
  }

  step(): void {
    const { nowMs } = this.#cluster.world;
    const client = this.#client;
    if (this.brokeMs !== undefined) {
      if (this.isGranted && !this.isDead && !this.#isOver && nowMs >= this.#renewAtMs) void this.#renew();
    } else if (client?.node.life.isOver || client?.closedReason !== undefined) this.close(0, LEASE_MS);
    else if (client?.node.life.isPaused === false && client.cancelledHandles.length === 0) this.#heardMs = nowMs;
    else if (nowMs > this.#heardMs + SILENCE_MS) this.close();
  }

  async #renew(): Promise<void> {
    const sentMs = this.#cluster.world.nowMs;
    this.#renewAtMs = sentMs + SILENCE_MS;
    this.renewals++;
    const client = await this.#connect();
    const sent = [...this.#unconfirmed];
    const settles = sent.map(({ receipt, how }): LeasedSettle => {
      const result = how === 'settle' ? { properties: NO_PROPERTIES, body: Uint8Array.of(49) } : undefined;
      return { first: receipt, last: receipt, how: how!, result };
    });
    const progresses = [...this.running]
      .filter(({ receipt }) => receipt > 0)
      .map(({ receipt, job }) => ({ receipt, text: Uint8Array.of(49), percent: numberOf(job) }));
    const { queue, key } = this;
    const answer = await client?.session.renewLease({
      queue,
      key,
      begunThrough: this.#begunThrough,
      progresses,
      settles,
    });
    void client?.connection.close();
    if (!answer?.ok) return;
    // After a refusal, the jobs still count as the worker's until their time is over, so a lease that ends early is noticed.
    this.#isOver ||= answer.value === undefined;
    if (this.#isOver || this.#isReleased) return;
    this.sureUntilMs = Math.max(this.sureUntilMs, sentMs + SURE_AFTER_RENEWAL_MS);
    this.#confirm(sent);
  }

  #confirm(attempts: readonly Attempt[]): void {
    this.#unconfirmed = this.#unconfirmed.filter(one => !attempts.includes(one));
  }

  #atNode(work: (client: ShellClient) => void, delayMs = 0): void {
    const client = this.#client;
    if (client !== undefined) this.#cluster.world.schedule(delayMs, () => work(client), client.node.life);
  }

  async #connect(): Promise<ShellClient | undefined> {
    const nodes = this.#cluster.running().filter(({ isReady, life }) => isReady && !life.isPaused);
    const node = pick(this.#random, nodes);
    return node && ShellClient.connect(this.#cluster, node, `worker-${this.key[0]}`).catch(() => undefined);
  }
}

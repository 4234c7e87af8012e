import { connect, type Queue, type Warren } from '../../../src/client/client.ts';
import { at } from '../../../src/http-api/paths.ts';
import type { Random } from '../../../src/lib/random.ts';
import { type Criterion, none, note, progress } from '../load/acceptance.ts';
import { GroupWorker } from '../load/group-worker.ts';
import { groupOf, isBarrier, PartedJobs } from '../load/partitioned-jobs.ts';
import type { WarrenCluster } from '../nodes/warren-cluster.ts';
import { delay, eventually, nowMs } from '../waiting.ts';

/** Jobs with even numbers are in groups, the others have ids. Jobs that always fail end in the third queue. */
const [GROUPED, KNOWN, FAILED] = ['parts-groups', 'parts-ids', 'parts-failed'] as const;
const QUEUES = [GROUPED, KNOWN, FAILED];
/** A job with an id is published again after this many others. */
const AGAIN_AFTER = 1_000;
const KNOWN_MS = 1_800_000;
const RETRY_MS = 300;
const RETRIES = 5;
const PREFETCH = 50;
/** The time between two pairs of jobs. */
const PAUSE_MS = 10;
/** The maximum number of outstanding confirms: no publish begins while consumers take nothing. */
const AHEAD_MAX = 500;
/** The cluster tries a change for five seconds before it answers with the reason. */
const ANSWER_MS = 10_000;
/** After this time, the queue gets another number of partitions, whether it has reached the last one or not. */
const CHANGE_MS = 20_000;
const EXAMPLES_MAX = 5;

interface PartitionRow {
  readonly state: string;
  readonly messages?: number;
}

/** Queues whose number of partitions changes again and again, in use through all faults. */
export class PartitionedQueues {
  readonly #cluster: WarrenCluster;
  readonly #random: Random;
  readonly #warren: Warren;
  readonly #queues: ReadonlyMap<string, Queue>;
  readonly #jobs = new PartedJobs();
  readonly #workers: readonly GroupWorker<number>[];
  readonly #refusals: string[] = [];
  #ahead = 0;
  #changes = 0;
  #isOver = false;
  readonly #running: readonly Promise<void>[];

  /** `addresses`: those of the nodes for Warren's own client. */
  static async start(
    cluster: WarrenCluster,
    addresses: readonly string[],
    partitionsMax: number,
    random: Random,
  ): Promise<PartitionedQueues> {
    const warren = await connect(addresses, { timeoutMs: 120_000 });
    const retried = {
      deadLetterExchange: '',
      deadLetterRoutingKey: FAILED,
      deliveryLimit: RETRIES,
      retryAfterMs: RETRY_MS,
      retryMultiplier: 1,
      parts: partitionsMax,
    };
    const grouped = { ...retried, groupHeader: 'x-group', groupConcurrency: 5 };
    const known = { ...retried, messageDeduplication: true, deduplicationHeader: 'message-id', cacheTtlMs: KNOWN_MS };
    const queues = [
      await warren.queue(FAILED, { parts: partitionsMax }),
      await warren.queue(GROUPED, grouped),
      await warren.queue(KNOWN, known),
    ];
    return new PartitionedQueues(
      cluster,
      warren,
      new Map(queues.map(queue => [queue.name, queue])),
      partitionsMax,
      random,
    );
  }

  private constructor(
    cluster: WarrenCluster,
    warren: Warren,
    queues: ReadonlyMap<string, Queue>,
    partitionsMax: number,
    random: Random,
  ) {
    this.#cluster = cluster;
    this.#random = random;
    this.#warren = warren;
    this.#queues = queues;
    const urls = cluster.nodes.map(({ name }) => cluster.url(name));
    const failed = this.#jobs.deadLetters();
    this.#workers = QUEUES.flatMap(queue => {
      const ledger = queue === FAILED ? failed : this.#jobs;
      return urls.map((_, i) => new GroupWorker({ queue, urls, prefetch: PREFETCH, ledger }, i));
    });
    this.#running = [this.#publish(), ...QUEUES.map(queue => this.#change(queue, partitionsMax))];
  }

  async finish(timeoutMs: number): Promise<Criterion[]> {
    this.#isOver = true;
    await Promise.all(this.#running);
    await eventually('the last confirms', () => this.#ahead === 0, { timeoutMs });
    await eventually('the last jobs', () => this.#jobs.unfinished.length === 0, { timeoutMs }).catch(() => {});
    const left: string[] = [];
    for (const queue of QUEUES) {
      await eventually(
        `${queue} to have one part, without messages`,
        async () => {
          const rows = await this.#changed(queue, 1);
          if (rows.length === 1 && rows[0]!.messages === 0) return true;
          throw new Error(JSON.stringify(rows));
        },
        { timeoutMs },
      ).catch((error: Error) => left.push(error.message));
    }
    await Promise.all(this.#workers.map(worker => worker.stop()));
    await this.#warren.close();
    const { unfinished, faults, made, examples } = this.#jobs;
    for (const text of [...examples, ...this.#refusals.slice(0, EXAMPLES_MAX), ...left]) progress(text);
    if (unfinished.length > 0) progress(`lost: ${unfinished.slice(0, EXAMPLES_MAX).join()}`);
    return [
      note('queues with parts: messages', made),
      note('changes of their number of parts', this.#changes),
      none('lost', unfinished.length),
      none('delivered before an earlier one of the group was done', faults.early),
      none('delivered after a later one of the group', faults.late),
      none('stored twice', faults.twice),
      none('publishes that failed', this.#refusals.length),
      none('queues with messages or parts left', left.length),
    ].map(row => ({ ...row, name: row.name.replace(/^(?!queues with parts)/, 'queues with parts: ') }));
  }

  async #publish(): Promise<void> {
    for (; !this.#isOver; await delay(PAUSE_MS)) {
      if (this.#ahead >= AHEAD_MAX) continue;
      const [grouped, known] = [this.#jobs.next(), this.#jobs.next()];
      this.#send(GROUPED, grouped, {
        group: `${groupOf(grouped)}`,
        headers: { 'x-group-barrier': isBarrier(grouped) },
      });
      this.#send(KNOWN, known, { messageId: `${known}` });
      const again = known - AGAIN_AFTER;
      if (again > 0) this.#send(KNOWN, again, { messageId: `${again}` });
    }
  }

  #send(queue: string, number: number, options: object): void {
    const body = Buffer.alloc(4);
    body.writeUInt32BE(number);
    this.#ahead++;
    const published = this.#queues.get(queue)!.publish(body, options);
    void published.catch((error: Error) => this.#refusals.push(error.message)).finally(() => this.#ahead--);
  }

  async #change(queue: string, partitionsMax: number): Promise<void> {
    while (!this.#isOver) {
      const partitions = this.#random.integer(1, partitionsMax);
      for (const untilMs = nowMs() + CHANGE_MS; nowMs() < untilMs && !this.#isOver; await delay(100)) {
        const rows = await this.#changed(queue, partitions).catch(() => []);
        if (rows.length !== partitions || rows.some(({ state }) => state !== 'running')) continue;
        this.#changes++;
        break;
      }
    }
  }

  /** Asks for this number of partitions, and returns those of now. */
  async #changed(queue: string, parts: number): Promise<readonly PartitionRow[]> {
    const { nodes } = this.#cluster;
    const path = at('queues/:vhost/:queue', '/', queue);
    const answer = this.#cluster.ask(
      async client => {
        await client.api('PUT', `${path}/parts`, { parts });
        const row = await client.api('GET', path);
        return row.parts ?? [row];
      },
      nodes[this.#random.integer(0, nodes.length - 1)]!.name,
    );
    const late = delay(ANSWER_MS).then(() => {
      throw new Error('no answer');
    });
    return Promise.race([answer, late]);
  }
}

import { SHARED_LIMIT, sharedLimitValue } from '../../../src/broker/policies/shared-limits.ts';
import { type Random, SeededRandom } from '../../../src/lib/random.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { type Received, ShellClient, ShellCluster } from './shell-cluster.ts';
import { pick } from './workload/worker.ts';

const LIMIT = { perSecond: 20, atOnce: 6 };
const SHARED = { 'x-shared-limit': text('bank') };
/** The queues of the limit, and the maximum time for one of their jobs. */
const QUEUES = {
  payments: { settings: { 'x-track': text('1h') }, jobMs: 300 },
  refunds: { settings: { 'x-group-header': text('group') }, jobMs: 300 },
  // Long jobs, and nothing else for some time.
  statements: { settings: {}, jobMs: 6_000 },
} as const;
type QueueName = keyof typeof QUEUES;
const NAMES = Object.keys(QUEUES) as QueueName[];

const WORKERS = 4;
const WORK_MS = 20_000;
const STEP_MS = 20;
const FAULT_MS_MAX = 4_000;
const SECOND_STEPS = 1_000 / STEP_MS;

export interface LimitedReport {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly done: number;
  readonly atOnce: number;
  readonly perSecond: number;
}

/** A worker that takes one message at a time, and comes back when it has lost its node. */
class LimitedWorker {
  readonly #queue: QueueName;
  readonly #run: LimitedRun;
  #client: ShellClient | undefined;
  #isConnecting = false;
  #held: Received | undefined;

  constructor(queue: QueueName, run: LimitedRun) {
    this.#queue = queue;
    this.#run = run;
  }

  get isBusy(): boolean {
    return this.#held !== undefined && this.#isThere;
  }

  get #isThere(): boolean {
    const client = this.#client;
    return client !== undefined && client.closedReason === undefined && !client.node.life.isOver;
  }

  step(): void {
    if (!this.#isThere && !this.#isConnecting) void this.#connect();
  }

  async #connect(): Promise<void> {
    const { cluster, random } = this.#run;
    const node = pick(
      random,
      cluster.running().filter(({ isReady }) => isReady),
    );
    if (node === undefined) return;
    this.#isConnecting = true;
    this.#held = undefined;
    const client = await ShellClient.connect(cluster, node).catch(() => undefined);
    this.#isConnecting = false;
    this.#client = client;
    if (client === undefined) return;
    client.onDelivery = received => {
      if (client !== this.#client) return;
      this.#held = received;
      this.#run.delivered();
      cluster.world.schedule(random.integer(1, QUEUES[this.#queue].jobMs), () => {
        if (client !== this.#client || !this.isBusy) return;
        this.#held = undefined;
        this.#run.done++;
        client.settle(received);
      });
    };
    const request = { queue: this.#queue, consumer: 1, tag: '', autoAck: false, exclusive: false, window: 1 };
    const consuming = await client.session.consume({ ...request, arguments: new Map() });
    if (!consuming.ok) client.closedReason ??= 'refused';
  }
}

class LimitedRun {
  readonly cluster: ShellCluster;
  readonly random: Random;
  readonly #workers: readonly LimitedWorker[];
  /** The most deliveries that a replica of each queue has shown. When a leader is killed, its followers may still show fewer. */
  #used = NAMES.map(() => 0);
  /** The deliveries of all shards so far, at each of the last steps. */
  #totals: number[] = [];
  done = 0;
  atOnce = 0;
  perSecond = 0;
  violation: string | undefined;

  constructor(cluster: ShellCluster, random: Random) {
    this.cluster = cluster;
    this.random = random;
    this.#workers = NAMES.flatMap(name => Array.from({ length: WORKERS }, () => new LimitedWorker(name, this)));
  }

  delivered(): void {
    this.atOnce = Math.max(this.atOnce, this.#workers.filter(({ isBusy }) => isBusy).length);
    if (this.atOnce > LIMIT.atOnce) this.#violate(`${this.atOnce} jobs are with workers`);
  }

  /** Compares the numbers of the shards: a node that was cut off gets its messages later than they were delivered. */
  #checkRate(): void {
    const nodes = this.cluster.running().flatMap(({ cluster }) => cluster ?? []);
    this.#used = NAMES.map((name, i) =>
      Math.max(
        this.#used[i]!,
        ...nodes.map(({ replicas }) => {
          const queue = replicas.metadata.machine.topology.queue('/', name);
          const home = queue?.home.kind === 'shard' ? replicas.shard(queue.home.group) : undefined;
          return (queue && home?.machine.browser.limitUse(queue.id)?.used) ?? 0;
        }),
      ),
    );
    const total = this.#used.reduce((sum, one) => sum + one, 0);
    this.#totals = [...this.#totals.slice(1 - SECOND_STEPS), total];
    this.perSecond = Math.max(this.perSecond, total - this.#totals[0]!);
    if (this.perSecond > LIMIT.perSecond + 1) this.#violate(`${this.perSecond} jobs were delivered within a second`);
  }

  #violate(what: string): void {
    this.violation ??= `${this.cluster.world.nowMs.toFixed(0)} ms: ${what}`;
  }

  async prepare(): Promise<void> {
    const client = await this.cluster.client('node-0');
    const value = JSON.stringify(sharedLimitValue(LIMIT));
    const parameter = { vhost: '/', component: SHARED_LIMIT, name: 'bank', value };
    await client.answer('set the limit', client.gateway.changeParameter({ kind: 'set-parameter', ...parameter }));
    for (const name of NAMES) {
      const declared = await client.declare(name, { arguments: table({ ...QUEUES[name].settings, ...SHARED }) });
      if (!declared.ok) throw new Error(JSON.stringify(declared));
      for (let i = 0; i < (name === 'statements' ? 8 : 1_000); i++) client.publish(name, `${i}`);
    }
    await this.cluster.world.until('all are confirmed', () => client.unanswered === 0);
    const work = (): void => {
      for (const worker of this.#workers) worker.step();
      this.#checkRate();
      this.cluster.world.schedule(STEP_MS, work);
    };
    work();
  }

  /** Group 0 gets another leader, or a node is lost or cut off for a while. */
  async fault(): Promise<void> {
    const { cluster, random } = this;
    const leader = cluster.leaderOf();
    const name = random.next() < 0.7 && leader !== undefined ? leader.name : pick(random, cluster.names);
    const kind = random.integer(0, 2);
    if (kind === 0) {
      const other = pick(
        random,
        cluster.names.filter(one => one !== leader?.name),
      );
      leader?.cluster?.replicas.metadata.driver.raft.transferLeadership(cluster.idOf(other));
    } else if (kind === 1) cluster.isolate(name, random.integer(1, 1_000));
    else cluster.kill(name);
    await cluster.world.run(random.integer(50, FAULT_MS_MAX));
    if (kind === 1) cluster.healAll();
    if (kind === 2) cluster.start(name);
    await cluster.allReady();
    await cluster.world.run(random.integer(0, 2_000));
  }
}

/** Queues share a limit while group 0 and their shards get other leaders. The limit must hold at every moment, and work goes on. */
export async function runLimited(seed: number): Promise<LimitedReport> {
  const cluster = await ShellCluster.formed({ seed });
  const run = new LimitedRun(cluster, new SeededRandom(seed).fork('limited'));
  try {
    await run.prepare();
    const endMs = cluster.world.nowMs + WORK_MS;
    while (cluster.world.nowMs < endMs && run.violation === undefined) await run.fault();
    const before = run.done;
    await cluster.world.until('jobs go on', () => run.done > before + 100 || run.violation !== undefined, 60_000);
  } catch (error) {
    run.violation ??= (error as Error).message;
  }
  const { violation, done, atOnce, perSecond } = run;
  return { seed, violation, done, atOnce, perSecond };
}

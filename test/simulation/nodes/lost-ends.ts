import { StoredMessages } from '../../../src/admin/messages/stored-messages.ts';
import { type MessageStatus, messageStatus } from '../../../src/broker/operators/message-status.ts';
import { type Random, SeededRandom } from '../../../src/lib/random.ts';
import { OLDEST_VERSION } from '../../../src/lib/versions.ts';
import { DELIVERY_TIME } from '../../../src/message/delivery-time.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { type Attempt, LeasedStream, numberOf } from './leased-stream.ts';
import { Operator, SITE, untilFollowed } from './operator.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';
import { askAt } from './task-controllers.ts';
import { pick } from './workload/worker.ts';

/**
 * Workers with leases (R41) outlive the end of their shard's log. They run jobs that only the lost end has. Meanwhile delayed jobs become due,
 * and afterwards new ones are published. The workers keep renewing, saving steps and settling by their receipts.
 *
 * - No job is done, has failed, or has a step or a result without a run of its own.
 * - Each job that the remaining log has is done in the end.
 * - No lease is left when a promoted or recovered node serves.
 */

const QUEUE = 'jobs';
const SETTINGS = { arguments: table({ 'x-track': text('1h'), 'x-queue-type': text('quorum') }) };
const WORKERS = 2;
const STEP_MS = 100;
const DUE_AFTER_MS = 20_000;
const CHECK_EVERY_MS = 500;
const FINISHED_MS_MAX = 180_000;

/** Stops what remains of the cluster, lets `wait` pass the time of the outage, and starts the cluster again. */
type Resume = (wait: () => Promise<void>) => Promise<void>;

interface Loss {
  readonly nodes: number;
  readonly hasStandby?: true;
  readonly endsLeases?: true;
  /** The entries after this call are lost. */
  readonly cut: (cluster: ShellCluster, random: Random) => Promise<Resume>;
}

function killAll(cluster: ShellCluster): void {
  for (const { name } of cluster.running()) cluster.kill(name);
}

const olderDisks: Loss['cut'] = async (cluster, random) => {
  const copies = cluster.names.map(name => [name, cluster.diskOf(name).copy(random)] as const);
  return async wait => {
    killAll(cluster);
    await wait();
    for (const [name, copy] of copies) cluster.useDisk(name, copy);
    for (const name of cluster.names) cluster.start(name);
  };
};

export const LOSSES = {
  failover: {
    nodes: 3,
    hasStandby: true,
    endsLeases: true,
    async cut(cluster) {
      await untilFollowed(cluster);
      cluster.kill(SITE);
      return async wait => {
        killAll(cluster);
        await wait();
        await cluster.failOver(SITE);
        cluster.start(SITE);
      };
    },
  },
  'forced switchover': {
    nodes: 3,
    hasStandby: true,
    endsLeases: true,
    cut: async cluster => async wait => {
      const primary = cluster.names;
      await wait();
      const planned = new Operator(cluster).planned('node-0', { waitMs: 500, isForced: true });
      const done = await cluster.world.answer('the switchover', planned);
      if (!done.ok) throw new Error(JSON.stringify(done));
      await cluster.world.until('the standby serves', () => cluster.node(SITE).isReady);
      for (const name of primary) cluster.discard(name);
    },
  },
  'recovery of the cluster': {
    nodes: 3,
    endsLeases: true,
    async cut(cluster) {
      cluster.kill('node-2');
      return async wait => {
        killAll(cluster);
        await wait();
        await cluster.recover('node-2');
        cluster.start('node-2');
      };
    },
  },
  'recovery of a shard': {
    nodes: 5,
    async cut(cluster) {
      const shard = cluster.homeOf(QUEUE);
      const { members, shards } = cluster.leaderOf()!.cluster!.replicas.metadata.machine;
      const [survivor, ...lost] = shards.get(shard)!.replicas.map(id => members.get(id)!.name);
      cluster.kill(survivor!);
      return async wait => {
        for (const name of lost) cluster.kill(name);
        await wait();
        const node = cluster.start(survivor!);
        await cluster.world.until('group 0 has a leader', () => node.isReady);
        await cluster.world.run(15_000);
        const recovered = node.cluster!.members.lostShards.recover({ shard, acceptsLoss: true });
        const done = await cluster.world.answer('the recovery', recovered);
        if (!done.ok) throw new Error(JSON.stringify(done));
      };
    },
  },
  'older disk of a single node': { nodes: 1, cut: olderDisks },
  restore: {
    nodes: 1,
    async cut(cluster) {
      const place = { vhost: '/', queue: QUEUE, exchange: undefined };
      const messagesOf = ({ gateway, node }: ShellClient) =>
        new StoredMessages({ queries: { ask: askAt(cluster, node.name) } as never, gateway, clock: node.clock });
      const before = await cluster.client('node-0');
      const { value: page } = await before.answer('the backup', messagesOf(before).read(place).next());
      return async wait => {
        killAll(cluster);
        await wait();
        cluster.replaceDisk('node-0');
        cluster.start('node-0');
        await cluster.allReady();
        const client = await cluster.client('node-0');
        await client.declare(QUEUE, SETTINGS);
        await client.answer('the restore', messagesOf(client).storer().store(place, page.value));
      };
    },
  },
} as const satisfies Record<string, Loss>;

export type LossName = keyof typeof LOSSES;
export const LOSS_NAMES = Object.keys(LOSSES) as LossName[];

class LostEndRun {
  readonly #cluster: ShellCluster;
  readonly #random: Random;
  readonly streams: LeasedStream[] = [];
  readonly attempts: Attempt[] = [];
  readonly #jobs: string[] = [];
  /** Jobs run until the cluster serves again. */
  #isBack = false;
  #opensAtMs = 0;

  constructor(cluster: ShellCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
  }

  async whole(loss: Loss): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random];
    const { world } = cluster;
    if (loss.hasStandby) {
      cluster.follow(SITE);
      await untilFollowed(cluster);
    }
    await (await cluster.client('node-0')).declare(QUEUE, SETTINGS);
    this.#step();
    const dueMs = world.nowMs + DUE_AFTER_MS;
    const kept = [
      ...(await this.#publish('early', random.integer(0, 3))),
      ...(await this.#publish('delayed', random.integer(3, 6), DUE_AFTER_MS)),
    ];
    await world.run(1_000);
    // This lease is in the remaining log.
    if (random.next() < 0.3) this.streams[0]!.close();
    await world.run(1_000);
    const resume = await loss.cut(cluster, random);
    const late = await this.#publish('late', random.integer(1, 6));
    await world.until('the late jobs run', () => late.every(job => this.attempts.some(one => one.job === job)));
    await world.run(random.integer(0, 1_500));
    this.#opensAtMs = Infinity;
    await resume(() => world.run(Math.max(0, dueMs + random.integer(0, 2_000) - world.nowMs)));
    await cluster.allReady();
    await world.until('the queue has a leader', () => cluster.leaderOf(cluster.homeOf(QUEUE)) !== undefined);
    const leases = this.#leases();
    this.#isBack = true;
    this.#opensAtMs = world.nowMs + pick(random, [0, 10_000]);
    kept.push(...(await this.#publish('new', random.integer(0, 4))));
    for (const attempt of this.attempts) this.#finishSoon(attempt);
    await this.#watch(kept);
    if (loss.endsLeases && leases > 0) throw new Error(`${leases} leases of the former cluster have remained`);
  }

  #leases(): number {
    const group = this.#cluster.homeOf(QUEUE);
    const { machine } = this.#cluster.leaderOf(group)!.cluster!.replicas.shard(group)!;
    return [...machine.queueIds()].flatMap(queue => machine.browser.leases(queue)).length;
  }

  #client(): Promise<ShellClient> {
    return this.#cluster.client(this.#cluster.running().find(({ isReady }) => isReady)!.name);
  }

  async #publish(kind: string, count: number, delayMs = 0): Promise<string[]> {
    const client = await this.#client();
    const jobs = Array.from({ length: count }, (_, i) => `${kind}-${this.#jobs.length + i}`);
    this.#jobs.push(...jobs);
    const dueMs = BigInt(Math.ceil(client.node.clock.wallMs() + delayMs));
    const headers = table(delayMs > 0 ? { [DELIVERY_TIME]: { type: 'int64', value: dueMs } } : {});
    await this.#cluster.world.until('publishes are allowed', () => client.connection.mayPublish);
    for (const job of jobs)
      client.publish(QUEUE, job, '', {
        headers: () => headers,
        properties: encodeProperties({ headers, messageId: job }),
      });
    await this.#cluster.world.until(`the ${kind} jobs are confirmed`, () => client.confirmedNumbers.size === count);
    return jobs;
  }

  #step(): void {
    const { world } = this.#cluster;
    for (const stream of this.streams) stream.step();
    if (world.nowMs >= this.#opensAtMs && this.streams.filter(one => one.brokeMs === undefined).length < WORKERS) {
      const stream = new LeasedStream(this.#cluster, this.#random, QUEUE, this.streams.length);
      this.streams.push(stream);
      void stream.open(10, attempt => {
        this.attempts.push(attempt);
        if (this.#isBack) this.#finishSoon(attempt);
      });
    }
    world.schedule(STEP_MS, () => this.#step());
  }

  #finishSoon(attempt: Attempt): void {
    this.#cluster.world.schedule(this.#random.integer(0, 6_000), () => {
      if (attempt.how === undefined) attempt.stream.finish(attempt, this.#random.next() < 0.25 ? 'fail' : 'settle');
    });
  }

  async #watch(kept: readonly string[]): Promise<void> {
    const { world } = this.#cluster;
    const client = await this.#client();
    const queue = client.gateway.topology.queue('/', QUEUE)!;
    for (const endMs = world.nowMs + FINISHED_MS_MAX; ; await world.run(CHECK_EVERY_MS)) {
      const asked = this.#jobs.map(job => messageStatus(client.gateway, queue, job, false));
      const states = await client.answer('the states', Promise.all(asked));
      for (const [i, job] of this.#jobs.entries()) this.#check(job, states[i]!);
      const open = kept.filter(job => states[this.#jobs.indexOf(job)]!.state !== 'done');
      if (open.length === 0) return;
      if (world.nowMs > endMs) throw new Error(`these jobs are not done: ${open}`);
    }
  }

  #check(job: string, { state, attempts, progress, resultAt }: MessageStatus): void {
    const runs = this.attempts.filter(one => one.job === job);
    const hasSucceeded = runs.some(({ how }) => how === 'settle');
    if (state === 'done' && !hasSucceeded) throw new Error(`${job} is done without a run of its own`);
    if (resultAt !== undefined && !hasSucceeded) throw new Error(`${job} has a result without a run of its own`);
    if (progress !== undefined && progress.percent !== numberOf(job))
      throw new Error(`${job} has a step of job ${progress.percent}`);
    // A worker that has got the job has not always seen it yet.
    const failures = state === 'running' || state === 'done' ? attempts - 1 : attempts;
    if (failures > runs.length) throw new Error(`${job} has failed ${failures} times in ${runs.length} runs`);
  }
}

/** Without `name`, the seeds take turns with the losses. In every third round, the upgrade from the previous release is not finished. */
export async function runLostEnd(seed: number, name = LOSS_NAMES[seed % LOSS_NAMES.length]!) {
  const loss: Loss = LOSSES[name];
  const isUpgrading = Math.floor(seed / LOSS_NAMES.length) % 3 === 2;
  const cluster = await ShellCluster.formed({
    seed,
    nodes: loss.nodes,
    version: isUpgrading ? OLDEST_VERSION : undefined,
  });
  const run = new LostEndRun(cluster, new SeededRandom(seed).fork('lost end'));
  const violation = await run.whole(loss).then(
    () => undefined,
    (error: Error) => error.message,
  );
  const renewals = run.streams.reduce((sum, stream) => sum + stream.renewals, 0);
  return { seed, loss: name, violation, runs: run.attempts.length, renewals };
}

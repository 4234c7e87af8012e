import { messageStatus } from '../../../src/broker/operators/message-status.ts';
import { SHARED_LIMIT, sharedLimitValue } from '../../../src/broker/policies/shared-limits.ts';
import { order } from '../../../src/broker/session/declaring/queue-orders.ts';
import { type Random, SeededRandom } from '../../../src/lib/random.ts';
import { OLDEST_VERSION } from '../../../src/lib/versions.ts';
import type { FieldValue } from '../../../src/message/field-table.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { checkInvariants } from '../../harness/queue/invariants.ts';
import { type Attempt, LeasedStream } from './leased-stream.ts';
import { ShellClient, ShellCluster } from './shell-cluster.ts';
import { pick } from './workload/worker.ts';

/**
 * Workers with leases (R41) on queues with random settings, while nodes, connections and workers fail, and an operator cancels jobs, releases
 * leases and moves queues. The checks know only the promises of `docs/reference/leases.md`.
 */

const FEATURES: Readonly<Record<string, FieldValue>> = {
  'x-group-header': text('group'),
  'x-shared-limit': text('bank'),
  'x-circuit-breaker': { type: 'int32', value: 3 },
};
/** Only the first two can cancel jobs, and only the last one can move. */
const QUEUES = ['tracked-a', 'tracked-b', 'moving'] as const;
const AT_ONCE = 8;
const JOBS = 40;
const GROUPS = 6;
const WORKERS = 2;
const CONCURRENCY = 3;
const WORK_MS = 60_000;
const STEP_MS = 100;
/** The time in which a shard notices that its leader is lost, or has closed a lease. */
const SLACK_MS = 3_000;
/** A node that is cut off can pass a renewal on until it is declared dead. */
const LATE_RENEWAL_MS = 10_000;

/** Nodes that come back get snapshots. */
const SHORT_LOGS = { entries: 20, trailingEntries: 1, trailingBytesMax: 0, catchUpBytesMax: 0 };

const groupOf = (job: string): string => job.slice(0, job.lastIndexOf('/'));

class LeasedRun {
  readonly #cluster: ShellCluster;
  readonly #random: Random;
  readonly #settings = new Map<string, Record<string, FieldValue>>();
  readonly #streams: LeasedStream[] = [];
  readonly #attempts: Attempt[] = [];
  /** The jobs that are neither done nor cancelled. */
  readonly #open = new Set<string>();
  /** For each lease of a dead worker: since when it is seen with the present leader. */
  readonly #orphans = new Map<LeasedStream, { readonly term: number; readonly sinceMs: number }>();
  /** The term of each shard, and when it was first seen. */
  readonly #terms = new Map<number, { readonly term: number; readonly sinceMs: number }>();
  /** The streams of killed workers whose sockets have closed at a healthy node. */
  readonly #closed = new Set<LeasedStream>();
  #outageUntilMs = 0;
  #isCalm = true;
  #isOver = false;
  readonly counts = { kept: 0, orphans: 0, cancels: 0, releases: 0, moves: 0 };
  violation: string | undefined;

  constructor(cluster: ShellCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
  }

  async whole(): Promise<void> {
    const { world } = this.#cluster;
    await this.#prepare();
    this.#step();
    const endMs = world.nowMs + WORK_MS;
    while (world.nowMs < endMs && this.violation === undefined) await this.#fault();
    this.#isOver = true;
    const isDone = () => this.#open.size === 0 && this.#leases().length === 0;
    for (let seconds = 0; !isDone() && this.violation === undefined; seconds++) {
      await world.run(1_000);
      if (seconds === 600) this.#violate(`${this.#leases().length} leases and these jobs remain: ${[...this.#open]}`);
    }
    this.counts.orphans = this.#orphans.size;
  }

  async #prepare(): Promise<void> {
    const client = await this.#cluster.client('node-0');
    const value = JSON.stringify(sharedLimitValue({ atOnce: AT_ONCE }));
    const parameter = { vhost: '/', component: SHARED_LIMIT, name: 'bank', value };
    await client.answer('set the limit', client.gateway.changeParameter({ kind: 'set-parameter', ...parameter }));
    for (const queue of QUEUES) {
      const settings = Object.fromEntries(Object.entries(FEATURES).filter(() => this.#random.next() < 0.5));
      if (queue !== 'moving') settings['x-track'] = text('1h');
      this.#settings.set(queue, settings);
      const declared = await client.declare(queue, { arguments: table(settings) });
      if (!declared.ok) throw new Error(JSON.stringify(declared));
      for (let i = 0; i < JOBS; i++) {
        const job = `${queue}/${i % GROUPS}/${i}`;
        const headers = table({ group: text(groupOf(job)) });
        client.publish(queue, job, '', {
          headers: () => headers,
          properties: encodeProperties({ headers, messageId: job }),
        });
        this.#open.add(job);
      }
    }
    await this.#cluster.world.until('all are confirmed', () => client.unanswered === 0);
  }

  #step(): void {
    for (const { broker, life } of this.#cluster.running()) if (!life.isPaused) broker.service?.checkTimeouts();
    for (const stream of this.#streams) stream.step();
    for (const queue of QUEUES) {
      if (this.#streams.filter(one => one.queue === queue && one.brokeMs === undefined).length === WORKERS) continue;
      const stream = new LeasedStream(this.#cluster, this.#random, queue, this.#streams.length);
      this.#streams.push(stream);
      void stream.open(CONCURRENCY, attempt => this.#begin(attempt));
    }
    if (!this.#isOver && this.#random.next() < 0.06) this.#disturb();
    this.#checkOrphans();
    this.#cluster.world.schedule(STEP_MS, () => this.#step());
  }

  #begin(attempt: Attempt): void {
    const { world } = this.#cluster;
    const { job, stream } = attempt;
    if (stream.owns(attempt)) this.#checkAlone(attempt);
    this.#attempts.push(attempt);
    const isBrief = this.#isOver || world.nowMs < this.#outageUntilMs;
    const longestMs = isBrief ? 200 : pick(this.#random, [2_000, 10_000, 45_000]);
    world.schedule(this.#random.integer(1, longestMs), () => {
      if (stream.isDead) return;
      const isFailure = world.nowMs < this.#outageUntilMs;
      if (stream.brokeMs !== undefined && stream.owns(attempt)) this.counts.kept++;
      if (!isFailure) this.#open.delete(job);
      stream.finish(attempt, isFailure ? 'fail' : 'settle');
    });
  }

  #checkAlone({ job, stream }: Attempt): void {
    const has = ({ queue }: LeasedStream, name: string): boolean => name in this.#settings.get(queue)!;
    const owned = this.#attempts.filter(one => one.stream.owns(one));
    const earlier = owned.find(one => one.job === job);
    if (earlier !== undefined)
      this.#violate(`${job} ${earlier.how ? 'runs again after it was done' : 'has two holders'}`);
    const running = owned.filter(({ how }) => how === undefined);
    if (has(stream, 'x-group-header') && running.some(one => groupOf(one.job) === groupOf(job)))
      this.#violate(`${job} runs together with another job of its group`);
    if (has(stream, 'x-shared-limit') && running.filter(one => has(one.stream, 'x-shared-limit')).length >= AT_ONCE)
      this.#violate(`${job} exceeds the shared limit`);
  }

  #leaders() {
    return this.#cluster.running().flatMap(({ cluster, life }) =>
      (life.isPaused ? [] : (cluster?.replicas.metadata.machine.shards.groups ?? [])).flatMap(group => {
        const shard = cluster!.replicas.shard(group);
        return shard?.driver.isServing ? [{ group, machine: shard.machine, term: shard.driver.raft.term }] : [];
      }),
    );
  }

  #leases() {
    return this.#leaders().flatMap(({ group, machine, term }) =>
      [...machine.queueIds()]
        .flatMap(queue => machine.browser.leases(queue))
        .map(({ id }) => ({ stream: this.#streams[id]!, group, term })),
    );
  }

  #checkOrphans(): void {
    const { nowMs } = this.#cluster.world;
    for (const { group, term } of this.#leaders())
      if (term > (this.#terms.get(group)?.term ?? 0)) this.#terms.set(group, { term, sinceMs: nowMs });
    for (const { stream, group, term } of this.#leases()) {
      const leader = this.#terms.get(group)!;
      if (!stream.isDead || term < leader.term) continue;
      if (this.#orphans.get(stream)?.term !== term) this.#orphans.delete(stream);
      const { sinceMs } = this.#orphans.getOrInsertComputed(stream, () => ({ term, sinceMs: nowMs }));
      const isShort = this.#closed.has(stream) && sinceMs < stream.brokeMs! + 500;
      const leaseMs = isShort && leader.sinceMs < stream.brokeMs! ? 5_000 : 30_000;
      if (nowMs > sinceMs + leaseMs + SLACK_MS + (stream.renewals > 0 ? LATE_RENEWAL_MS : 0))
        this.#violate(`a lease has outlived its worker by ${Math.round(nowMs - sinceMs)} ms`);
    }
  }

  #disturb(): void {
    const random = this.#random;
    const stream = pick(
      random,
      this.#streams.filter(({ running, isDead }) => running.size > 0 && !isDead),
    );
    if (stream === undefined) return;
    const draw = random.next();
    if (draw < 0.35) stream.close(pick(random, [0, 0, 20_000]));
    else if (draw < 0.5) {
      if (this.#isCalm && stream.brokeMs === undefined) this.#closed.add(stream);
      stream.isDead = true;
      stream.close();
    } else if (draw < 0.55) this.#outageUntilMs = this.#cluster.world.nowMs + 3_000;
    else void this.#operate(stream, pick(random, [...stream.running]).job, draw < 0.65);
  }

  async #operate(stream: LeasedStream, job: string, isRelease: boolean): Promise<void> {
    const node = this.#cluster.leaderOf() && this.#cluster.leaderOf(this.#cluster.homeOf(stream.queue));
    if (!node?.isReady || node.life.isPaused) return;
    const { session, gateway } = await ShellClient.connect(this.#cluster, node);
    const queue = gateway.topology.queue('/', stream.queue)!;
    if (isRelease) {
      if (stream.brokeMs === undefined) return;
      stream.released();
      if ((await session.orderQueue(stream.queue, order('releaseLease', stream.key[0]))).ok) this.counts.releases++;
    } else if (stream.queue === 'moving') {
      const { members, replicas, self } = node.cluster!;
      const others = replicas.metadata.machine.shards.groups.filter(one => one !== this.#cluster.homeOf('moving'));
      const move = { queue: queue.id, to: pick(this.#random, others), mayWait: true };
      if ((await members.queueMoves.move(move, self)) === undefined) this.counts.moves++;
    } else {
      this.#open.delete(job);
      if ((await messageStatus(gateway, queue, job, true))?.isCancelled) this.counts.cancels++;
    }
  }

  async #fault(): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random];
    const { world } = cluster;
    await world.run(random.integer(1_000, 8_000));
    for (const { machine } of this.#leaders()) checkInvariants(machine);
    this.#isCalm = false;
    const { name, life } = cluster.node(pick(random, cluster.names));
    const kind = pick(random, ['kill', 'lost disk', 'freeze', 'partition', 'kill all'] as const);
    const losesDisk = kind === 'lost disk' && cluster.isRedundant;
    if (kind === 'freeze') world.pause(life);
    else if (kind === 'partition') cluster.isolate(name, random.integer(1, 4_000));
    else
      for (const one of kind === 'kill all' ? cluster.names : [name])
        cluster.kill(one, pick(random, ['process', 'power'] as const));
    if (losesDisk) cluster.replaceDisk(name);
    await world.run(random.integer(100, 15_000));
    if (kind === 'freeze') world.resume(life);
    cluster.healAll();
    for (const one of cluster.names) if (cluster.node(one).life.isOver) cluster.start(one);
    await cluster.allReady();
    await world.run(1_000);
    this.#isCalm = true;
  }

  #violate(what: string): void {
    this.violation ??= `${this.#cluster.world.nowMs.toFixed(0)} ms: ${what}`;
  }
}

/** Every fourth cluster finishes an upgrade while its first jobs run. */
export async function runLeased(seed: number) {
  const version = seed % 4 === 0 ? OLDEST_VERSION : undefined;
  const cluster = await ShellCluster.formed({
    seed,
    version,
    change: given => ({
      ...given,
      finishUpgradeAfterMs: 2_000,
      replica: { ...given.replica, checkpoints: { ...given.replica.checkpoints, ...SHORT_LOGS } },
    }),
  });
  const run = new LeasedRun(cluster, new SeededRandom(seed).fork('leased'));
  await run.whole().catch((error: Error) => {
    run.violation ??= error.stack;
  });
  const snapshots = cluster.log.filter(line => line.includes('installed a snapshot')).length;
  return { seed, violation: run.violation, ...run.counts, snapshots };
}

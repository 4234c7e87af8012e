import { failureIn } from '../../broker/operators/problem.ts';
import { locationsOf } from '../../broker/records/topology-records.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { SEVERAL } from '../../message/failure-reason.ts';
import { Settlement } from '../../queue/commands/commands.ts';
import type { RecentAttempts, RecentFailure } from '../../queue/state/recent-attempts.ts';
import type { QueuedMessage } from '../../queue/views/browse.ts';
import type { WaitingMessages } from '../../queue/views/explain.ts';
import type { ClusterQueries } from '../rows/cluster-queries.ts';
import { type DueWork, REPORTED_MAX, STALLED_MS } from './due-work.ts';
import {
  FAIL_INSTEAD,
  type LedQueue,
  loopingJobOf,
  type RepeatedJob,
  repeatedJobIn,
  stillQueued,
} from './repeated-jobs.ts';

/**
 * A queue whose jobs only fail is busy, so its deliveries are no sign of progress. The leader reads `RecentAttempts` in each
 * round instead. A series of failures ends with a success in any partition, a pause or an open circuit, or when the work is gone.
 */

/** The number of failing queues between two turns of the event loop (R10). */
const QUEUES_PER_TURN = 20;

export interface FailingJobsDependencies {
  readonly queries: Pick<ClusterQueries, 'ask'>;
  readonly nextTurn: () => Promise<void>;
}

/** Shard times. */
interface Series {
  /** Failures up to this time belong to earlier series. */
  afterMs: number;
  /** The first known failure. */
  sinceMs: number;
}

/** Finds the queues led by this node whose jobs only fail, and single jobs that fail again and again. */
export class FailingJobs {
  readonly #node: ClusterNode;
  readonly #deps: FailingJobsDependencies;
  readonly #series = new WeakMap<Readonly<RecentAttempts>, Series>();
  repeated: readonly RepeatedJob[] = [];

  constructor(node: ClusterNode, deps: FailingJobsDependencies) {
    this.#node = node;
    this.#deps = deps;
  }

  /** Called once in each round. */
  async *list(): AsyncGenerator<DueWork> {
    const repeated: RepeatedJob[] = [];
    for (const [i, queue] of [...this.#candidates()].entries()) {
      if (i % QUEUES_PER_TURN === 0) await this.#deps.nextTurn();
      const { leader, id, attempts } = queue;
      const counts = leader.machine.queueCounts(id);
      const isHeld = counts === undefined || (counts.pausedSinceMs ?? counts.circuitOpenSinceMs) !== undefined;
      if (isHeld || isGone(queue)) this.#series.set(attempts, { afterMs: attempts.last?.atMs ?? 0, sinceMs: 0 });
      if (isHeld) continue;
      const job = repeated.length < REPORTED_MAX ? await repeatedJobIn(this.#node, queue) : undefined;
      if (job !== undefined) repeated.push(job);
      const work = this.#onlyFails(attempts) ? await this.#workOf(queue) : undefined;
      if (work !== undefined) yield work;
    }
    this.repeated = repeated;
  }

  *#candidates(): Generator<LedQueue> {
    const { topology } = this.#node.replicas.metadata.machine;
    for (const leader of this.#node.shardLeaders()) {
      for (const id of leader.isServing ? leader.machine.queueIds() : []) {
        const attempts = leader.machine.browser.attempts(id);
        if (attempts === undefined) continue;
        const hasRepeated = (attempts.repeated ?? loopingJobOf(attempts, leader.timeMs)) !== undefined;
        if (!hasRepeated && !this.#onlyFails(attempts)) continue;
        const record = topology.queueById(id);
        if (record !== undefined)
          yield { leader, id, whole: topology.queueById(record.partOf ?? id) ?? record, attempts };
      }
    }
  }

  #onlyFails(attempts: Readonly<RecentAttempts>): boolean {
    const { last, succeededMs } = attempts;
    return last !== undefined && last.atMs > succeededMs && last.atMs > (this.#series.get(attempts)?.afterMs ?? 0);
  }

  async #workOf({ leader: { machine }, id, whole, attempts }: LedQueue): Promise<DueWork | undefined> {
    const asked = locationsOf(whole).map(location =>
      this.#deps.queries.ask('explanation', { ...location, isPart: true }, {}),
    );
    const partitions = await Promise.all(asked);
    const series = this.#series.get(attempts) ?? { afterMs: 0, sinceMs: 0 };
    this.#series.set(attempts, series);
    // A leader that does not respond may have had a success.
    if (!partitions.every(partition => partition !== undefined)) return undefined;
    series.afterMs = Math.max(series.afterMs, attempts.succeededMs, ...partitions.map(one => one.succeededMs));
    if (!this.#onlyFails(attempts)) return undefined;

    const last = attempts.last!;
    const jobs = attempts.jobs.filter(({ atMs }) => atMs > series.afterMs);
    if (series.sinceMs <= series.afterMs) series.sinceMs = (jobs[0] ?? last).atMs;
    const waiting = partitions.flatMap(partition => partition.waiting);
    const counts = jobs.length === SEVERAL || doOthersWait(stillQueued(machine, id, jobs), waiting);
    const triedMs = counts ? last.atMs - series.sinceMs : 0;
    const { vhost, name } = whole;
    const failure = failureIn({ vhost, queues: [name] }, 'last', reasonOf(last));
    const reason = 'every attempt has failed';
    const remedy = last.releases > 0 ? FAIL_INSTEAD : undefined;
    return { kind: 'jobs', vhost, name, id: `${id} ${series.sinceMs}`, done: 0, triedMs, reason, remedy, ...failure };
  }
}

/** Requeued jobs are gone when they have left the queue. Others are gone after a minute, unless further jobs or their retries follow. */
function isGone({ leader: { machine, timeMs }, id, attempts: { last, jobs } }: LedQueue): boolean {
  if (last === undefined || stillQueued(machine, id, jobs).length > 0) return false;
  if (last.end === 'requeued') return true;
  const { ready, unacked, resting } = machine.queueCounts(id)!;
  return timeMs - last.atMs >= STALLED_MS && ready + unacked + (last.end === 'acknowledged' ? resting : 0) === 0;
}

function doOthersWait(failed: readonly QueuedMessage[], waiting: readonly WaitingMessages[]): boolean {
  if (failed.length === 0) return false;
  // A delayed job holds up only its group.
  if (failed.every(({ restsUntilMs }) => restsUntilMs !== undefined))
    return waiting.some(({ reason }) => reason === 'group-pause');
  const ready = waiting.filter(({ reason }) => reason !== 'delay' && reason !== 'release');
  return ready.reduce((sum, { messages }) => sum + messages, 0) > failed.filter(({ isReady }) => isReady).length;
}

function reasonOf({ attempt, outcome }: RecentFailure): string {
  if (attempt?.reason) return attempt.reason;
  if (outcome === Settlement.lost) return 'consumer disconnected';
  if (outcome === Settlement.released) return 'requeued without counting as a failure';
  const verb = outcome === Settlement.discard ? 'rejected' : 'failed';
  return `${verb} without a reason${attempt?.worker ? ` in ${attempt.worker}` : ''}`;
}

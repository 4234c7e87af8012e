import type { ClusterState } from '../../broker/operators/cluster-state.ts';
import { STALLED } from '../../broker/operators/problem.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { ClusterQueries } from '../rows/cluster-queries.ts';
import { type DueInShardsDependencies, dueInShards } from './due-in-shards.ts';
import { DueServices, type DueServicesDependencies } from './due-services.ts';
import {
  aboutOf,
  type DueWork,
  REPORTED_MAX,
  ROUND_MS,
  STALLED_MS,
  type StalledWork,
  stalledProblem,
  TRIED_MS,
} from './due-work.ts';
import type { FailingJobs } from './failing-jobs.ts';

/**
 * Work can stop for causes that nobody has foreseen, and then it does not say so. So one rule reports the symptom: work
 * that is due, and whose counter has not changed for a minute. Only a success is progress: work whose attempts fail is
 * reported when it has also been tried for that minute.
 *
 * In each round, the sources list the work that is due. They take it from the replicated state, so work that no node
 * does is due, too. Work that is missing in a round is forgotten.
 *
 * The minute is counted in rounds, so a node that was suspended itself reports nothing when it continues. A round does
 * not count while a known problem explains the standstill.
 */

export interface StallWatchDependencies {
  readonly sources: readonly (() => AsyncIterable<DueWork>)[];
  readonly state: () => Promise<ClusterState>;
  readonly clock: Pick<Clock, 'every' | 'wallMs'>;
  readonly logger: Logger;
}

/** Returns the watch of a node over the queues that it leads, and over the services of the cluster. */
export function newStallWatch(
  node: ClusterNode,
  jobs: FailingJobs,
  deps: DueInShardsDependencies &
    DueServicesDependencies &
    Pick<StallWatchDependencies, 'clock' | 'logger'> & { readonly queries: Pick<ClusterQueries, 'state'> },
): StallWatch {
  const services = new DueServices(node, deps);
  const sources = [() => dueInShards(node, deps), () => jobs.list(), () => services.list()];
  return new StallWatch({ ...deps, sources, state: () => deps.queries.state() });
}

interface Watched {
  readonly work: DueWork;
  /** The last counter that a node has reported. */
  readonly done: number | undefined;
  readonly sinceMs: number;
  /** The time of the rounds without progress that count. */
  readonly stillMs: number;
}

/** Finds work that stands still. */
export class StallWatch {
  readonly #deps: StallWatchDependencies;
  #watched: ReadonlyMap<string, Watched> = new Map();
  #stalled: ReadonlyMap<string, StalledWork> = new Map();
  #cancel = (): void => {};
  #isBusy = false;

  constructor(deps: StallWatchDependencies) {
    this.#deps = deps;
  }

  start(): void {
    this.#cancel = this.#deps.clock.every(ROUND_MS, () => void this.#round());
  }

  close(): void {
    this.#cancel();
  }

  get stalled(): readonly StalledWork[] {
    return [...this.#stalled.values()];
  }

  async #round(): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    const { sources, clock } = this.#deps;
    const watched = new Map<string, Watched>();
    const stalled = new Map<string, StalledWork>();
    let state: ClusterState | undefined;
    for (const source of sources) {
      for await (const work of source()) {
        const key = JSON.stringify([work.kind, work.vhost, work.name, work.id]);
        const before = this.#watched.get(key);
        const done = work.done ?? before?.done;
        // Work that starts again counts from 0, which is no progress.
        if (before === undefined || (done !== before.done && done !== 0)) {
          watched.set(key, { work, done, sinceMs: clock.wallMs(), stillMs: 0 });
          continue;
        }
        const isTried = (work.triedMs ?? TRIED_MS) >= TRIED_MS;
        if (isTried) state ??= await this.#deps.state();
        const counts = !isTried || !isExplained(work, state!);
        const now = { ...before, work, done, stillMs: before.stillMs + (counts ? ROUND_MS : 0) };
        watched.set(key, now);
        if (isTried && counts && now.stillMs >= Math.max(STALLED_MS, work.stepMs ?? 0)) this.#report(stalled, key, now);
      }
    }
    this.#watched = watched;
    this.#stalled = stalled;
    this.#isBusy = false;
  }

  #report(
    stalled: Map<string, StalledWork>,
    key: string,
    { work: { kind, vhost, name, reason, remedy, failure, triedMs }, sinceMs }: Watched,
  ): void {
    if ([...stalled.values()].filter(other => other.kind === kind).length === REPORTED_MAX) return;
    const isFailing = triedMs !== undefined;
    const work = {
      kind,
      vhost,
      name,
      reason,
      sinceMs,
      ...(remedy && { remedy }),
      ...(failure && { failure }),
      isFailing,
    };
    stalled.set(key, work);
    if (!this.#stalled.has(key)) this.#deps.logger.error({ vhost }, stalledProblem(work).text);
  }
}

/** Whether a problem says that the same object does not work, or that publishes are stopped. All work but deliveries may need publishes. */
function isExplained(work: DueWork, { problems, nodes, shards, standbys }: ClusterState): boolean {
  const { kind, vhost, name } = aboutOf(work);
  const isNamed = problems.some(
    ({ level, about, kind: code }) =>
      (level === 'error' ? code !== STALLED : code === 'held-groups') &&
      about?.kind === kind &&
      about.vhost === vhost &&
      about.name === name,
  );
  const arePublishesStopped =
    nodes.some(({ diskAlarm, memoryAlarm }) => diskAlarm || memoryAlarm) ||
    shards.some(({ leader }) => leader === undefined) ||
    standbys.some(({ isPrepared, isHandedOver }) => isPrepared || isHandedOver);
  return isNamed || (arePublishesStopped && work.kind !== 'deliveries');
}

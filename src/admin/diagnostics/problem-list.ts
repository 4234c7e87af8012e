import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { ClusterState } from '../../broker/operators/cluster-state.ts';
import type { Problem } from '../../broker/operators/problem.ts';
import { RESTORE, unfinishedIn } from '../../broker/policies/restore-note.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import type { Clock } from '../../lib/clock.ts';
import { waitingSchedules } from '../../service-definitions/schedule/progress.ts';
import { moveIn } from '../../service-definitions/shovel/move.ts';
import { CachedResponse } from '../lists/cached-response.ts';
import type { QueueRow } from '../rows/cluster-queries.ts';
import type { FailedJobs } from './failed-jobs.ts';
import type { FailedQueues } from './failed-queues.ts';
import { findingsIn } from './findings.ts';
import { idlePolicies } from './idle-policies.ts';
import { type PlacedFinding, problemsOf } from './problems.ts';
import { upgradeBreaks } from './upgrade-breaks.ts';

/** The maximum number of findings in all vhosts, and how long they are cached, because each search checks every queue and binding. */
const FINDINGS_MAX = 1_000;
const FINDINGS_KEPT_MS = 30_000;

/** How long the list of failed messages is cached. It checks every queue, too, and reads some messages. */
const FAILED_KEPT_MS = 10_000;

type QueueInVhost = Pick<QueueRecord, 'vhost' | 'name'>;
const keyOf = ({ vhost, name }: QueueInVhost): string => JSON.stringify([vhost, name]);

interface ProblemListDependencies {
  readonly failed: Pick<FailedQueues, 'all' | 'ends' | 'jobs'>;
  readonly gateway: Pick<ClusterGateway, 'version' | 'topology' | 'settings' | 'router' | 'parameters'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly agreedMs: () => number;
  readonly nextTurn: () => Promise<void>;
}

/** The problems in the whole cluster. */
export class ProblemList {
  readonly #deps: ProblemListDependencies;
  readonly #state: () => Promise<ClusterState>;
  readonly #findings: CachedResponse<readonly PlacedFinding[]>;
  readonly #failed: CachedResponse<ReadonlySet<string>>;
  readonly #failedJobs: CachedResponse<readonly FailedJobs[]>;
  readonly #ofParameters: CachedResponse<readonly Problem[]>;
  /** The version of the parameters that `#ofParameters` reflects. */
  #policyVersion = 0;

  constructor(deps: ProblemListDependencies, state: () => Promise<ClusterState>) {
    this.#deps = deps;
    this.#state = state;
    this.#findings = new CachedResponse(deps.clock, () => this.#findAll(), FINDINGS_KEPT_MS);
    this.#failedJobs = new CachedResponse(deps.clock, () => deps.failed.jobs());
    this.#ofParameters = new CachedResponse(deps.clock, async () => [
      ...(await upgradeBreaks(deps)),
      ...(await idlePolicies(deps)),
    ]);
    const keysOf = (queues: readonly QueueInVhost[]): ReadonlySet<string> => new Set(queues.map(keyOf));
    this.#failed = new CachedResponse(deps.clock, async () => keysOf(await deps.failed.all()), FAILED_KEPT_MS);
  }

  /** Returns the problems, errors first. `given` is the state of the cluster, if the caller already has it. */
  async all(given?: ClusterState): Promise<Problem[]> {
    const { gateway, agreedMs } = this.#deps;
    const state = given ?? (await this.#state());
    const work = {
      failedJobs: await this.failedJobs(),
      move: moveIn(gateway.parameters),
      restore: unfinishedIn(gateway.parameters.get(RESTORE)?.value ?? ''),
      waitingSchedules: waitingSchedules(gateway.parameters, agreedMs()),
    };
    // The state contains the numbers of messages. `failed.all` would leave out queues whose leader does not answer.
    const ends = new Set((await this.#deps.failed.ends()).map(keyOf));
    const isEnd = (queue: QueueInVhost): boolean => ends.has(keyOf(queue));
    if (this.#policyVersion !== gateway.parameters.version) this.#ofParameters.forget();
    this.#policyVersion = gateway.parameters.version;
    const problems = [...state.problems, ...(await this.#ofParameters.get())];
    return problemsOf({ ...state, problems }, await this.#findings.get(), isEnd, work);
  }

  /** Returns the jobs that failed for good. */
  failedJobs(): Promise<readonly FailedJobs[]> {
    return this.#failedJobs.get();
  }

  /** Returns a function that says whether a queue contains dead letters of other queues. Its data is some seconds old. */
  async failed(): Promise<(queue: QueueInVhost) => boolean> {
    const places = await this.#failed.get();
    return queue => places.has(keyOf(queue));
  }

  /** Does not report missing consumers, because the state of the cluster shows where they matter. */
  async #findAll(): Promise<PlacedFinding[]> {
    const { gateway, nextTurn } = this.#deps;
    const all: PlacedFinding[] = [];
    const uncounted = (record: QueueRecord): QueueRow => ({ record, counts: undefined, leader: undefined });
    for (const vhost of gateway.topology.vhosts()) {
      const found = await findingsIn(gateway, vhost, uncounted, nextTurn);
      all.push(...found.map(finding => ({ ...finding, vhost })));
      if (all.length >= FINDINGS_MAX) break;
      await nextTurn();
    }
    return all;
  }
}

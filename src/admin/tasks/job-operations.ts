/**
 * Handles an application's request to retry or purge jobs, by starting a bulk operation (a task). The task's id is derived from the request's id. So
 * a client that repeats the request finds the same task, and does not start a second one.
 */

import type { SessionAccess } from '../../broker/access/session-access.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { JOB_ID } from '../../broker/operators/message-search.ts';
import { parseShown } from '../../broker/operators/shown-queues.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { includesRetrying, jobStateNamed, PURGED_STATES, type StateFilter } from '../../http-api/job-states.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { failedQueueOf } from '../../message/failed-queue.ts';
import type { TaskEnd, TaskKey } from '../../service-definitions/task.ts';
import type { StateReads } from '../messages/state-reads.ts';
import type { ClusterQueries } from '../rows/cluster-queries.ts';
import type { RedriveOrder, Redrives } from './redrives.ts';
import type { TaskAdministration } from './task-administration.ts';

/** The maximum time for which one request waits for its task to end. */
const WAIT_MS = 2_000;

export interface JobOperationRequest {
  readonly user: string;
  readonly requestId: string;
  /** From the dry run of the same bulk operation. */
  readonly shown?: string | undefined;
  readonly state: StateFilter;
  readonly id: string | undefined;
}

export interface JobOperationDependencies {
  readonly gateway: Pick<ClusterGateway, 'topology'>;
  readonly queries: Pick<ClusterQueries, 'lineage'>;
  readonly states: Pick<StateReads, 'jobIdOf'>;
  readonly tasks: Pick<TaskAdministration, 'ended' | 'unfinished'>;
  readonly redrives: Pick<Redrives, 'delete' | 'holdsJobs' | 'redrive' | 'retry'>;
}

export class JobOperations {
  readonly #deps: JobOperationDependencies;

  constructor(deps: JobOperationDependencies) {
    this.#deps = deps;
  }

  /**
   * Returns the number of jobs that were made ready again. Returns undefined if the task is still running or has not begun; the client must
   * then repeat its request.
   */
  async retry(
    access: SessionAccess,
    jobs: QueueRecord,
    request: JobOperationRequest,
  ): Promise<Result<number | undefined>> {
    const [{ redrives }, { vhost, name }, { state, id }] = [this.#deps, jobs, request];
    if (state !== 'failed' && !includesRetrying(state))
      return invalid(`only failed jobs and those that wait for a retry can be retried, not those that are ${state}`);
    const refused = access.store(name);
    if (refused !== undefined) return failed(refused);
    const jobId = id === undefined ? undefined : await this.#deps.states.jobIdOf(access, vhost, name, id);
    if (jobId?.ok === false) return jobId;
    const where = jobId ? { [JOB_ID]: jobId.value } : {};
    return this.#run(access, jobs, request, 'retry', order =>
      order.queue === name
        ? redrives.retry({ ...order, search: { where, ...(state === 'failed' && { jobState: state }) } })
        : redrives.redrive({ ...order, search: { where }, to: name }),
    );
  }

  /** Deletes the jobs in one state, and returns their number like `retry`. */
  async purge(
    access: SessionAccess,
    jobs: QueueRecord,
    request: Omit<JobOperationRequest, 'id'>,
  ): Promise<Result<number | undefined>> {
    const { state } = request;
    if (!PURGED_STATES.some(purged => purged === jobStateNamed(state)))
      return invalid(`jobs that are ${state} cannot be purged; state must be one of ${PURGED_STATES.join(', ')}`);
    return this.#run(access, jobs, request, 'purge', order =>
      this.#deps.redrives.delete({ ...order, search: { jobState: state } }),
    );
  }

  /** Runs a task in each queue that has jobs in the state, one after the other, and adds up their numbers. */
  async #run(
    access: SessionAccess,
    { vhost, name }: QueueRecord,
    { user, requestId, state, shown }: Omit<JobOperationRequest, 'id'>,
    operation: string,
    start: (order: RedriveOrder) => Promise<Result<TaskKey>>,
  ): Promise<Result<number | undefined>> {
    const { gateway, queries, redrives } = this.#deps;
    const holds = state === 'failed' ? await redrives.holdsJobs(vhost, name) : succeeded(false);
    if (!holds.ok) return holds;
    const queues = state === 'failed' ? [...(holds.value ? [name] : []), failedQueueOf(name)] : [name];
    const refused = queues.map(queue => access.queue('read', queue)).find(error => error !== undefined);
    if (refused !== undefined) return failed(refused);
    // A dry run has shown the jobs of one queue.
    const bound = shown === undefined ? undefined : parseShown(shown, queries.lineage());
    const isShown = (queue: string): boolean =>
      bound?.ok === true && String(gateway.topology.queue(vhost, queue)?.id) in bound.value.counts;
    let count = 0;
    for (const queue of queues.some(isShown) ? queues.filter(isShown) : queues) {
      if (gateway.topology.queue(vhost, queue) === undefined) continue;
      const order = { vhost, queue, user, requestId, shown };
      const end = await this.#ended(await start(order), order, operation);
      if (!end.ok) return end;
      if (end.value === undefined) return succeeded(undefined);
      count += (end.value.done ?? 0) - (end.value.cancelled ?? 0);
    }
    return succeeded(count);
  }

  /** Returns undefined if the client must repeat its request. */
  async #ended(
    started: Result<TaskKey>,
    { vhost, queue, user }: RedriveOrder,
    operation: string,
  ): Promise<Result<TaskEnd | undefined>> {
    const { tasks } = this.#deps;
    if (!started.ok) {
      // The start may have been refused because another task runs on this queue. If that task is this user's, or ends within `WAIT_MS`,
      // ask the client to repeat its request. Otherwise return the refusal.
      const other = tasks.unfinished().find(task => task.vhost === vhost && task.order.queue === queue);
      if (other === undefined) return started;
      const hasEnded = (await tasks.ended(other, WAIT_MS)) !== undefined;
      return hasEnded || other.order.user === user ? succeeded(undefined) : started;
    }
    const end = await tasks.ended(started.value, WAIT_MS);
    return end?.state === 'failed'
      ? invalid(`the ${operation} has ended after ${(end.done ?? 0) - (end.cancelled ?? 0)} jobs: ${end.reason}`)
      : succeeded(end);
  }
}

/**
 * Handles an application's request to retry or purge jobs, by starting a bulk operation (a task). The task's id is derived from the request's id. So
 * a client that repeats the request finds the same task, and does not start a second one.
 */

import type { SessionAccess } from '../../broker/access/session-access.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { JOB_ID } from '../../broker/operators/message-search.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { includesRetrying, jobStateNamed, PURGED_STATES, type StateFilter } from '../../http-api/job-states.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { failedQueueOf } from '../../message/failed-queue.ts';
import type { TaskEnd, TaskKey } from '../../service-definitions/task.ts';
import type { StateReads } from '../messages/state-reads.ts';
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
  readonly states: Pick<StateReads, 'jobIdOf'>;
  readonly tasks: Pick<TaskAdministration, 'ended' | 'unfinished'>;
  readonly redrives: Pick<Redrives, 'delete' | 'redrive' | 'retry'>;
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
    { vhost, name }: QueueRecord,
    { user, requestId, state, id, shown }: JobOperationRequest,
  ): Promise<Result<number | undefined>> {
    const { gateway, redrives } = this.#deps;
    if (state !== 'failed' && !includesRetrying(state))
      return invalid(`only failed jobs and those that wait for a retry can be retried, not those that are ${state}`);
    const queue = state === 'failed' ? failedQueueOf(name) : name;
    const refused = access.queue('read', queue) ?? access.store(name);
    if (refused !== undefined) return failed(refused);
    if (gateway.topology.queue(vhost, queue) === undefined) return succeeded(0);
    const jobId = id === undefined ? undefined : await this.#deps.states.jobIdOf(access, vhost, name, id);
    if (jobId?.ok === false) return jobId;
    const order = { vhost, queue, user, requestId, shown, search: { where: jobId ? { [JOB_ID]: jobId.value } : {} } };
    const started = await (state === 'failed' ? redrives.redrive({ ...order, to: name }) : redrives.retry(order));
    const end = await this.#ended(started, order, 'retry');
    return end.ok ? succeeded(end.value && (end.value.done ?? 0) - (end.value.cancelled ?? 0)) : end;
  }

  /** Deletes the jobs in one state, and returns their number like `retry`. */
  async purge(
    access: SessionAccess,
    { vhost, name }: QueueRecord,
    { user, requestId, state, shown }: Omit<JobOperationRequest, 'id'>,
  ): Promise<Result<number | undefined>> {
    const { gateway, redrives } = this.#deps;
    if (!PURGED_STATES.some(purged => purged === jobStateNamed(state)))
      return invalid(`jobs that are ${state} cannot be purged; state must be one of ${PURGED_STATES.join(', ')}`);
    const queue = state === 'failed' ? failedQueueOf(name) : name;
    const refused = access.queue('read', queue);
    if (refused !== undefined) return failed(refused);
    if (gateway.topology.queue(vhost, queue) === undefined) return succeeded(0);
    const order = { vhost, queue, user, requestId, shown, search: { jobState: state } };
    const end = await this.#ended(await redrives.delete(order), order, 'purge');
    return end.ok ? succeeded(end.value && (end.value.done ?? 0)) : end;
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
      // tell the client to repeat its request. Otherwise return the refusal.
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

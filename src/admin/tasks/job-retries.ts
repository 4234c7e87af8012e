/**
 * Handles an application's request to retry jobs, by starting a bulk operation (a task). The task's id is derived from the request's id. So
 * a client that repeats the request finds the same task, and does not start a second one.
 */

import type { SessionAccess } from '../../broker/access/session-access.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { JOB_ID } from '../../broker/operators/message-search.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { includesRetrying, type StateFilter } from '../../http-api/job-states.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { failedQueueOf } from '../../message/failed-queue.ts';
import type { StateReads } from '../messages/state-reads.ts';
import type { Redrives } from './redrives.ts';
import type { TaskAdministration } from './task-administration.ts';

/** The maximum time for which one request waits for its task to end. */
const WAIT_MS = 2_000;

export interface JobRetryRequest {
  readonly user: string;
  readonly requestId: string;
  /** From the dry run of a redrive of the dead-letter queue, or of a retry. */
  readonly shown?: string | undefined;
  readonly state: StateFilter;
  readonly id: string | undefined;
}

export interface JobRetryDependencies {
  readonly gateway: Pick<ClusterGateway, 'topology'>;
  readonly states: Pick<StateReads, 'jobIdOf'>;
  readonly tasks: Pick<TaskAdministration, 'ended' | 'unfinished'>;
  readonly redrives: Pick<Redrives, 'redrive' | 'retry'>;
}

export class JobRetries {
  readonly #deps: JobRetryDependencies;

  constructor(deps: JobRetryDependencies) {
    this.#deps = deps;
  }

  /**
   * Returns the number of jobs that were made ready again. Returns undefined if the task is still running or has not begun; the client must
   * then repeat its request.
   */
  async retry(
    access: SessionAccess,
    { vhost, name }: QueueRecord,
    { user, requestId, state, id, shown }: JobRetryRequest,
  ): Promise<Result<number | undefined>> {
    const { gateway, tasks, redrives } = this.#deps;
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
    if (!started.ok) {
      // The start may have been refused because another task runs on this queue. If that task is this user's, or ends within `WAIT_MS`,
      // tell the client to repeat its request. Otherwise return the refusal.
      const other = tasks.unfinished().find(task => task.vhost === vhost && task.order.queue === queue);
      if (other === undefined) return started;
      const hasEnded = (await tasks.ended(other, WAIT_MS)) !== undefined;
      return hasEnded || other.order.user === user ? succeeded(undefined) : started;
    }
    const end = await tasks.ended(started.value, WAIT_MS);
    if (end === undefined) return succeeded(undefined);
    const retried = (end.done ?? 0) - (end.cancelled ?? 0);
    return end.state === 'failed'
      ? invalid(`the retry has ended after ${retried} jobs: ${end.reason}`)
      : succeeded(retried);
  }
}

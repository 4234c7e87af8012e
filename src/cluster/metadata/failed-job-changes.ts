/**
 * Policies spare the queues that get the failed jobs of job queues (`broker/policies/failed-job-targets.ts`). Shards take only settings with
 * a higher revision, so the revision must rise when a queue becomes such a target. A queue that ceases to be one still has the failed jobs,
 * and a parameter records that.
 */
import type { FailedJobTargets, JobQueuesByTarget } from '../../broker/policies/failed-job-targets.ts';
import { QUEUE_SETTINGS } from '../../broker/policies/parameter-records.ts';
import { failedJobsSettings } from '../../broker/policies/queue-settings.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { failedQueueOf } from '../../message/failed-queue.ts';
import type { MetadataState } from './metadata-pages.ts';

type State = Pick<MetadataState, 'parameters' | 'topology' | 'version'>;

/** Runs a change of exchanges or bindings. */
export function changeRouting<T>(state: State, targets: FailedJobTargets, vhost: string, change: () => T): T {
  if (state.version < VERSIONS.v2_0_0) return change();
  const before = targets.current(vhost);
  const result = change();
  const after = targets.current(vhost);
  if (countOf(after) > countOf(before)) state.parameters.settingsChanged(vhost);
  for (const [name, jobQueues] of before) if (!after.has(name)) recordFailedJobs(state, vhost, name, jobQueues[0]!);
  return result;
}

const countOf = (targets: JobQueuesByTarget): number => targets.values().reduce((sum, { length }) => sum + length, 0);

/** Called when a queue or its job settings were created. They can come in either order. */
export function noteNewQueue(state: State, targets: FailedJobTargets, queue: QueueRecord | undefined): void {
  if (state.version >= VERSIONS.v2_0_0 && queue !== undefined && targets.of(queue) !== undefined)
    state.parameters.settingsChanged(queue.vhost);
}

/** Removes the settings of a deleted queue. */
export function removeSettings(state: State, targets: FailedJobTargets, queue: QueueRecord): void {
  const isJobQueue = state.version >= VERSIONS.v2_0_0 && state.parameters.jobSettings(queue) !== undefined;
  const names = isJobQueue ? [failedQueueOf(queue.name), ...(targets.of(queue) ?? [])] : [];
  state.parameters.queueRemoved(queue);
  for (const name of names) if (name !== queue.name) recordFailedJobs(state, queue.vhost, name, queue.name);
}

function recordFailedJobs({ parameters, topology }: State, vhost: string, name: string, jobQueue: string): void {
  if (topology.queue(vhost, name) === undefined || parameters.jobSettings({ vhost, name }) !== undefined) return;
  const value = failedJobsSettings(jobQueue);
  parameters.apply({ kind: 'add-parameter', vhost, component: QUEUE_SETTINGS, name, value });
}

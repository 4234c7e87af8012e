/**
 * Policies spare the queues that get the failed jobs of job queues (`broker/policies/failed-job-targets.ts`). Shards take only settings with
 * a higher revision, so the revision must rise when a queue becomes such a target. A queue that ceases to be the target of a job queue still has
 * its failed jobs, and a parameter records that.
 */
import type { FailedJobTargets, JobQueuesByTarget } from '../../broker/policies/failed-job-targets.ts';
import { QUEUE_SETTINGS } from '../../broker/policies/parameter-records.ts';
import { withFailedJobs } from '../../broker/policies/queue-settings.ts';
import { withoutLineBreaks } from '../../broker/port/names.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { failedQueueOf } from '../../message/failed-queue.ts';
import type { MetadataState } from './metadata-pages.ts';

type State = Pick<MetadataState, 'parameters' | 'topology' | 'version'>;

/** Runs a change of an exchange, or of the bindings whose source it is. */
export function changeRouting<T>(
  state: State,
  targets: FailedJobTargets,
  { vhost, name: exchange }: { readonly vhost: string; readonly name: string },
  change: () => T,
): T {
  if (state.version < VERSIONS.v2_0_0 || !targets.mayPass(vhost, withoutLineBreaks(exchange))) return change();
  const before = targets.current(vhost);
  const result = change();
  const after = targets.current(vhost);
  if (countOf(after) > countOf(before)) state.parameters.settingsChanged(vhost);
  for (const [name, jobQueues] of before) {
    const left = after.get(name) ?? [];
    if (left.length < jobQueues.length)
      recordFailedJobs(state, vhost, name, new Set(jobQueues).difference(new Set(left)));
  }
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
  for (const name of names) if (name !== queue.name) recordFailedJobs(state, queue.vhost, name, [queue.name]);
}

function recordFailedJobs(
  { parameters, topology }: State,
  vhost: string,
  name: string,
  jobQueues: Iterable<string>,
): void {
  if (topology.queue(vhost, name) === undefined || parameters.jobSettings({ vhost, name }) !== undefined) return;
  const key = { vhost, component: QUEUE_SETTINGS, name };
  parameters.apply({ kind: 'set-parameter', ...key, value: withFailedJobs(parameters.get(key), jobQueues) });
}

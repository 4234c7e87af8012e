import type { Result } from '../../broker/port/broker.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { succeeded } from '../../lib/result.ts';
import { jobStates } from './followed-retries.ts';
import type { MessageStates, StatesGateway, StatesRequest } from './message-states.ts';
import type { AskingDependencies } from './query-leader.ts';

/** Where a request names a job, a key stands for the last job with it. A queue responds to a query about a key with the id of that job. */

type Dependencies = AskingDependencies & { readonly gateway: StatesGateway };

/** The states of the job that a request names. Each queue has its own keys, so the states may belong to several jobs. */
export async function namedJobStates(
  deps: Dependencies,
  queues: readonly QueueRecord[],
  { id, onlyId }: Pick<StatesRequest, 'id' | 'onlyId'>,
): Promise<Result<MessageStates>> {
  const states = await jobStates(deps, queues, id, false);
  const keyedJobIds = states.ok && !onlyId ? states.value.keyedJobIds : undefined;
  if (!states.ok || !keyedJobIds?.size) return states;
  const found = [];
  for (const jobId of new Set(keyedJobIds.values())) {
    const own = await jobStates(deps, queues, jobId, false);
    if (!own.ok) return own;
    found.push(...own.value.found);
  }
  found.push(...states.value.found.filter(({ queue }) => !keyedJobIds.has(queue)));
  // Callers expect one state for each queue.
  const first = found.filter((one, i, all) => all.findIndex(({ queue }) => queue === one.queue) === i);
  return succeeded({ ...states.value, found: first });
}

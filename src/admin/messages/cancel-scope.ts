import type { Cancel } from '../../broker/operators/message-status.ts';
import type { Result } from '../../broker/port/broker.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { succeeded } from '../../lib/result.ts';
import { jobStates } from './followed-retries.ts';
import type { AskingDependencies } from './leader-answer.ts';
import { type MessageStates, QUEUES_MAX, type StatesGateway, tooManyQueues } from './message-states.ts';

/** A revocation marks all queues if there are at most this many. Beyond it, most of them belong to other applications. */
const ALL_MARKED_MAX = 20;

export interface Revocation {
  /** The names of the queues in which the job is likely to arrive later. */
  readonly expectedIn: readonly string[] | undefined;
}

/** Cancels a job, and chooses the queues that get its mark. They are `asked` in the answer. */
export async function cancelIn(
  deps: AskingDependencies & { readonly gateway: StatesGateway },
  queues: readonly QueueRecord[],
  id: string,
  mark: Pick<Exclude<Cancel, boolean>, 'number' | 'freesIdIn'>,
  revocation: Revocation | undefined,
): Promise<Result<MessageStates>> {
  const cancel = (marksIn: (queue: QueueRecord) => boolean) =>
    jobStates(deps, queues, id, { ...mark, isRevoked: revocation !== undefined, marksIn });
  if (revocation !== undefined && queues.length > ALL_MARKED_MAX) {
    const names = new Set(revocation.expectedIn);
    const states = await cancel(({ name }) => names.has(name));
    if (!states.ok) return states;
    const { found } = states.value;
    // An unknown job can arrive in any queue, and so can the retry of a running one.
    const mayArriveAnywhere = found.length === 0 || found.some(({ state }) => state === 'running');
    const isEnough =
      queues.length > QUEUES_MAX ? found.length > 0 || revocation.expectedIn !== undefined : !mayArriveAnywhere;
    if (isEnough) {
      for (const { queue } of found) names.add(queue);
      return succeeded({ ...states.value, asked: queues.filter(({ name }) => names.has(name)) });
    }
  }
  return tooManyQueues(queues) ?? cancel(() => true);
}

import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { deadLetterQueues } from '../../broker/operators/dead-letter-queues.ts';
import type { Cancel } from '../../broker/operators/message-status.ts';
import type { Result } from '../../broker/port/broker.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { succeeded } from '../../lib/result.ts';
import { jobStates } from './followed-retries.ts';
import { type MessageStates, QUEUES_MAX, type StatesGateway, tooManyQueues } from './message-states.ts';
import type { AskingDependencies } from './query-leader.ts';

/** A revocation is recorded in all queues if there are at most this many. Beyond it, most of them belong to other applications. */
const ALL_RECORDED_MAX = 20;

export interface Revocation {
  /** The names of the queues in which the job is likely to arrive later. */
  readonly expectedIn: readonly string[] | undefined;
  readonly keepsDeadLetters: boolean;
}

/**
 * Leaves out the dead-letter queues, in which a record of the cancellation would cancel the job's dead letter. The target of a queue that only delays messages
 * is none.
 */
export function withoutDeadLetterQueues(
  gateway: Pick<ClusterGateway, 'topology' | 'router' | 'settings'>,
  vhost: string,
  queues: readonly QueueRecord[],
): readonly QueueRecord[] {
  const { topology, settings } = gateway;
  const targets = topology.shownQueues(vhost).flatMap(source => {
    const { deadLetter, messageTtlMs, track } = settings.of(source);
    const isDelayed = (target: QueueRecord): boolean =>
      messageTtlMs !== undefined && (track === undefined || settings.of(target).deadLetter !== undefined);
    return deadLetterQueues(gateway, vhost, deadLetter ?? {}).filter(one => one.id !== source.id && !isDelayed(one));
  });
  const ids = new Set(targets.map(({ id }) => id));
  return queues.filter(({ id }) => !ids.has(id));
}

/** Cancels a job, and chooses the queues that record the cancellation. They are `asked` in the response. */
export async function cancelIn(
  deps: AskingDependencies & { readonly gateway: StatesGateway },
  queues: readonly QueueRecord[],
  id: string,
  cancellation: Pick<Exclude<Cancel, boolean>, 'number' | 'freesIdIn' | 'isSpared'>,
  revocation: Revocation | undefined,
): Promise<Result<MessageStates>> {
  const cancel = (isRecordedIn: (queue: QueueRecord) => boolean) =>
    jobStates(deps, queues, id, { ...cancellation, isRevoked: revocation !== undefined, isRecordedIn });
  if (revocation !== undefined && queues.length > ALL_RECORDED_MAX) {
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

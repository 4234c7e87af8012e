import { digestOf } from '../../lib/digest.ts';
import type { QueueId } from '../../lib/ids.ts';
import { partIdOf } from '../../message/batch.ts';
import type { MessageState } from '../commands/message-status.ts';
import { isLiving, lastStatus } from '../rules/remembering/tracking.ts';
import type { ShardState } from '../state/shard-state.ts';

/** The number of parts that one query covers, in a few milliseconds. */
export const PARTS_ASKED_MAX = 2_000;
/** The maximum number of failed parts that are described. Further ones are only counted. */
export const FAILED_PARTS_MAX = 100;

const FAILED: readonly MessageState[] = ['on_hold', 'rejected', 'delivery_limit', 'expired', 'maxlen'];

export interface PartsRequest {
  readonly batch: string;
  readonly first: number;
  readonly end: number;
}

export interface PartStates {
  /** Includes the parts that have ended so long ago that the queue has forgotten how. */
  readonly done: number;
  readonly failed: number;
  readonly failedParts: readonly {
    readonly id: string;
    readonly attempts: number;
    readonly reason?: string | undefined;
  }[];
  /** The indexes of the parts that are still in the queue. */
  readonly living: readonly number[];
}

/** The states of the next parts of a batch. */
export function partStates(state: ShardState, queue: QueueId, { batch, first, end }: PartsRequest): PartStates {
  const failedParts: PartStates['failedParts'][number][] = [];
  const living: number[] = [];
  let [done, failed] = [0, 0];
  for (let index = first; index < Math.min(end, first + PARTS_ASKED_MAX); index++) {
    const id = partIdOf(batch, index);
    const status = lastStatus(state, queue, digestOf(id), false);
    if (status === undefined) continue;
    if (isLiving(status)) living.push(index);
    if (status.state === 'done' || status.state === 'unknown') done++;
    if (FAILED.includes(status.state) && ++failed <= FAILED_PARTS_MAX)
      failedParts.push({ id, attempts: status.attempts, reason: status.reason });
  }
  return { done, failed, failedParts, living };
}

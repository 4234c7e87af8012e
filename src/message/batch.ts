import { digestOf } from '../lib/digest.ts';

/**
 * A batch is a message group of parts, and a final job that is its barrier. A failed part is put on hold, so the final job runs when all
 * parts have succeeded. Queues only add that a late part goes before the final job (`queue/rules/waiting/final-jobs.ts`).
 *
 * The parent chooses a random id for its batch. It is the name of the group and the id of the final job, and the ids of the parts follow
 * from it. The parent stores a `BatchRecord` as a result in its own queue, by which its handle finds the batch. The final job names the
 * parent, too, because it can wait for longer than results are kept.
 */

/** The group header of a queue with `batches: true`. */
export const BATCH_HEADER = 'x-warren-batch';
/** Headers of a final job: the number of its parts, and the queue of the job that `parent_id` names. */
export const PARTS_HEADER = 'x-warren-parts';
export const PARENT_QUEUE_HEADER = 'x-warren-parent-queue';

/** With `true`, a message waits until no earlier message of its group is in the queue, and later ones wait for it. */
export const BARRIER_HEADER = 'x-group-barrier';

/** The content type of the empty result of a part whose handler has returned nothing. Its state, which says so too, can be forgotten first. */
export const NO_VALUE_TYPE = 'application/x-warren-undefined';

/** Whether a job with these headers is a part, and not a final job. */
export const isPart = (headers: object): boolean => BATCH_HEADER in headers && !(PARTS_HEADER in headers);

/** The maximum number of parts of a batch. The parent fails at a further one. */
export const PARTS_MAX = 10_000_000;

export interface BatchRecord {
  /** The queue of the parts. */
  readonly queue: string;
  readonly id: string;
  readonly total: number;
}

/**
 * A `partial` record counts the parts that the parent may have published so far, and a `whole` one all parts. They are stored apart, because
 * an attempt that has lost its job can still store a partial one.
 */
export type RecordKind = 'partial' | 'whole';

export const partIdOf = (batch: string, index: number): string => `${batch}/${index}`;

/** The id under which the parent's queue stores the record. Its length does not depend on the parent's id. */
export const recordIdOf = (parent: string, kind: RecordKind): string =>
  `${BATCH_HEADER}:${kind}:${digestOf(parent).join()}`;

export function isBatchRecord(value: unknown): value is BatchRecord {
  const { queue, id, total } = Object(value);
  return typeof queue === 'string' && typeof id === 'string' && isPartCount(total);
}

export const isPartCount = (total: unknown): total is number =>
  Number.isInteger(total) && Number(total) >= 0 && Number(total) <= PARTS_MAX;

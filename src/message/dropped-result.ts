/** A worker that cannot store the result of a job acknowledges it with a reason that begins with these words. The job is done. */
const DROPPED = 'the result is dropped: ';

export const droppedResult = (why: string): string => DROPPED + why;

export const reportsDroppedResult = (reason: string | undefined): boolean => reason?.startsWith(DROPPED) === true;

/** A worker of 1.1.0 acknowledges a job with this prefix if its handler was aborted but returned normally. The job counts as done. */
const INCOMPLETE = 'the job may be incomplete: ';

export const reportsIncompleteJob = (reason: string | undefined): boolean => reason?.startsWith(INCOMPLETE) === true;

/** Whether the reason given with an acknowledgement is only a remark on a job that is done, and not the report of a failure. */
export const isReasonOfDone = (reason: string | undefined): boolean =>
  reportsDroppedResult(reason) || reportsIncompleteJob(reason);

/** The part of a result that is listed with its job. Every node stores a result of this size, whatever its settings and its release. */
export const LISTED_RESULT_BYTES = 64 * 1024;

/** The maximum size of a result. Usually it is that of a message. */
export interface ResultLimit {
  readonly bytesMax: number;
  /** When or why the limit is lower than usual, as the end of a sentence. */
  readonly condition?: string;
}

export const oversizeText = (bytes: number, { bytesMax, condition }: ResultLimit): string =>
  `has ${bytes} bytes; at most ${bytesMax}${condition === undefined ? '' : ` ${condition}`}`;

/** The reason for which a result of this size is dropped. Undefined: it fits. A refusal would repeat a job that has done its work. */
export const oversizedResult = (bytes: number, limit: ResultLimit): string | undefined =>
  bytes > limit.bytesMax ? droppedResult(`it ${oversizeText(bytes, limit)}`) : undefined;

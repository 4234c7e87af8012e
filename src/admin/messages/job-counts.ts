/** Counts jobs by state, from the counts of messages. Each route that reports numbers of jobs uses these functions. */
import type { MessageCounts } from '../../queue/rules/managing/queue-counts.ts';

export const lengthOf = ({ ready, unacked, resting }: MessageCounts): number => ready + unacked + resting;

/** `deadLetters`: the number of the queue's messages in its dead-letter queue, if that is known. Jobs on hold have failed, too. */
export function countJobs<Failed extends number | undefined>(
  {
    ready,
    unacked,
    resting,
    retrying = 0,
    onHold = 0,
  }: MessageCounts & { readonly [Name in 'retrying' | 'onHold']?: number | undefined },
  deadLetters: Failed,
) {
  const delayed = resting - onHold;
  const failed = onHold === 0 ? deadLetters : onHold + (deadLetters ?? 0);
  return { waiting: ready, running: unacked, delayed, retrying, scheduled: delayed - retrying, failed };
}

/** Counts jobs by state, from the counts of messages. Each route that reports numbers of jobs uses these functions. */
import type { MessageCounts } from '../../queue/rules/managing/queue-counts.ts';

export const lengthOf = ({ ready, unacked, resting }: MessageCounts): number => ready + unacked + resting;

/** `failed`: the number of the queue's messages in its dead-letter queue, if that is known. */
export function countJobs<Failed extends number | undefined>(
  { ready, unacked, resting, retrying = 0 }: MessageCounts & { readonly retrying?: number | undefined },
  failed: Failed,
) {
  return { waiting: ready, running: unacked, delayed: resting, retrying, scheduled: resting - retrying, failed };
}

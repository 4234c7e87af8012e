/**
 * Deduplication ids count in the budget for records, but are never deleted early. So a queue with too many refuses new ones (R30).
 *
 * A queue may have a multiple of the capacity that is still free, like a port of a switch with shared memory (dynamic thresholds, after
 * Choudhury and Hahne). A single queue can thus take nearly all of it, the largest queues are stopped first, and small ones go on.
 */

/** The share of the budget that ids can take. The rest stays for the states and results of recent jobs. */
const IDS_SHARE = 0.95;
const TIMES_FREE = 16;

/** Below this size of all ids together, no queue refuses. */
export const safeIdBytes = (budget: number): number => (budget * IDS_SHARE * TIMES_FREE) / (TIMES_FREE + 1);

/**
 * The size above which a queue refuses new ids, if the ids of all queues have these sizes. A node that starts with less memory may have
 * no capacity at all. Its small queues then divide the rest of the budget.
 */
export function idBytesMax(budget: number, sizes: readonly number[]): number {
  const free = budget * IDS_SHARE - sizes.reduce((sum, bytes) => sum + bytes, 0);
  return Math.max(TIMES_FREE * free, (budget * (1 - IDS_SHARE)) / sizes.length);
}

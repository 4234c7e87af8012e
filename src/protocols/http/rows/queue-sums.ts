import type { Slices } from '../../../admin/lists/loop-share.ts';
import type { Management } from '../../../admin/management.ts';
import type { QueueRecord } from '../../../broker/records/topology-records.ts';
import type { QueueSums } from '../../../http-api/queues.ts';
import type { Json, JsonObject } from '../requests/json.ts';
import { queueJson } from './queue-row.ts';

type Sum = Record<string, Json>;

const noQueues = (): QueueSums => ({
  messages: 0,
  messages_details: { rate: 0 },
  messages_ready: 0,
  messages_ready_details: { rate: 0 },
  messages_unacknowledged: 0,
  messages_unacknowledged_details: { rate: 0 },
  message_stats: {},
});

export const NO_QUEUES = noQueues();

/** Fields of queues that can be added up. */
const SUMMED: ReadonlySet<string> = new Set(Object.keys(NO_QUEUES));

/** Adds up the lengths and message counts of queues, by vhost or another key. */
export async function sumsOf(
  management: Pick<Management, 'queueRows' | 'parameters'>,
  queues: readonly QueueRecord[],
  slices: Slices,
  nameOf = ({ vhost }: QueueRecord): string => vhost,
): Promise<ReadonlyMap<string, QueueSums>> {
  const rowOf = await management.queueRows(queues);
  const sums = new Map<string, QueueSums>();
  for (const queue of queues) {
    const sum = sums.getOrInsertComputed(nameOf(queue), noQueues);
    const row: JsonObject = queueJson(rowOf(queue), management.parameters, SUMMED);
    for (const field of SUMMED) add(sum, field, row[field]);
    if (slices.isOver) await slices.pause();
  }
  return sums;
}

/** Adds numbers, and each field of objects such as `{ rate: 0.2 }`. */
function add(sum: Sum, name: string, value: Json | undefined): void {
  if (typeof value === 'number')
    sum[name] = Math.round(((sum[name] as number | undefined) ?? 0) * 100 + value * 100) / 100;
  else if (typeof value === 'object' && value !== null) {
    sum[name] ??= {};
    for (const [inner, one] of Object.entries(value)) add(sum[name] as Sum, inner, one);
  }
}

import type { LeaseRow } from '../../broker/operators/lease-row.ts';
import type { Result } from '../../broker/port/broker.ts';
import { locationsOf, type QueueRecord } from '../../broker/records/topology-records.ts';
import { succeeded } from '../../lib/result.ts';
import { type AskingDependencies, queryLeader } from './query-leader.ts';

/** The leases in all partitions of a queue, or the one with this id. */
export async function queueLeases(
  deps: AskingDependencies,
  queue: QueueRecord,
  id: number | undefined,
): Promise<Result<LeaseRow[]>> {
  const rows: LeaseRow[] = [];
  let total = 0;
  for (const location of locationsOf(queue)) {
    const response = await queryLeader(deps, 'leases', { ...location, isPart: true }, { id });
    if (!response.ok) return response;
    rows.push(...response.value);
    total += response.value[0]?.total ?? 0;
  }
  return succeeded(rows.map(row => ({ ...row, total })));
}

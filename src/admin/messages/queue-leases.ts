import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { LeaseRow } from '../../broker/operators/lease-row.ts';
import type { Result } from '../../broker/port/broker.ts';
import { placesOf, type QueueRecord } from '../../broker/records/topology-records.ts';
import { succeeded } from '../../lib/result.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { type AskingDependencies, leaderAnswer } from './leader-answer.ts';

/** The leases in all partitions of a queue, or the one with this id. */
export async function queueLeases(
  deps: AskingDependencies & { readonly gateway: Pick<ClusterGateway, 'version'> },
  queue: QueueRecord,
  id: number | undefined,
): Promise<Result<LeaseRow[]>> {
  const rows: LeaseRow[] = [];
  for (const place of deps.gateway.version < VERSIONS.v0_8_0 ? [] : placesOf(queue)) {
    const answer = await leaderAnswer(deps, 'leases', { ...place, isPart: true }, { id });
    if (!answer.ok) return answer;
    rows.push(...answer.value);
  }
  return succeeded(rows);
}

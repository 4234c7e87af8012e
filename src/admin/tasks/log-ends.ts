import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { LogEnd } from '../../broker/operators/log-ends.ts';
import type { Result } from '../../broker/port/broker.ts';
import { locationsOf, type QueueRecord, shardOf } from '../../broker/records/topology-records.ts';
import { asserted } from '../../lib/assert.ts';
import { succeeded } from '../../lib/result.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { type AskingDependencies, queryLeader } from '../messages/query-leader.ts';

/** Returns the ends of the logs that have these queues. Must be called after the bound of a task was read, so that they cover it. */
export async function readLogEnds(
  deps: AskingDependencies & { readonly gateway: Pick<ClusterGateway, 'version'> },
  queues: readonly QueueRecord[],
): Promise<Result<LogEnd[]>> {
  const ends: LogEnd[] = [];
  if (deps.gateway.version < VERSIONS.v2_0_0) return succeeded(ends);
  for (const group of new Set(queues.flatMap(locationsOf).flatMap(location => shardOf(location) ?? []))) {
    const runs = await queryLeader(deps, 'log-terms', { home: { kind: 'shard', group } }, {});
    if (!runs.ok) return runs;
    const { last, term } = asserted(runs.value.at(-1), 'a serving leader has committed an entry');
    ends.push({ group, index: last, term });
  }
  return succeeded(ends);
}

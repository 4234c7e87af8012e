import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { Asked, LeaderQuery, RequestOf, ResponseOf } from '../../broker/operators/leader-queries.ts';
import type { Result } from '../../broker/port/broker.ts';
import { type Clock, pause } from '../../lib/clock.ts';
import { failed } from '../../lib/result.ts';
import type { ClusterQueries } from '../rows/cluster-queries.ts';

/** About three seconds, because a client waits for the response. An election takes one, and longer on a busy machine. */
const TRIES_MAX = 12;
const PAUSE_MS = 250;
/** The average time of a try after which no more are made, because a leader that hangs lets each one time out. */
const TRY_MS = 1_250;

export interface AskingDependencies {
  readonly queries: Pick<ClusterQueries, 'ask'>;
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>;
  /** With it, a queue that was lost with the memory of its node counts as deleted. */
  readonly gateway?: Pick<ClusterGateway, 'topology'>;
}

/** Repeats a query while no leader responds, because a new one is soon elected. */
export async function queryLeader<Name extends LeaderQuery>(
  { queries, clock, gateway }: AskingDependencies,
  name: Name,
  of: Asked,
  request: RequestOf<Name>,
  triesMax = TRIES_MAX,
): Promise<Result<ResponseOf<Name>>> {
  const endMs = clock.monotonicMs() + triesMax * TRY_MS;
  for (let tries = 1; ; tries++) {
    const response = await queries.ask(name, of, request);
    if (response !== undefined) return { ok: true, value: response };
    const { home, id, vhost = '', name: queue = '' } = of;
    if (home.kind === 'volatile' && id !== undefined && gateway?.topology.isRemoved(id))
      return failed({ code: 'no-queue', vhost, name: queue });
    if (tries >= triesMax || clock.monotonicMs() >= endMs) break;
    await pause(clock, PAUSE_MS);
  }
  const text = `no answer from the leader of ${nameOf(of)}: it is down, or runs an earlier release`;
  return failed({ code: 'unavailable', text });
}

const nameOf = ({ name, home }: Asked): string => {
  if (name !== undefined) return `'${name}'`;
  return home.kind === 'shard' ? `shard ${home.group}` : `the queues in the memory of node ${home.node}`;
};

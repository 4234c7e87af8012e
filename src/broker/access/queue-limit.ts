import { VERSIONS } from '../../lib/versions.ts';
import { isClaimName } from '../internal/claim-names.ts';
import type { BrokerError } from '../port/broker-error.ts';
import { REPLY_QUEUE_PREFIX, withoutLineBreaks } from '../port/names.ts';
import type { TopologyView } from '../topology/topology.ts';
import type { AccessView } from './access-control.ts';

interface QueueLimitState {
  readonly access: Pick<AccessView, 'vhost'>;
  readonly topology: Pick<TopologyView, 'queue' | 'queueCountIn' | 'exemptQueueCountIn'>;
}

/**
 * Refuses a new queue beyond the limit of its virtual host, with RabbitMQ's text. Queues for direct replies do not count, as in RabbitMQ.
 * Neither do claims, because no shovel, schedule or task could start in a full virtual host.
 */
export function checkQueueLimit(
  { access, topology }: QueueLimitState,
  { vhost, name, exclusive }: { readonly vhost: string; readonly name: string; readonly exclusive: boolean },
  version: number,
): BrokerError | undefined {
  const queuesMax = access.vhost(vhost)?.limits.queuesMax;
  const hasExemptions = version >= VERSIONS.v71;
  const isExempt = name.startsWith(REPLY_QUEUE_PREFIX) || (exclusive && isClaimName(name));
  if (queuesMax === undefined || (hasExemptions && isExempt)) return undefined;
  if (topology.queueCountIn(vhost) - (hasExemptions ? topology.exemptQueueCountIn(vhost) : 0) < queuesMax)
    return undefined;
  if (topology.queue(vhost, withoutLineBreaks(name)) !== undefined) return undefined;
  const text = `cannot declare queue '${name}': queue limit in vhost '${vhost}' (${queuesMax}) is reached`;
  return { code: 'invalid', text };
}

import { EMPTY_TABLE } from '../../../message/field-table.ts';
import { RATE_MAX, RATE_MIN } from '../../../queue/commands/limits.ts';
import type {
  BindingRequest,
  ExchangeBindingRequest,
  QueueDeclared,
  QueueDeclareRequest,
  Result,
} from '../../port/broker.ts';
import type { BrokerError } from '../../port/broker-error.ts';
import { REPLY_QUEUE, REPLY_QUEUE_PREFIX } from '../../port/names.ts';
import type { ConnectionOwner } from '../../records/topology-records.ts';
import type { BindRequest } from '../../topology/declarations.ts';
import type { TopologyView } from '../../topology/topology.ts';

/** The virtual host and connection of a session. */
export interface SessionScope {
  readonly vhost: string;
  readonly owner: ConnectionOwner;
}

export function queueBinding({ vhost, owner }: SessionScope, request: BindingRequest): BindRequest {
  const { queue: name, exchange: source, routingKey } = request;
  const destination = { kind: 'queue', name } as const;
  return { vhost, source, destination, routingKey, arguments: request.arguments, owner };
}

export function exchangeBinding({ vhost, owner }: SessionScope, request: ExchangeBindingRequest): BindRequest {
  const { destination: name, source, routingKey } = request;
  const destination = { kind: 'exchange', name } as const;
  return { vhost, source, destination, routingKey, arguments: request.arguments, owner };
}

/** The declaration of a queue for replies to one channel. The queue ends with the consumer of the channel. */
export const replyQueue = (name: string): QueueDeclareRequest => ({
  name,
  passive: false,
  durable: false,
  exclusive: true,
  autoDelete: true,
  arguments: EMPTY_TABLE,
});

/** With a reply queue, other clients can only publish, and declare it to find out whether a client waits for the reply. */
export const isReplyQueue = (name: string): boolean => name.startsWith(REPLY_QUEUE);

export function checkReplyQueue(topology: TopologyView, vhost: string, name: string): Result<QueueDeclared> {
  const exists =
    name === REPLY_QUEUE || (name.startsWith(REPLY_QUEUE_PREFIX) && topology.queue(vhost, name) !== undefined);
  if (exists) return { ok: true, value: { name, messageCount: 0, consumerCount: 1 } };
  return { ok: false, error: { code: 'no-queue', vhost, name } };
}

/** `max` is the limit of operator policies. */
export function checkRate(perSecond: number, max: number | undefined): BrokerError | undefined {
  if (!(perSecond >= RATE_MIN && perSecond <= RATE_MAX)) {
    return {
      code: 'invalid',
      text: `a rate of ${perSecond} messages per second; it must be from ${RATE_MIN} to ${RATE_MAX}`,
    };
  }
  if (max === undefined || perSecond <= max) return undefined;
  return { code: 'invalid', text: `the operator policy of this queue allows at most ${max} messages per second` };
}

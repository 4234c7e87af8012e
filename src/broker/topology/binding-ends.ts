import { failed } from '../../lib/result.ts';
import type { Result } from '../port/broker.ts';
import type { BrokerError } from '../port/broker-error.ts';
import { DEFAULT_EXCHANGE, withoutLineBreaks } from '../port/names.ts';
import {
  type Destination,
  exchangeDestination,
  type QueueRecord,
  queueDestination,
} from '../records/topology-records.ts';
import type { BindRequest } from './declarations.ts';
import type { Exchange } from './exchange.ts';
import type { ExchangeDirectory } from './exchange-directory.ts';
import type { QueueDirectory } from './queue-directory.ts';

/** The two ends of a binding. */
export interface BindingEnds {
  readonly source: Exchange;
  readonly destination: Destination;
  /** Undefined if the destination is an exchange. */
  readonly queue: QueueRecord | undefined;
}

export const DEFAULT_EXCHANGE_REFUSAL: BrokerError = {
  code: 'access-refused',
  text: 'operation not permitted on the default exchange',
};

export function findExchange(exchanges: ExchangeDirectory, vhost: string, name: string): Result<Exchange> {
  if (!exchanges.hasVhost(vhost)) return failed({ code: 'no-vhost', vhost });
  const exchange = exchanges.named(vhost, name);
  return exchange === undefined ? failed({ code: 'no-exchange', vhost, name }) : { ok: true, value: exchange };
}

/** Finds both ends of a binding. If both are missing, the source is named. */
export function findBindingEnds(
  exchanges: ExchangeDirectory,
  queues: QueueDirectory,
  request: Pick<BindRequest, 'vhost' | 'source' | 'destination'>,
): Result<BindingEnds> {
  const { vhost } = request;
  const sourceName = withoutLineBreaks(request.source);
  const { kind } = request.destination;
  const name = withoutLineBreaks(request.destination.name);
  if (sourceName === DEFAULT_EXCHANGE || (kind === 'exchange' && name === DEFAULT_EXCHANGE)) {
    return failed(DEFAULT_EXCHANGE_REFUSAL);
  }
  const source = findExchange(exchanges, vhost, sourceName);
  if (!source.ok) return source;
  if (kind === 'queue') {
    const queue = queues.named(vhost, name)?.record;
    if (queue === undefined) return failed({ code: 'no-queue', vhost, name });
    return { ok: true, value: { source: source.value, destination: queueDestination(queue.id), queue } };
  }
  const exchange = findExchange(exchanges, vhost, name);
  if (!exchange.ok) return exchange;
  const destination = exchangeDestination(exchange.value.record.id);
  return { ok: true, value: { source: source.value, destination, queue: undefined } };
}

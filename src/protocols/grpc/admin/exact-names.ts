import { invalid } from '../../../broker/port/broker-error.ts';
import type { TopologyView } from '../../../broker/topology/topology.ts';
import { fromBrokerError, RefusedCall } from '../status.ts';

interface MessageLocation {
  readonly vhost: string;
  readonly queue: string;
  readonly exchange?: string | undefined;
}

/**
 * Returns the location with the names that the cluster has. AMQP allows names that are not UTF-8, but a string of protobuf has U+FFFD for
 * each such byte, so a backup would not find the queue.
 */
export function withExactNames<Given extends MessageLocation>(topology: TopologyView, location: Given): Given {
  const vhost = exactName(location.vhost, () => topology.vhosts());
  return {
    ...location,
    vhost,
    queue: exactName(location.queue, () => topology.shownQueues(vhost).map(({ name }) => name)),
    exchange:
      location.exchange && exactName(location.exchange, () => topology.exchanges(vhost).map(({ name }) => name)),
  };
}

function exactName(given: string, known: () => readonly string[]): string {
  if (!given.includes('\ufffd')) return given;
  const found = known().filter(name => name.toWellFormed() === given);
  if (found.length <= 1) return found[0] ?? given;
  const { error } = invalid(`${found.length} names read '${given}', because they are not UTF-8: keep only one of them`);
  throw new RefusedCall(fromBrokerError(error));
}

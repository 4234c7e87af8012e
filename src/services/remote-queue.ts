import type { Logger } from '../lib/logger.ts';
import { EMPTY_TABLE } from '../message/field-table.ts';
import type { Method } from '../protocols/amqp/methods.ts';
import type { NameInVhost } from '../service-definitions/consent/consent.ts';
import type { RemoteAddress } from '../service-definitions/shovel/amqp-address.ts';
import type { ShovelDefinition } from '../service-definitions/shovel/definition.ts';
import { remoteQueueOf } from '../service-definitions/shovel/own-queue.ts';
import type { AmqpConnectionDependencies } from './ends/amqp-connection.ts';
import { reachAlone } from './ends/reach.ts';
import { takerOf } from './ends/remote-end.ts';

/** The maximum time for which an operator waits for a connection, and then for the answer. */
const TIMEOUT_MS = 5_000;

interface Dependencies extends Omit<AmqpConnectionDependencies, 'name'> {
  readonly clusterId: string;
  readonly logger: Logger;
}

/**
 * Called when the definition of a shovel has changed from `before` to `now`. Deletes the durable queue of a deleted shovel on other brokers.
 * If the shovel has another source now, the queue keeps its messages, and gets no more from the former one.
 */
export async function releaseRemoteQueue(
  shovel: NameInVhost,
  before: ShovelDefinition,
  now: ShovelDefinition | 'deleted',
  deps: Dependencies,
): Promise<void> {
  const queue = remoteQueueOf(deps.clusterId, shovel, before);
  const { exchange, exchangeKey: routingKey, addresses } = before.source;
  const isSameSource =
    now !== 'deleted' &&
    remoteQueueOf(deps.clusterId, shovel, now) === queue &&
    now.source.exchange === exchange &&
    now.source.exchangeKey === routingKey;
  if (queue === undefined || isSameSource) return;
  const request: Method =
    now === 'deleted'
      ? { name: 'queue.delete', queue, ifUnused: false, ifEmpty: false, noWait: false }
      : { name: 'queue.unbind', queue, exchange, routingKey, arguments: EMPTY_TABLE };
  const release = async (address: RemoteAddress): Promise<void> => {
    const reason = await ask(address, request, deps);
    if (reason !== undefined)
      deps.logger.warn(
        { vhost: shovel.vhost, queue },
        `shovel '${shovel.name}' may have left its queue bound on ${address.shown}; delete it there: ${reason}`,
      );
  };
  await Promise.all(addresses.filter(address => address.kind === 'remote').map(release));
}

/** Resolves with the reason if the request fails. */
async function ask(address: RemoteAddress, request: Method, deps: Dependencies): Promise<string | undefined> {
  const connectTimeoutMs = Math.min(address.connectTimeoutMs, TIMEOUT_MS);
  const reach = reachAlone({ ...deps, name: 'Warren shovel cleanup' });
  const reached = await reach({ ...address, connectTimeoutMs }, takerOf({ taken: () => {}, lost: () => {} }));
  if (!reached.ok) return reached.error;
  const channel = reached.value;
  const cancel = deps.clock.after(TIMEOUT_MS, () => channel.close());
  const answer = await channel.ask(request);
  cancel();
  if (answer.name !== `${request.name}-ok`) return channel.giveUp(answer);
  channel.close();
  return undefined;
}

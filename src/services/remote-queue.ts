import type { Logger } from '../lib/logger.ts';
import { failed, type Result, succeeded } from '../lib/result.ts';
import { EMPTY_TABLE } from '../message/field-table.ts';
import type { Method } from '../protocols/amqp/methods.ts';
import type { NameInVhost } from '../service-definitions/consent/consent.ts';
import type { RemoteAddress } from '../service-definitions/shovel/amqp-address.ts';
import type { ShovelDefinition } from '../service-definitions/shovel/definition.ts';
import type { RemoteQueues } from '../service-definitions/shovel/own-queue.ts';
import { remoteQueueOf, type ShovelCluster } from '../service-definitions/shovel/own-queue.ts';
import type { ChannelReply } from './ends/amqp-channel.ts';
import type { AmqpConnectionDependencies } from './ends/amqp-connection.ts';
import { DURABLE, PASSIVE } from './ends/local-end.ts';
import { reachAlone } from './ends/reach.ts';
import { isRefused, takerOf } from './ends/remote-end.ts';

/** The maximum time for which an operator waits for a connection, and then for the reply. */
const TIMEOUT_MS = 5_000;

interface Dependencies extends Omit<AmqpConnectionDependencies, 'name'> {
  readonly cluster: () => ShovelCluster;
  readonly logger: Logger;
}

export const remoteQueues = (deps: Dependencies): RemoteQueues => ({
  declare: (shovel, definition) => declare(shovel, definition, deps),
  count: (shovel, definition) => count(shovel, definition, deps),
  release: (shovel, before, now) => release(shovel, before, now, deps),
});

const brokersOf = ({ source }: ShovelDefinition): RemoteAddress[] =>
  source.addresses.filter(address => address.kind === 'remote');

async function declare(shovel: NameInVhost, definition: ShovelDefinition, deps: Dependencies) {
  const queue = remoteQueueOf(deps.cluster(), shovel, definition);
  if (queue === undefined) return undefined;
  const { queueArguments } = definition.source;
  const request: Method = { name: 'queue.declare', queue, ...DURABLE, arguments: queueArguments, noWait: false };
  const replies = await Promise.all(brokersOf(definition).map(address => ask(address, request, deps)));
  return replies.find(reply => !reply.ok && reply.error.isDenied) && queue;
}

async function count(shovel: NameInVhost, definition: ShovelDefinition, deps: Dependencies): Promise<number> {
  const queue = remoteQueueOf(deps.cluster(), shovel, definition);
  if (queue === undefined) return 0;
  const request: Method = { name: 'queue.declare', queue, ...PASSIVE, noWait: false };
  const replies = await Promise.all(brokersOf(definition).map(address => ask(address, request, deps)));
  // Several addresses are usually nodes of one cluster, which all count the same queue.
  return Math.max(
    0,
    ...replies.map(one => (one.ok && one.value.name === 'queue.declare-ok' ? one.value.messageCount : 0)),
  );
}

async function release(
  shovel: NameInVhost,
  before: ShovelDefinition,
  now: ShovelDefinition | 'deleted',
  deps: Dependencies,
): Promise<void> {
  const queue = remoteQueueOf(deps.cluster(), shovel, before);
  const { exchange, exchangeKey: routingKey } = before.source;
  const isSameSource =
    now !== 'deleted' &&
    remoteQueueOf(deps.cluster(), shovel, now) === queue &&
    now.source.exchange === exchange &&
    now.source.exchangeKey === routingKey;
  if (queue === undefined || isSameSource) return;
  const request: Method =
    now === 'deleted'
      ? { name: 'queue.delete', queue, ifUnused: false, ifEmpty: false, noWait: false }
      : { name: 'queue.unbind', queue, exchange, routingKey, arguments: EMPTY_TABLE };
  const releaseAt = async (address: RemoteAddress): Promise<void> => {
    const reply = await ask(address, request, deps);
    if (!reply.ok)
      deps.logger.warn(
        { vhost: shovel.vhost, queue },
        `shovel '${shovel.name}' may have left its queue bound on ${address.shown}; delete it there: ${reply.error.reason}`,
      );
  };
  await Promise.all(brokersOf(before).map(releaseAt));
}

/** `isDenied`: the user lacks the permission for the request. */
type Reply = Result<ChannelReply, { readonly reason: string; readonly isDenied: boolean }>;

async function ask(address: RemoteAddress, request: Method, deps: Dependencies): Promise<Reply> {
  const connectTimeoutMs = Math.min(address.connectTimeoutMs, TIMEOUT_MS);
  const reach = reachAlone({ ...deps, name: 'Warren shovel administration' });
  const reached = await reach({ ...address, connectTimeoutMs }, takerOf({ taken: () => {}, lost: () => {} }));
  if (!reached.ok) return failed({ reason: reached.error, isDenied: false });
  const channel = reached.value;
  const cancel = deps.clock.after(TIMEOUT_MS, () => channel.close());
  const reply = await channel.ask(request);
  cancel();
  if (reply.name !== `${request.name}-ok`)
    return failed({ reason: channel.giveUp(reply), isDenied: isRefused(reply, 'access-refused') });
  channel.close();
  return succeeded(reply);
}

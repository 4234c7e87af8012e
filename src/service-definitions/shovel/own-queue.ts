import { createHash } from 'node:crypto';
import { parseJson } from '../../broker/policies/json-value.ts';
import type { BindingRequest, BrokerSession, Result } from '../../broker/port/broker.ts';
import { withoutLineBreaks } from '../../broker/port/names.ts';
import { shortened } from '../../message/text.ts';
import type { NameInVhost } from '../consent/consent.ts';
import type { LocalAddress } from './amqp-address.ts';
import { parseShovel, type ShovelDefinition } from './definition.ts';

/**
 * A shovel with `src-exchange` takes its messages through a queue of its own, which in RabbitMQ ends with the connection. That queue
 * has confirmed its messages, so ours is durable, and ends only with the definition.
 */

const NAME_BYTES = 100;
const DIGEST_LENGTH = 16;
const DONE = { ok: true, value: undefined } as const;

/** The name of the durable queue. Undefined if the shovel has no exchange as its source, or deletes itself. */
export function ownQueueOf(
  { vhost, name }: NameInVhost,
  { source, destination }: ShovelDefinition,
): string | undefined {
  const isPermanent = source.deleteAfter === 'never' && source.deleteAfterMs === undefined;
  if (source.table !== undefined || source.queue !== undefined || !isPermanent) return undefined;
  // Shovels of different virtual hosts can have the same name and the same source.
  const digest = createHash('sha256')
    .update(JSON.stringify([vhost, name]))
    .digest('base64url');
  const kind = destination.push === undefined ? 'shovel' : 'webhook';
  return `${kind}-${shortened(withoutLineBreaks(name), NAME_BYTES)}-${digest.slice(0, DIGEST_LENGTH)}`;
}

/** The cluster of a shovel. `of` is empty in the recovery that has made it a copy of another cluster, whose id it keeps. */
export interface ShovelCluster {
  readonly clusterId: string;
  readonly recoveries: readonly { readonly of: string; readonly atMs: number }[];
}

/**
 * The name of the durable queue on another broker, which shovels of several clusters may take from. A cluster that takes over continues
 * with this queue. A copy must neither empty nor delete it, so it gets another one.
 */
export function remoteQueueOf(
  { clusterId, recoveries }: ShovelCluster,
  shovel: NameInVhost,
  definition: ShovelDefinition,
): string | undefined {
  const name = ownQueueOf(shovel, definition);
  const copied = recoveries.findLast(({ of }) => of === '');
  return name && `${name}-${clusterId}${copied ? `-${copied.atMs}` : ''}`;
}

/** The requests of operators about these queues. A broker that does not respond has no messages, and refuses nothing. */
export interface RemoteQueues {
  /** Declares the queue. Resolves with its name if the user in `src-uri` may not do that. */
  declare(shovel: NameInVhost, definition: ShovelDefinition): Promise<string | undefined>;
  /** Counts the messages that wait in the queue. */
  count(shovel: NameInVhost, definition: ShovelDefinition): Promise<number>;
  /** Deletes the queue of a deleted shovel. If the shovel has another source now, the queue keeps its messages, and gets no more. */
  release(shovel: NameInVhost, before: ShovelDefinition, now: ShovelDefinition | 'deleted'): Promise<void>;
}

export function definitionIn(text: string): ShovelDefinition | undefined {
  const parsed = parseShovel('', parseJson(text) ?? null);
  return parsed.ok ? parsed.value : undefined;
}

/** The durable queue of a stored definition, for each address of its source. */
export function ownQueuesIn(place: NameInVhost, text: string): readonly (LocalAddress & NameInVhost)[] {
  const definition = definitionIn(text);
  const name = definition && ownQueueOf(place, definition);
  if (name === undefined) return [];
  return definition!.source.addresses.flatMap(address => (address.kind === 'local' ? [{ ...address, name }] : []));
}

export const hasQueue = (session: BrokerSession, name: string): boolean => session.queuesNamed(name).includes(name);

export async function unbindExcept(
  session: BrokerSession,
  queue: string,
  kept?: Pick<BindingRequest, 'exchange' | 'routingKey'>,
): Promise<Result<void>> {
  const bindings = session.bindings(queue);
  if (!bindings.ok) return bindings;
  for (const binding of bindings.value) {
    if (binding.exchange === kept?.exchange && binding.routingKey === kept.routingKey) continue;
    const unbound = await session.unbindQueue(binding);
    if (!unbound.ok) return unbound;
  }
  return DONE;
}

/** Whether the definition with this text needs the queue. An invalid one may be corrected, and must miss no messages until then. */
export function needsQueue(shovel: NameInVhost, text: string, { vhost, name }: NameInVhost): boolean {
  const definition = definitionIn(text);
  if (definition === undefined) return true;
  const { addresses, queue = ownQueueOf(shovel, definition) } = definition.source;
  return queue === name && addresses.some(address => address.kind === 'local' && address.vhost === vhost);
}

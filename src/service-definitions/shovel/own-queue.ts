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

/** The name of the durable queue on another broker, which shovels of several clusters may take from. */
export function remoteQueueOf(
  clusterId: string,
  shovel: NameInVhost,
  definition: ShovelDefinition,
): string | undefined {
  const name = ownQueueOf(shovel, definition);
  return name && `${name}-${clusterId}`;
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

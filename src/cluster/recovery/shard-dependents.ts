import { auditStream } from '../../broker/audit/audit-stream.ts';
import type { Dependent, LostShard } from '../../broker/operators/shard-recovery.ts';
import { parseJson } from '../../broker/policies/json-value.ts';
import type { Parameter } from '../../broker/policies/parameter-records.ts';
import { DEFAULT_EXCHANGE } from '../../broker/port/names.ts';
import {
  type Destination,
  exchangeDestination,
  locationsOf,
  type QueueRecord,
  queueDestination,
  shardOf,
} from '../../broker/records/topology-records.ts';
import type { TopologyView } from '../../broker/topology/topology.ts';
import type { GroupId } from '../../lib/ids.ts';
import type { ShardReader } from '../../queue/shard-reader.ts';
import type { NameInVhost } from '../../service-definitions/consent/consent.ts';
import { SCHEDULE, scheduleOf } from '../../service-definitions/schedule/definition.ts';
import type { AmqpAddress } from '../../service-definitions/shovel/amqp-address.ts';
import { SHOVEL } from '../../service-definitions/shovel/consent.ts';
import { parseShovel } from '../../service-definitions/shovel/definition.ts';
import { ownQueueOf } from '../../service-definitions/shovel/own-queue.ts';
import type { MetadataMachine } from '../metadata/metadata-machine.ts';

/** Whether a message to this exchange may wait for the shard. Without `key`, each message has its own routing key. */
type Waits = (vhost: string, exchange: string, key?: string) => boolean;

/** Returns the queues of the shard, and everything else that waits for it. The routing keys of bindings are not compared. */
export function dependentsOf(group: GroupId, { topology, settings, parameters, members }: MetadataMachine): LostShard {
  const all = topology.queues();
  const own = new Set(all.filter(queue => locationsOf(queue).some(location => shardOf(location) === group)));
  // Each node chooses the shard for its delayed messages, and some messages choose their own. So any shard may have some.
  const delayed = topology.exchanges().filter(({ id }) => topology.linkedExchange(id).delays);
  const reaching = withSources(topology, [
    ...[...own].map(({ id }) => queueDestination(id)),
    ...delayed.map(({ id }) => exchangeDestination(id)),
  ]);
  const waits: Waits = (vhost, exchange, key) => {
    if (exchange !== DEFAULT_EXCHANGE) {
      const found = topology.exchange(vhost, exchange);
      return found !== undefined && reaching.has(exchangeDestination(found.record.id));
    }
    const queue = key === undefined ? undefined : topology.queue(vhost, key);
    return queue !== undefined && own.has(queue);
  };
  const deadLettersWait = (queue: QueueRecord): boolean => {
    const { deadLetter } = settings.of(queue);
    return deadLetter !== undefined && waits(queue.vhost, deadLetter.exchange, deadLetter.routingKey);
  };
  const limitOf = (queue: QueueRecord): string | undefined => {
    const { sharedLimit } = settings.of(queue);
    return sharedLimit && JSON.stringify([queue.vhost, sharedLimit]);
  };
  const limits = new Set([...own].map(limitOf));
  limits.delete(undefined);
  const others = all.filter(queue => !own.has(queue));
  const routing = topology.exchanges().filter(one => waits(one.vhost, one.name) && !delayed.includes(one));
  const defined = (component: string) =>
    parameters.list().filter((one): one is Defined => one.component === component && one.vhost !== undefined);
  const shovels = defined(SHOVEL).filter(shovel => shovelWaits(shovel, waits));
  const schedules = defined(SCHEDULE).filter(schedule => scheduleWaits(schedule, waits));
  const sharing = others.filter(queue => limits.has(limitOf(queue)));
  return {
    shard: group,
    queues: [...own].map(({ vhost, name }) => ({ vhost, name })),
    dependents: [
      ...named('delayed-exchange', delayed),
      ...named('exchange', routing),
      ...named('dead-letter-source', others.filter(deadLettersWait)),
      ...named('shared-limit', sharing),
      ...named('shovel', shovels),
      ...named('schedule', schedules),
    ],
    hasAuditTrail: shardOf(auditStream) === group,
    standbys: members.standbys().map(id => members.get(id)!.name),
  };
}

type Defined = Parameter & NameInVhost;

const named = (kind: Dependent['kind'], objects: readonly NameInVhost[]): Dependent[] =>
  objects.map(({ vhost, name }) => ({ kind, vhost, name }));

/** Returns the destinations, and the exchanges that lead to them through bindings and alternate exchanges. */
function withSources(topology: TopologyView, destinations: readonly Destination[]): ReadonlySet<Destination> {
  const sources = new Map<Destination, Destination[]>();
  for (const { id, vhost, name } of topology.exchanges()) {
    const { alternate } = topology.linkedExchange(id);
    const fallback = alternate === undefined ? undefined : topology.exchange(vhost, alternate);
    const next = topology.bindingsOfExchange(vhost, name).map(({ destination }) => destination);
    if (fallback !== undefined) next.push(exchangeDestination(fallback.record.id));
    for (const destination of next) sources.getOrInsertComputed(destination, () => []).push(exchangeDestination(id));
  }
  const found = new Set(destinations);
  for (const destination of found) for (const source of sources.get(destination) ?? []) found.add(source);
  return found;
}

function shovelWaits(shovel: Defined, waits: Waits): boolean {
  const parsed = parseShovel(shovel.name, parseJson(shovel.value) ?? null);
  if (!parsed.ok) return false;
  const { source, destination } = parsed.value;
  const waitsAt = (addresses: readonly AmqpAddress[], exchange: string, key: string | undefined): boolean =>
    addresses.some(({ kind, vhost }) => kind === 'local' && waits(vhost, exchange, key));
  return (
    waitsAt(source.addresses, DEFAULT_EXCHANGE, source.queue ?? ownQueueOf(shovel, parsed.value)) ||
    waitsAt(
      destination.addresses,
      destination.exchange ?? DEFAULT_EXCHANGE,
      destination.queue ?? destination.exchangeKey,
    )
  );
}

function scheduleWaits(schedule: Defined, waits: Waits): boolean {
  const parsed = scheduleOf(schedule);
  return parsed.ok && waits(schedule.vhost, parsed.value.exchange, parsed.value.key);
}

/**
 * Whether the shard would continue from this replica with another state of the queue's moves than group 0 has (R33). The shard ends a
 * partition that is left in it also without the move, so `previous` is no risk. Group 0 does not know the shard of `leftLetters`.
 */
export function isMoveAtRisk(
  queue: QueueRecord,
  group: GroupId,
  replica: Pick<ShardReader, 'isDeparting' | 'isSealed' | 'movesOf'> | undefined,
): boolean {
  const { id, moves = 0, previous, leftLetters } = queue;
  if (replica?.isDeparting(id)) return true;
  const known = replica?.movesOf(id);
  if (replica?.isSealed(id)) return shardOf(queue) === group;
  if (shardOf(queue) === group) return (known ?? 0) !== moves;
  const isLeftHere = previous !== undefined && shardOf(previous) === group;
  return leftLetters === true || (known !== undefined && !isLeftHere);
}

import { argumentSettings } from '../../broker/arguments/asked-settings.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { effectiveDefinition } from '../../broker/policies/effective-settings.ts';
import { parseJson } from '../../broker/policies/json-value.ts';
import { isPolicy, type Parameter } from '../../broker/policies/parameter-records.ts';
import { DEFAULT_EXCHANGE } from '../../broker/port/names.ts';
import { destinationQueue, type QueueRecord } from '../../broker/records/topology-records.ts';
import type { FieldTable } from '../../message/field-table.ts';
import { hasJobIds } from '../../queue/commands/queue-config.ts';
import { UPSTREAM, UPSTREAM_SET } from '../../service-definitions/federation/upstream.ts';
import { WantedLinks } from '../../service-definitions/federation/wanted-links.ts';
import { SHOVEL } from '../../service-definitions/shovel/consent.ts';
import { parseShovel } from '../../service-definitions/shovel/definition.ts';
import { namesText } from './policy-warnings.ts';

/** Warnings about definitions with which a queue stores two jobs that have one id. */

type Gateway = Pick<ClusterGateway, 'parameters' | 'settings' | 'topology'>;

const ofOutbox = (names: string): string =>
  `an outbox's message_id is ignored by ${names}, so two rows with one id run twice: to deduplicate them, set deduplication-header to message-id`;
const ofLink = (names: string): string =>
  `a federation link to job ${names} does not deduplicate, so a job that it fetches again runs twice: use a shovel if that matters`;

const about = (queues: readonly QueueRecord[], text: (names: string) => string): string[] =>
  queues.length === 0 ? [] : [text(namesText('queue', [...new Set(queues.map(({ name }) => name))]))];

/** For a parameter that was just set. `seesAll`: the caller may learn of the queues in other virtual hosts. */
export function idWarningsOn(gateway: Gateway, parameter: Parameter, seesAll = false): string[] {
  const { vhost, component, name, value } = parameter;
  if (component === SHOVEL) {
    const queues = ignoringOutbox(gateway, parameter, place => gateway.topology.shownQueues(place));
    return about(
      queues.filter(queue => seesAll || queue.vhost === vhost),
      ofOutbox,
    );
  }
  if (!(isPolicy(parameter) ? value.includes(UPSTREAM) : component === UPSTREAM || component === UPSTREAM_SET))
    return [];
  const linked = new WantedLinks().of(gateway).flatMap(link => {
    const queue = link.type === 'queue' && link.vhost === vhost && gateway.topology.queue(vhost, link.name);
    if (!queue || !hasJobIds(gateway.settings.of(queue))) return [];
    const setting = federationOf(gateway, queue);
    const cause = isPolicy(parameter) ? setting?.policy : component === UPSTREAM ? link.upstream.name : setting?.value;
    return cause === name ? queue : [];
  });
  return about(linked, ofLink);
}

/** For a queue that has just become a job queue. */
export function idWarningsOf(gateway: Gateway, queue: QueueRecord): string[] {
  const isIgnored = (one: Parameter): boolean =>
    one.component === SHOVEL && ignoringOutbox(gateway, one, () => [queue]).length > 0;
  return [
    ...(gateway.parameters.list().some(isIgnored) ? about([queue], ofOutbox) : []),
    ...(federationOf(gateway, queue) ? about([queue], ofLink) : []),
  ];
}

/** For a change of a queue's effective arguments. */
export function changedIdWarnings(before: FieldTable, after: FieldTable): string[] {
  const [old, next] = [before, after].map(table => argumentSettings(table).deduplication?.header);
  if (old === undefined || old === next) return [];
  const change = next === undefined ? 'end deduplication' : `change 'deduplication-header' to ${next}`;
  return [`the new settings ${change}: from now on, jobs that have only the same ${old} run twice`];
}

const federationOf = ({ settings }: Gateway, queue: QueueRecord) =>
  [...effectiveDefinition(settings.policies.ofQueue(queue)).values()].find(({ key }) => key.startsWith(UPSTREAM));

/**
 * The queues of this cluster that an outbox can reach, and that ignore its ids. Unless the outbox names its queue, only queues that
 * deduplicate count, because users expect it of those.
 */
function ignoringOutbox(
  { settings, topology }: Gateway,
  { name, value }: Parameter,
  queuesIn: (vhost: string) => readonly QueueRecord[],
): QueueRecord[] {
  const parsed = value.includes('src-table') ? parseShovel(name, parseJson(value) ?? null) : undefined;
  if (!parsed?.ok || parsed.value.source.table === undefined) return [];
  const { addresses, queue: named, exchange, exchangeKey } = parsed.value.destination;
  const vhost = addresses.find(({ kind }) => kind === 'local')?.vhost;
  if (vhost === undefined) return [];
  const only = named ?? (exchange === DEFAULT_EXCHANGE ? exchangeKey : undefined);
  const bindings = exchange ? [...(topology.exchange(vhost, exchange)?.bindings() ?? [])] : undefined;
  const bound = bindings && new Set(bindings.map(({ destination }) => destinationQueue(destination)));
  return queuesIn(vhost).filter(queue => {
    const header = settings.of(queue).deduplication?.header;
    if (queue.vhost !== vhost || header === 'message-id') return false;
    return only === undefined ? header !== undefined && bound?.has(queue.id) !== false : queue.name === only;
  });
}

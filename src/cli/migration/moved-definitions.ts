import { itemName } from '../../admin/definitions/definitions.ts';
import { CLUSTER_PARAMETERS, parseDefinitions } from '../../admin/definitions/parser.ts';
import { isJsonObject, type JsonValue } from '../../broker/policies/json-value.ts';
import { SHOVEL } from '../../service-definitions/shovel/consent.ts';
import { leavesUnroutableOpen, UNROUTABLE_FIELD } from '../../service-definitions/shovel/definition.ts';
import { isOfMove } from '../../service-definitions/shovel/move.ts';
import type { Definitions } from './other-broker.ts';

export type Entry = Readonly<Record<string, unknown>>;

export const entriesOf = (document: Definitions, section: string): readonly Entry[] =>
  Array.isArray(document[section]) ? document[section] : [];

/** The name of an entry in messages. */
export function itemOf(section: string, entry: Entry): string {
  const parsed = parseDefinitions({ [section]: [entry] }, { vhost: undefined });
  return parsed.ok ? itemName(parsed.value[0]!) : `'${entry.name}' of ${section}`;
}

/**
 * Returns the definitions that belong on the other broker. Leaves out auto-delete queues, bridges, and the parameters of the cluster itself.
 * `vhost` restricts them to one virtual host. `there`: the definitions of that broker.
 */
export function movedDefinitions(
  document: Definitions,
  { vhost, there }: { readonly vhost: string | undefined; readonly there: Definitions },
): Definitions {
  const isMeant = (entry: Entry): boolean => vhost === undefined || (entry.vhost ?? vhost) === vhost;
  const meant = (section: string): readonly Entry[] => entriesOf(document, section).filter(isMeant);
  const queues = meant('queues').filter(entry => entry.auto_delete !== true);
  const kept = new Set(queues.map(queue => JSON.stringify([queue.vhost, queue.name])));
  const moved: Record<string, unknown> = {};
  for (const [section, value] of Object.entries(document))
    moved[section] = Array.isArray(value) ? meant(section) : value;
  moved.queues = queues;
  moved.parameters = meant('parameters')
    .filter(entry => !isBridge(entry.value))
    .map(entry => (isWarren(document) === isWarren(there) ? entry : forBroker(there, entry)));
  moved.global_parameters = meant('global_parameters').filter(({ name }) => !isOfCluster(String(name)));
  moved.vhosts = meant('vhosts').filter(({ name }) => vhost === undefined || name === vhost);
  moved.bindings = meant('bindings').filter(
    binding => binding.destination_type !== 'queue' || kept.has(JSON.stringify([binding.vhost, binding.destination])),
  );
  return moved;
}

const isOfCluster = (name: string): boolean => isOfMove(name) || CLUSTER_PARAMETERS.includes(name);

const isBridge = (value: unknown): boolean => typeof value === 'object' && value !== null && 'bridge' in value;

export const isWarren = ({ product_name }: Definitions): boolean => product_name === 'Warren';

/** Translates a parameter between Warren and RabbitMQ, whose shovels always drop unroutable messages, and refuse the field for that. */
function forBroker(there: Definitions, entry: Entry): Entry {
  const value = entry.value as JsonValue;
  if (entry.component !== SHOVEL || !isJsonObject(value)) return entry;
  const { [UNROUTABLE_FIELD]: _, ...known } = value;
  if (!isWarren(there)) return { ...entry, value: known };
  return leavesUnroutableOpen(value) ? { ...entry, value: { ...known, [UNROUTABLE_FIELD]: 'drop' } } : entry;
}

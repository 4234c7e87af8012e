import { isJsonObject, type JsonValue } from '../../broker/policies/json-value.ts';
import { SHOVEL } from '../../service-definitions/shovel/consent.ts';
import { leavesUnroutableOpen, UNROUTABLE_FIELD } from '../../service-definitions/shovel/definition.ts';
import { MOVE } from '../../service-definitions/shovel/move.ts';
import type { Definitions } from './other-broker.ts';
import { keyOf } from './side.ts';

type Entry = Readonly<Record<string, unknown>>;

const objectKeyOf = (vhost: unknown, name: unknown): string => keyOf({ vhost: String(vhost), name: String(name) });

/**
 * Returns the definitions to copy to the other broker. Leaves out auto-delete queues, bridges, and users that already exist there. `vhost`
 * restricts them to one virtual host. `there`: the definitions of that broker.
 */
export function movedDefinitions(
  document: Definitions,
  { vhost, there }: { readonly vhost: string | undefined; readonly there: Definitions },
): Definitions {
  const users = usersIn(there);
  const isMeant = (entry: Entry): boolean => vhost === undefined || (entry.vhost ?? vhost) === vhost;
  const entriesOf = (section: string): readonly Entry[] => {
    const list = document[section];
    return Array.isArray(list) ? (list as readonly Entry[]) : [];
  };
  const queues = entriesOf('queues').filter(entry => isMeant(entry) && entry.auto_delete !== true);
  const kept = new Set(queues.map(({ vhost: place, name }) => objectKeyOf(place, name)));
  const moved: Record<string, unknown> = {};
  for (const [section, value] of Object.entries(document)) {
    moved[section] = Array.isArray(value) ? entriesOf(section).filter(isMeant) : value;
  }
  moved.queues = queues;
  moved.parameters = entriesOf('parameters')
    .filter(entry => isMeant(entry) && !isBridge(entry.value))
    .map(entry => (isWarren(document) === isWarren(there) ? entry : forBroker(there, entry)));
  moved.users = entriesOf('users').filter(({ name }) => !users.has(String(name)));
  moved.global_parameters = entriesOf('global_parameters').filter(({ name }) => name !== MOVE.name);
  moved.vhosts = entriesOf('vhosts').filter(({ name }) => vhost === undefined || name === vhost);
  moved.bindings = entriesOf('bindings').filter(
    binding =>
      isMeant(binding) &&
      (binding.destination_type !== 'queue' || kept.has(objectKeyOf(binding.vhost, binding.destination))),
  );
  return moved;
}

const isBridge = (value: unknown): boolean => typeof value === 'object' && value !== null && 'bridge' in value;

const isWarren = ({ product_name }: Definitions): boolean => product_name === 'Warren';

const usersIn = ({ users }: Definitions): ReadonlySet<string> =>
  new Set(Array.isArray(users) ? users.map(({ name }: { readonly name: unknown }) => String(name)) : []);

/** Translates a parameter between Warren and RabbitMQ, whose shovels always drop unroutable messages, and refuse the field for that. */
function forBroker(there: Definitions, entry: Entry): Entry {
  const value = entry.value as JsonValue;
  if (entry.component !== SHOVEL || !isJsonObject(value)) return entry;
  const { [UNROUTABLE_FIELD]: _, ...known } = value;
  if (!isWarren(there)) return { ...entry, value: known };
  return leavesUnroutableOpen(value) ? { ...entry, value: { ...known, [UNROUTABLE_FIELD]: 'drop' } } : entry;
}

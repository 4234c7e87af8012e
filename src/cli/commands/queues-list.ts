import { QUEUE_NUMBER_NAMES, QUEUE_NUMBERS } from '../../admin/rows/queue-numbers.ts';
import { at } from '../../http-api/paths.ts';
import type { QueueRow } from '../../http-api/queues.ts';
import type { BindingRow } from '../../http-api/topology.ts';
import { toJsonText } from '../../protocols/http/requests/json.ts';
import { valueAt } from '../../protocols/http/requests/list-query.ts';
import { plainName } from '../../protocols/http/rows/node-names.ts';
import { CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import type { Given } from '../lib/arguments.ts';
import { type Command, EXIT_OK, print } from '../lib/command.ts';
import { checkVhost, listCommand, OBJECT_FLAG } from '../lib/list-command.ts';
import { type Cell, type Column, jsonRow, textRow, textTable, usualColumns } from '../lib/table.ts';
import { nameInPath } from '../lib/topology-names.ts';
import { IN_VHOST, listPath, VHOST_FLAG, vhostIn } from '../lib/vhost-option.ts';

const FIELDS = [
  ...['vhost', 'name', 'type', 'durable', 'auto_delete', 'exclusive_owner', 'arguments', 'policy', 'operator_policy'],
  'additive_policies',
  ...['node', 'shard', ...QUEUE_NUMBER_NAMES.map(name => QUEUE_NUMBERS[name].json)],
];

/** Columns for all numbers of queues. The first one is `ready`. */
const [READY, ...OTHERS] = QUEUE_NUMBER_NAMES.map((name): Column<QueueRow> => {
  const { json, unit, column = name, isShown = false } = QUEUE_NUMBERS[name];
  const path = json.split('.');
  const value = (queue: QueueRow): Cell => {
    const number = valueAt(queue, path) as number | string | undefined;
    return unit === 'time' && number !== undefined ? new Date(number).toISOString() : number;
  };
  return { name: column, value, isDetail: isShown === 'some' ? 'some' : !isShown };
});

/** Returns the number of ready messages that consumers can get now. The others wait for earlier messages of their groups. */
const availableCell = ({ messages_ready: ready, messages_behind: behind }: QueueRow): number | undefined =>
  ready === undefined || behind === undefined ? undefined : ready - behind;

/** Whether the queue has partitions in several shards. `queues parts` lists them. */
const isDivided = (queue: QueueRow): boolean => 'x-parts' in queue.arguments;

function homeCell(queue: QueueRow): string {
  if (isDivided(queue)) return 'several shards';
  return queue.shard === undefined ? 'memory of one node' : `shard ${queue.shard}`;
}

const sortedText = (table: object): string =>
  toJsonText(Object.fromEntries(Object.entries(table).sort(([a], [b]) => (a < b ? -1 : 1))));

const COLUMNS: readonly Column<QueueRow>[] = [
  { name: 'vhost', value: ({ vhost }) => vhost },
  { name: 'name', value: ({ name }) => name },
  { name: 'type', value: ({ type }) => type },
  { name: 'durable', value: ({ durable }) => durable },
  { name: 'autoDelete', value: queue => queue.auto_delete, isDetail: true },
  { name: 'exclusiveOwner', value: queue => queue.exclusive_owner, isDetail: true },
  { name: 'arguments', value: queue => ({ json: sortedText(queue.arguments) }) },
  { name: 'policy', value: ({ policy }) => policy ?? undefined, isDetail: true },
  { name: 'additivePolicies', value: queue => queue.additive_policies?.join(', '), isDetail: true },
  { name: 'operatorPolicy', value: queue => queue.operator_policy ?? undefined, isDetail: true },
  { name: 'shard', value: ({ shard }) => shard, isDetail: true },
  { name: 'home', value: homeCell },
  { name: 'leader', value: queue => (isDivided(queue) ? undefined : queue.node && plainName(queue.node)) },
  READY!,
  { name: 'available', value: availableCell, isDetail: 'some' },
  ...OTHERS,
];

export const QUEUE_LIST_COMMAND: Command = listCommand<QueueRow>({
  name: 'queues list',
  help: 'List queues',
  details:
    'Numbers come from the leaders of the queues; without an answer they are unknown. In a terminal, the table leaves out columns until it is at most 100 characters wide; warren queues show has all of them.',
  flags: [VHOST_FLAG],
  columns: COLUMNS,
  expendable: ['arguments', 'home', 'durable', 'leader', 'type'],
  order: ['vhost', 'name'],
  pages: async function* (client, { flags }) {
    await checkVhost(client, flags.get('vhost'));
    const path = listPath('queues', flags);
    const rows = await client.api('GET', `${path}?every-vhost=true&columns=${FIELDS.join()}`);
    yield { rows };
  },
});

const SHOWN_FIELDS = [...FIELDS, 'members', 'online', 'effective_policy_definition'];

const SHOWN_COLUMNS: readonly Column<QueueRow>[] = COLUMNS.flatMap((column): Column<QueueRow>[] => {
  if (column.name === 'operatorPolicy') {
    const value = ({ effective_policy_definition: definition = {} }: QueueRow): Cell =>
      Object.keys(definition).length === 0 ? undefined : { json: sortedText(definition) };
    return [column, { name: 'policyDefinition', value, isDetail: true }];
  }
  if (column.name !== 'leader') return [column];
  return [
    column,
    { name: 'replicas', value: ({ members }) => members?.map(plainName) },
    { name: 'online', value: ({ online }) => online?.map(plainName) },
  ];
});

const BINDING_COLUMNS: readonly Column<BindingRow>[] = [
  { name: 'source', value: ({ source }) => source },
  { name: 'routingKey', value: binding => binding.routing_key },
  { name: 'arguments', value: binding => ({ json: sortedText(binding.arguments) }) },
];

const show = ({ positionals: [name], flags }: Given): Promise<number> =>
  withAdmin(flags, async client => {
    const path = at('queues/:vhost/:queue', vhostIn(flags), nameInPath('QUEUE', name!));
    const queue = await client.api('GET', `${path}?columns=${SHOWN_FIELDS.join()}`);
    // Every queue has a binding from the default exchange.
    const bindings = (await client.api('GET', `${path}/bindings`)).filter(({ source }) => source !== '');
    if (flags.has('json')) {
      const json = `[${bindings.map(binding => jsonRow(BINDING_COLUMNS, binding)).join()}]`;
      print(`${jsonRow([...SHOWN_COLUMNS, { name: 'bindings', value: () => ({ json }) }], queue)}\n`);
      return EXIT_OK;
    }
    const usual = usualColumns(SHOWN_COLUMNS, [queue]);
    const shown = SHOWN_COLUMNS.filter(column => usual.includes(column) || Boolean(column.value(queue)));
    print(`${textRow(shown, queue)}\n`);
    if (bindings.length > 0) print(`\nbindings\n${textTable(BINDING_COLUMNS, bindings)}\n`);
    return EXIT_OK;
  });

export const QUEUE_SHOW_COMMAND: Command = {
  name: 'queues show',
  positionals: [{ name: 'QUEUE', count: 'one' }],
  flags: [IN_VHOST, OBJECT_FLAG, ...CONNECTION_FLAGS],
  help: 'Show the arguments, policies, replicas, numbers and bindings of a queue',
  details: 'Details that are 0 or not set are shown only with --json.',
  run: show,
};

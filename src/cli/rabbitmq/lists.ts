import { at } from '../../http-api/paths.ts';
import { type Row, tableText } from './output.ts';
import { type OwnNode, orMissing } from './own-node.ts';
import { EXIT, Fault, type Tool, type Tools } from './tool.ts';
import type { Words } from './words.ts';

/** A list whose columns are almost the same as in the HTTP API. */
interface List {
  readonly path: (vhost: string) => string;
  /** The default columns. */
  readonly columns: readonly string[];
  /** Other columns that RabbitMQ has. They are empty if the HTTP API here lacks them. */
  readonly more: string;
  /** Columns with other names in the HTTP API. */
  readonly fields?: Readonly<Record<string, (row: Row) => unknown>>;
  readonly heading: (words: Words, node: OwnNode) => string;
}

const field =
  (name: string) =>
  (row: Row): unknown =>
    row[name];

const LISTS: Readonly<Record<string, List>> = {
  list_queues: {
    path: vhost => at('/queues/:vhost', vhost),
    columns: ['name', 'messages'],
    more:
      'arguments auto_delete consumer_capacity consumer_utilisation consumers disk_reads disk_writes durable effective_policy_definition ' +
      'exclusive exclusive_consumer_pid exclusive_consumer_tag head_message_timestamp leader members memory message_bytes ' +
      'message_bytes_persistent message_bytes_ram message_bytes_ready message_bytes_unacknowledged messages_persistent messages_ram ' +
      'messages_ready messages_ready_ram messages_unacknowledged messages_unacknowledged_ram online operator_policy owner_pid pid policy ' +
      'slave_pids state synchronised_slave_pids type',
    heading: ({ vhost }) => `Timeout: 60.0 seconds ...\nListing queues for vhost ${vhost} ...`,
  },
  list_exchanges: {
    path: vhost => at('/exchanges/:vhost', vhost),
    columns: ['name', 'type'],
    more: 'arguments auto_delete durable internal policy',
    heading: ({ vhost }) => `Listing exchanges for vhost ${vhost} ...`,
  },
  list_bindings: {
    path: vhost => at('/bindings/:vhost', vhost),
    columns: ['source', 'source_kind', 'destination', 'destination_type', 'routing_key', 'arguments'],
    more: '',
    fields: {
      source_name: field('source'),
      source_kind: () => 'exchange',
      destination_name: field('destination'),
      destination_kind: field('destination_type'),
    },
    heading: ({ vhost }) => `Listing bindings for vhost ${vhost}...`,
  },
  list_connections: {
    path: () => '/connections',
    columns: ['user', 'peer_host', 'peer_port', 'state'],
    more:
      'auth_mechanism channel_max channels client_properties connected_at container_id frame_max host name peer_cert_issuer peer_cert_subject ' +
      'peer_cert_validity port protocol recv_cnt recv_oct send_cnt send_oct send_pend ssl ssl_cipher ssl_hash ssl_key_exchange ssl_protocol ' +
      'timeout vhost',
    fields: { pid: field('name') },
    heading: () => 'Listing connections ...',
  },
  list_channels: {
    path: () => '/channels',
    columns: ['name', 'user', 'consumer_count', 'messages_unacknowledged'],
    more:
      'acks_uncommitted confirm connection messages_uncommitted messages_unconfirmed number pid prefetch_count global_prefetch_count ' +
      'transactional vhost',
    heading: () => 'Listing channels ...',
  },
  list_consumers: {
    path: vhost => at('/consumers/:vhost', vhost),
    columns: ['queue_name', 'channel_pid', 'consumer_tag', 'ack_required', 'prefetch_count', 'active', 'arguments'],
    more: 'activity_status',
    fields: {
      queue_name: row => (row.queue as Row).name,
      channel_pid: row => (row.channel_details as Row).name,
    },
    heading: ({ vhost }) => `Listing consumers in vhost ${vhost} ...`,
  },
  shovel_status: {
    path: () => '/shovels',
    columns: ['name', 'vhost', 'type', 'state', 'source', 'destination', 'termination_reason', 'last_changed'],
    more: '',
    fields: {
      state: field('exact_state'),
      source: field('src_uri'),
      source_protocol: field('src_protocol'),
      source_queue: field('src_queue'),
      destination: field('dest_uri'),
      destination_protocol: field('dest_protocol'),
      destination_queue: field('dest_queue'),
      termination_reason: field('reason'),
      last_changed: field('timestamp'),
    },
    heading: (_words, node) => `Shovel status on node ${node.name}`,
  },
  federation_status: {
    path: () => '/federation-links',
    columns: ['type', 'exchange', 'queue', 'vhost', 'upstream', 'id', 'status', 'error', 'uri', 'last_changed'],
    more: '',
    fields: { last_changed: field('timestamp') },
    heading: (_words, node) => `Listing federation links on node ${node.name}...`,
  },
};

const toolOf = ({ path, columns: usual, more, fields = {}, heading }: List): Tool => ({
  usage: '[<column> ...]',
  options: ['online', 'offline', 'local'],
  heading,
  run: async (node, words) => {
    // RabbitMQ takes columns with commas or spaces between them.
    const asked = words.rest.flatMap(word => word.split(',')).filter(name => name !== '');
    const columns = asked.length > 0 ? asked : usual;
    const missing = `Virtual host '${words.vhost}' does not exist`;
    const all = (await orMissing(node.ask('GET', path(words.vhost)), EXIT.data, missing)) as readonly Row[];
    const known = new Set([...usual, ...more.split(' '), ...Object.keys(fields), ...all.flatMap(Object.keys)]);
    const unknown = columns.filter(name => !known.has(name));
    if (unknown.length > 0) throw new Fault(EXIT.usage, `Info key(s) ${unknown.join(', ')} are not supported`);
    const own = words.options.has('local') ? (await node.ask('GET', '/overview')).node : undefined;
    const rows = all.filter(row => isWanted(row, words.options) && (own === undefined || row.node === own));
    const cell = (row: Row, column: string): unknown =>
      Object.hasOwn(fields, column) ? fields[column]!(row) : row[column];
    return tableText(
      words,
      columns,
      rows.map(row => Object.fromEntries(columns.map(column => [column, cell(row, column)]))),
      '',
    );
  },
});

/** Whether a queue has one of the states for which the options ask. */
const isWanted = ({ state }: Row, options: Words['options']): boolean =>
  !options.has(state === 'down' ? 'online' : 'offline');

export const LIST_TOOLS: Tools = Object.fromEntries(Object.entries(LISTS).map(([name, list]) => [name, toolOf(list)]));

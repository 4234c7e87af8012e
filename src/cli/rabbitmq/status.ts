import { BUILT_IN_PLUGINS } from '../../broker/port/rabbitmq-plugins.ts';
import { RABBITMQ_VERSION } from '../../broker/port/rabbitmq-version.ts';
import { checkReady } from './checks.ts';
import type { OwnNode } from './own-node.ts';
import type { Tool } from './tool.ts';

interface Listener {
  readonly node: string;
  readonly protocol: string;
  readonly interface: string;
  readonly port: number;
}

interface Metrics {
  readonly version: string;
  number(name: string): number;
}

async function readMetrics(node: OwnNode): Promise<Metrics> {
  const text = await (await node.monitor('/metrics')).text();
  return {
    version: /warren_version="([^"]*)"/.exec(text)?.[1] ?? '',
    number: name => Number(new RegExp(`^${name} (.*)$`, 'm').exec(text)?.[1] ?? 0),
  };
}

/** Returns the node's listeners. */
async function listenersOf(node: OwnNode): Promise<readonly Listener[]> {
  const { listeners, node: asked } = await node.ask('GET', '/overview');
  if (listeners === undefined || asked === undefined)
    throw new Error('only users with the tag monitoring see listeners');
  return listeners
    .filter(listener => listener.node === asked)
    .map(({ ip_address, port, protocol }) => ({ node: asked, interface: ip_address, port, protocol }));
}

const listenerText = (one: Listener): string =>
  `Interface: ${one.interface}, port: ${one.port}, protocol: ${one.protocol}`;

export const LISTENERS: Tool = {
  heading: (_words, node) => `Asking node ${node.name} to report its protocol listeners ...`,
  run: async (node, { formatter }) => {
    const listeners = await listenersOf(node);
    return `${formatter === 'json' ? JSON.stringify({ result: 'ok', node: node.name, listeners }) : listeners.map(listenerText).join('\n')}\n`;
  },
};

const ALARMS = { memory: 'rabbitmq_alarms_memory_used_watermark', disk: 'rabbitmq_alarms_free_disk_space_watermark' };

/** Returns the fields of RabbitMQ's status that exist here. */
async function statusOf(node: OwnNode) {
  const metrics = await readMetrics(node);
  const { number } = metrics;
  const used = number('rabbitmq_process_resident_memory_bytes');
  return {
    rabbitmq_version: RABBITMQ_VERSION,
    product_name: 'Warren',
    product_version: metrics.version,
    uptime: Math.floor(number('rabbitmq_erlang_uptime_seconds')),
    is_under_maintenance: false,
    active_plugins: BUILT_IN_PLUGINS,
    alarms: Object.entries(ALARMS).flatMap(([resource, name]) =>
      number(name) === 1 ? [{ node: node.name, resource }] : [],
    ),
    memory: { strategy: 'allocated', total: { allocated: used, rss: number('warren_resident_memory_bytes') } },
    vm_memory_high_watermark_limit: number('rabbitmq_resident_memory_limit_bytes'),
    disk_free: number('rabbitmq_disk_space_available_bytes'),
    disk_free_limit: number('rabbitmq_disk_space_available_limit_bytes'),
    file_descriptors: {
      total_used: number('rabbitmq_process_open_fds'),
      total_limit: number('rabbitmq_process_max_fds'),
      sockets_used: number('rabbitmq_process_open_tcp_sockets'),
      sockets_limit: number('rabbitmq_process_max_tcp_sockets'),
    },
    totals: { connection_count: number('rabbitmq_connections'), queue_count: number('rabbitmq_queues') },
    // The login may not see them.
    listeners: await listenersOf(node).catch(() => []),
  };
}

const list = (lines: readonly string[]): string => (lines.length === 0 ? '(none)' : lines.join('\n'));

export const STATUS: Tool = {
  heading: (_words, node) => `Status of node ${node.name} ...`,
  run: async (node, { formatter }) => {
    await checkReady(node);
    const found = await statusOf(node);
    if (formatter === 'json') return `${JSON.stringify(found)}\n`;
    const { memory, file_descriptors: files, totals } = found;
    return `Runtime

Uptime (seconds): ${found.uptime}
Is under maintenance?: ${found.is_under_maintenance}
RabbitMQ version: ${found.rabbitmq_version}
Warren version: ${found.product_version}
Node name: ${node.name}

Plugins

Enabled plugins:

${found.active_plugins.map(name => ` * ${name}`).join('\n')}

Alarms

${list(found.alarms.map(({ resource }) => `${resource} alarm on node ${node.name}`))}

Memory

Total memory used: ${gigabytes(memory.total.allocated)}
Memory high watermark setting: ${gigabytes(found.vm_memory_high_watermark_limit)}

File Descriptors

Total: ${files.total_used}, limit: ${files.total_limit}
Sockets: ${files.sockets_used}, limit: ${files.sockets_limit}

Free Disk Space

Low free disk space watermark: ${gigabytes(found.disk_free_limit)}
Free disk space: ${gigabytes(found.disk_free)}

Totals

Connection count: ${totals.connection_count}
Queue count: ${totals.queue_count}

Listeners

${list(found.listeners.map(listenerText))}
`;
  },
};

const gigabytes = (bytes: number): string => `${Number((bytes / 1e9).toFixed(4))} gb`;

import { isReachable } from '../lib/reachable.ts';
import { unlessQuiet } from './output.ts';
import type { OwnNode } from './own-node.ts';
import { EXIT, Fault, type Tool, type Tools, untilCheckPasses } from './tool.ts';

const STARTUP_TIMEOUT_MS = 300_000;
const CONNECT_TIMEOUT_MS = 5_000;

/** Returns why the node does not serve clients. Undefined if it does. */
async function unreadiness(node: OwnNode): Promise<string | undefined> {
  try {
    const answer = await node.monitor('/readyz');
    return answer.ok ? undefined : (await answer.text()).trim();
  } catch {
    return `node ${node.name} does not answer`;
  }
}

/** Rejects unless the node serves clients. */
export async function checkReady(node: OwnNode): Promise<void> {
  const reason = await unreadiness(node);
  if (reason !== undefined) throw new Fault(EXIT.unavailable, reason);
}

const ping: Tool = {
  heading: (_words, node) => `Will ping ${node.name}.`,
  run: async (node, { isSilent }) => {
    try {
      await node.monitor('/healthz');
    } catch {
      throw new Fault(EXIT.unavailable, `node ${node.name} does not answer`);
    }
    return isSilent ? '' : 'Ping succeeded\n';
  },
};

const checkRunning: Tool = {
  heading: (_words, node) => `Checking if RabbitMQ is running on node ${node.name} ...`,
  run: async (node, words) => {
    await checkReady(node);
    return unlessQuiet(words, `RabbitMQ on node ${node.name} is fully booted and running`);
  },
};

async function checkPorts(node: OwnNode, ports: readonly number[]): Promise<void> {
  for (const port of ports) {
    if (await isReachable(`${node.host}:${port}`, CONNECT_TIMEOUT_MS)) continue;
    throw new Fault(EXIT.unavailable, `port ${port} of node ${node.name} takes no connections`);
  }
}

const checkPortConnectivity: Tool = {
  heading: (_words, node) => `Testing TCP connections to ports ${node.ports.join(', ')} of node ${node.name} ...`,
  run: async (node, words) => {
    await checkPorts(node, node.ports);
    return unlessQuiet(words, 'Successfully connected to all of them.');
  },
};

const checkPortListener: Tool = {
  usage: '<port>',
  heading: ({ rest: [port] }, node) => `Asking node ${node.name} if there's an active listener on port ${port} ...`,
  run: async (node, words) => {
    const port = Number(words.rest[0]);
    if (!Number.isInteger(port) || port < 1 || port > 65_535) {
      throw new Fault(EXIT.usage, `${words.rest[0]} is no port`);
    }
    await checkPorts(node, [port]);
    return unlessQuiet(words, `A listener for port ${port} is running on node ${node.name}.`);
  },
};

/** Reports alarms of the whole cluster, because a node without free space stops publishers on all nodes. */
const checkAlarms: Tool = {
  heading: (_words, node) => `Asking node ${node.name} to report any resource alarms ...`,
  run: async (node, words) => {
    const answer = await node.monitor('/metrics');
    const alarms = (await answer.text()).match(/^rabbitmq_alarms_\w+ 1$/gm) ?? [];
    if (alarms.length > 0) {
      throw new Fault(EXIT.software, `node ${node.name} has alarms: ${alarms.join(', ')}`);
    }
    return unlessQuiet(words, `Node ${node.name} reported no alarms, local or clusterwide`);
  },
};

/** Returns a command that waits until a check of the node passes. */
const awaiting = (check: (node: OwnNode) => Promise<string | undefined>): Tool => ({
  run: (node, { timeoutMs = STARTUP_TIMEOUT_MS }) => untilCheckPasses(() => check(node), timeoutMs),
});
const awaitStartup = awaiting(unreadiness);

/** Returns the reason for which queues would lose their majority without the node. Undefined if it may stop. */
async function criticality(node: OwnNode, query = ''): Promise<string | undefined> {
  const answer = await node.monitor(`/safe-to-stop${query}`);
  return answer.ok ? undefined : (await answer.text()).trim();
}

/** Waits in the hook of a container until the cluster can do without the node. A request that waits also takes the turn to stop. */
export const awaitQuorum = awaiting(node => criticality(node, '?wait=0.5'));

const checkCritical: Tool = {
  heading: (_words, node) => `Checking if node ${node.name} is critical for quorum of any quorum queues ...`,
  run: async (node, words) => {
    const reason = await criticality(node);
    if (reason !== undefined) throw new Fault(EXIT.unavailable, reason);
    return unlessQuiet(words, `Node ${node.name} reported no quorum queues with minimum quorum`);
  },
};

/** Replicas are always synchronized, so no node is critical for this reason. */
const checkMirrors: Tool = {
  run: async (node, words) => {
    await checkReady(node);
    return unlessQuiet(words, `Node ${node.name} has no classic mirrored queues`);
  },
};

/** Checks that tell whether a node may stop. They need no login. */
export const CRITICALITY_TOOLS: Tools = {
  check_if_node_is_quorum_critical: checkCritical,
  check_if_node_is_mirror_sync_critical: checkMirrors,
};

/** Health checks that need no login, because probes have none. */
export const CHECK_TOOLS: Tools = {
  ...CRITICALITY_TOOLS,
  check_if_metadata_store_is_initialized: checkRunning,
  check_if_metadata_store_is_initialized_with_data: checkRunning,
  ping,
  check_running: checkRunning,
  check_virtual_hosts: checkRunning,
  node_health_check: checkRunning,
  check_port_connectivity: checkPortConnectivity,
  check_port_listener: checkPortListener,
  check_alarms: checkAlarms,
  check_local_alarms: checkAlarms,
  await_startup: awaitStartup,
  // Start scripts pass a file with the process id, or the id itself. Both are ignored: the node runs if it answers.
  wait: { ...awaitStartup, usage: '[<pidfile>]', options: ['pid'] },
};

import type { OwnNode } from './own-node.ts';
import { EXIT, Fault, type Tools, untilCheckPasses } from './tool.ts';

const ONLINE_TIMEOUT_MS = 300_000;

async function clusterOf(node: OwnNode) {
  const nodes = await node.ask('GET', '/nodes');
  const { name } = await node.ask('GET', '/cluster-name');
  const alarms = nodes.flatMap(row => [
    ...(row.mem_alarm ? [{ node: row.name, resource: 'memory' }] : []),
    ...(row.disk_free_alarm ? [{ node: row.name, resource: 'disk' }] : []),
  ]);
  return {
    cluster_name: name,
    disk_nodes: nodes.map(row => row.name),
    ram_nodes: [],
    running_nodes: nodes.filter(({ running }) => running).map(row => row.name),
    alarms,
    partitions: {},
  };
}

const listed = (names: readonly string[]): string => (names.length === 0 ? '(none)' : names.join('\n'));

export const CLUSTER_TOOLS: Tools = {
  cluster_status: {
    heading: (_words, node) => `Cluster status of node ${node.name} ...`,
    run: async (node, { formatter }) => {
      const found = await clusterOf(node);
      if (formatter === 'json') return `${JSON.stringify(found)}\n`;
      return `Basics

Cluster name: ${found.cluster_name}

Disk Nodes

${listed(found.disk_nodes)}

Running Nodes

${listed(found.running_nodes)}

Alarms

${listed(found.alarms.map(({ node: name, resource }) => `${resource} alarm on node ${name}`))}
`;
    },
  },
  await_online_nodes: {
    usage: '<count>',
    heading: ({ rest: [count], timeoutMs = ONLINE_TIMEOUT_MS }, node) =>
      `Will wait for at least ${count} nodes to join the cluster of ${node.name}. Timeout: ${timeoutMs / 1_000} seconds.`,
    run: async (node, { rest: [count], timeoutMs = ONLINE_TIMEOUT_MS }) => {
      if (!/^\d{1,3}$/.test(count!)) throw new Fault(EXIT.usage, `${count} is no number of nodes`);
      return untilCheckPasses(async () => {
        const online = (await clusterOf(node)).running_nodes.length;
        return online >= Number(count) ? undefined : `${online} nodes are online`;
      }, timeoutMs);
    },
  },
};

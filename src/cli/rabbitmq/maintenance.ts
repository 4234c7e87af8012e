import { at } from '../../http-api/paths.ts';
import { awaitQuorum, CRITICALITY_TOOLS, checkReady } from './checks.ts';
import { tableText, unlessQuiet } from './output.ts';
import { orMissing } from './own-node.ts';
import { EXIT, type Tool, type Tools } from './tool.ts';

/**
 * Hooks call this before they stop the process. Nothing else has to be done then, so the answer says that the node continues: scripts
 * may have another purpose.
 */
const leaveToStop: Tool = {
  run: async node => {
    await node.monitor('/healthz');
    return `Node ${node.name} continues to run. When its process is stopped, it hands over its queues and closes its connections.\n`;
  },
};

/** The node serves clients whenever its process runs. */
const serve: Tool = {
  run: async (node, words) => {
    await checkReady(node);
    return unlessQuiet(words, `Node ${node.name} serves clients`);
  },
};

const rebalance: Tool = {
  usage: '[<type>]',
  options: ['vhost-pattern', 'queue-pattern'],
  run: async (node, words) => {
    await node.ask('POST', '/rebalance/queues');
    return unlessQuiet(words, 'The cluster balances the leaders of queues by itself.');
  },
};

export const NODE_TOOLS: Tools = { stop_app: leaveToStop, start_app: serve };

export const UPGRADE_TOOLS: Tools = {
  await_online_quorum_plus_one: awaitQuorum,
  await_online_synchronized_mirror: serve,
  drain: leaveToStop,
  revive: serve,
  post_upgrade: rebalance,
};

/** Returns a command that changes the replicas of one queue. */
const memberTool = (method: 'POST' | 'DELETE', word: 'add' | 'delete'): Tool => ({
  usage: '<queue> <node>',
  run: async (node, { rest: [queue, member], vhost }) => {
    const path = `${at('/queues/quorum/:vhost/:queue', vhost, queue!)}/replicas/${word}`;
    await orMissing(node.ask(method, path, { body: { node: member } }), EXIT.unavailable, 'not_found');
  },
});

/** Returns a command that changes the replicas on one node. */
const nodeTool = (method: 'POST' | 'DELETE', word: 'grow' | 'shrink', usage: string): Tool => ({
  usage,
  options: ['vhost-pattern', 'queue-pattern', 'errors-only'],
  run: async (node, { rest: [member] }) => {
    const path = `${at('/queues/quorum/replicas/on/:node', member!)}/${word}`;
    await orMissing(node.ask(method, path, { body: {} }), EXIT.unavailable, `there is no node ${member}`);
  },
});

const STATUS_COLUMNS = ['Node Name', 'Raft State', 'Membership', 'Commit Index', 'Term'];

export const QUEUE_TOOLS: Tools = {
  ...CRITICALITY_TOOLS,
  rebalance,
  quorum_status: {
    usage: '<queue>',
    heading: ({ rest: [queue] }, node) => `Status of quorum queue ${queue} on node ${node.name} ...`,
    run: async (node, words) => {
      const path = at('/queues/quorum/:vhost/:queue/status', words.vhost, words.rest[0]!);
      const rows = await orMissing(node.ask('GET', path), EXIT.unavailable, 'not_found');
      return tableText(words, STATUS_COLUMNS, rows);
    },
  },
  add_member: memberTool('POST', 'add'),
  delete_member: memberTool('DELETE', 'delete'),
  grow: nodeTool('POST', 'grow', '<node> <strategy>'),
  shrink: nodeTool('DELETE', 'shrink', '<node>'),
};

import { askLeader } from '../../../src/admin/collect/ask-leader.ts';
import { Holders } from '../../../src/admin/collect/holders.ts';
import { leaderResponses } from '../../../src/admin/collect/leader-responses.ts';
import type { AskLeader } from '../../../src/broker/operators/leader-queries.ts';
import { DEFAULT_VHOST } from '../../../src/broker/port/names.ts';
import { type TaskEnd, taskOf } from '../../../src/service-definitions/task.ts';
import { newTaskController, type TaskController } from '../../../src/services/task-controller.ts';
import type { ShellCluster } from './shell-cluster.ts';

export const PLACE = { vhost: DEFAULT_VHOST, id: 'job' };

/** Lets the nodes of a cluster work on tasks, as `node.ts` does. */
export function taskControllers(cluster: ShellCluster): ReadonlyMap<string, TaskController> {
  return new Map(cluster.names.map(name => [name, keeperOf(cluster, name)]));
}

/** Asks the leaders of queues, as operators do at this node. */
export function askAt(shell: ShellCluster, name: string): AskLeader {
  const { clock, cluster } = shell.node(name);
  const holders = new Holders(cluster!, () => undefined);
  return askLeader(cluster!, leaderResponses(cluster!, { clock, holders, nextTurn: async () => {} }));
}

function keeperOf(shell: ShellCluster, name: string): TaskController {
  const node = shell.node(name);
  const { broker, clock, cluster } = node;
  return newTaskController({
    broker,
    clock,
    gateway: () => (node.isReady ? cluster!.nodeSession : undefined),
    others: () => cluster!.peers.nodes(),
    ask: askAt(shell, name),
  });
}

export const endOfTask = (cluster: ShellCluster, place = PLACE): TaskEnd | undefined =>
  taskOf(cluster.node('node-0').cluster!.replicas.metadata.machine.parameters, place)?.end;

/** Takes all messages out of a queue. */
export async function bodiesIn(cluster: ShellCluster, queue: string): Promise<string[]> {
  const client = await cluster.client('node-0');
  const bodies: string[] = [];
  for (;;) {
    const got = await client.get(queue, true);
    if (typeof got === 'string') return bodies;
    bodies.push(got.body);
  }
}

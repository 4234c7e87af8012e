import { newScheduleController } from '../../../src/services/schedules/schedule-controller.ts';
import { newShovelController } from '../../../src/services/shovel-controller.ts';
import { newTaskController } from '../../../src/services/task-controller.ts';
import type { ShellCluster } from './shell-cluster.ts';
import { askAt } from './task-controllers.ts';

export type NodeServices = ReturnType<typeof startServices>;

/** Starts the services of a node that has just started, as `node.ts` does. Returns their controllers, by the kind of their claims. */
export function startServices(shell: ShellCluster, name: string) {
  const node = shell.node(name);
  const { broker, clock, life } = node;
  let hasBeenReady = false;
  let ask: ReturnType<typeof askAt> | undefined;
  const kept = {
    broker,
    clock,
    // A node that has lost its lease still runs its services.
    gateway: () => {
      // From here on, the node answers the queries of others.
      if (node.cluster !== undefined) ask ??= askAt(shell, name);
      hasBeenReady ||= node.isReady;
      return hasBeenReady ? node.cluster!.nodeSession : undefined;
    },
    others: () => node.cluster?.peers.nodes() ?? [],
  };
  const write = (_fields: object, text: string): void => {
    shell.log.push(`${shell.world.nowMs.toFixed(1)} ${name}: ${text}`);
  };
  return {
    schedule: newScheduleController({
      ...kept,
      wallMs: () => node.cluster?.members.wallMs() ?? clock.wallMs(),
      nextTurn: () => new Promise(resolve => shell.world.schedule(0, resolve, life)),
    }),
    shovel: newShovelController({
      ...kept,
      logger: { info: write, warn: write, error: write },
      level: async () => undefined,
      pushHosts: [],
      messageBytesMax: 1024 * 1024,
      followers: () => node.cluster!.standbys.answers,
      recoveries: () => [],
    }),
    job: newTaskController({
      ...kept,
      isSuspended: () => node.cluster?.standbys.clients.areSuspended === true,
      ask: (...query) => ask!(...query),
    }),
  };
}

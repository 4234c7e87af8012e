import type { ClusterGateway } from '../broker/gateway/gateway.ts';
import type { InternalClient } from '../broker/internal/internal-client.ts';
import type { ParametersView } from '../broker/policies/parameters.ts';
import { tasksIn } from '../service-definitions/task.ts';
import { Clearing, type ClearingDependencies } from './clearing/clearing.ts';
import { Deletion } from './redrive/deletion.ts';
import { EarlyRetry } from './redrive/early-retry.ts';
import { Redrive } from './redrive/redrive.ts';
import { Replay, type ReplayDependencies } from './replay/replay.ts';
import { SingletonController, type SingletonControllerDependencies } from './singleton/singleton-controller.ts';
import type { TaskRunDependencies, WantedTask } from './task/task-run.ts';

export interface TaskControllerDependencies extends SingletonControllerDependencies, Pick<TaskRunDependencies, 'ask'> {
  readonly gateway: () => ClusterGateway | undefined;
  /** Whether a switchover has stopped deliveries. Tasks then stop, and continue after it. */
  readonly isSuspended?: () => boolean;
}

type AnyTaskRun = Redrive | Deletion | EarlyRetry | Replay | Clearing;
export type TaskController = SingletonController<WantedTask, AnyTaskRun>;

const WORKERS: Readonly<
  Record<string, new (wanted: WantedTask, deps: ReplayDependencies & ClearingDependencies) => AnyTaskRun>
> = {
  redrive: Redrive,
  move: Redrive,
  delete: Deletion,
  retry: EarlyRetry,
  replay: Replay,
  'delete-queues': Clearing,
  'purge-queues': Clearing,
};

/** Runs this node's share of the tasks that operators have started. */
export function newTaskController(deps: TaskControllerDependencies): TaskController {
  const ended = (): void => controller.check();
  const begin = (wanted: WantedTask, holder: InternalClient): AnyTaskRun =>
    new WORKERS[wanted.task.order.kind]!(wanted, {
      ...deps,
      ended,
      giveUp: () => holder.close(),
      gateway: deps.gateway()!,
    });
  const { isSuspended = () => false } = deps;
  const wanted = (parameters: ParametersView) => (isSuspended() ? [] : wantedTasks(parameters));
  const controller: TaskController = new SingletonController(
    { kind: 'job', wanted, revision: isSuspended, begin },
    deps,
  );
  return controller;
}

function wantedTasks(parameters: ParametersView): WantedTask[] {
  return tasksIn(parameters).flatMap(task => {
    const { vhost, id, order, isStopped, end } = task;
    if (end !== undefined || !Object.hasOwn(WORKERS, order.kind)) return [];
    return { vhost, name: id, text: isStopped ? 'to stop' : 'to go on', firstNode: order.firstNode, task };
  });
}

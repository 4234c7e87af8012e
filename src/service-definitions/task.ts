import type { ClusterGateway } from '../broker/gateway/gateway.ts';
import type { LogEnd } from '../broker/operators/log-ends.ts';
import type { QueuePosition } from '../broker/operators/queued-message.ts';
import { isJsonObject, type JsonObject, parseJson } from '../broker/policies/json-value.ts';
import type { ParametersView } from '../broker/policies/parameters.ts';
import type { Result } from '../broker/port/broker.ts';
import type { NodeStart } from '../broker/records/topology-records.ts';

/** The component of hidden parameters that store the state of each task, so that any node can continue it. The name must stay. */
export const TASK = 'job';

/** The request of a task. */
export interface TaskRequest {
  readonly kind: string;
  /** The queue that the task works on. */
  readonly queue: string;
  /** The target, if there is one. */
  readonly to?: string | undefined;
  /** The user who started the task. */
  readonly user: string;
  readonly startedMs: number;
  /** The node that received the request. It starts the task if it still runs. */
  readonly firstNode: number;
  /** The maximum number of messages or queues to process. */
  readonly total: number;
  /** The task fails if the logs of its queue lose these entries. */
  readonly logEnds?: readonly LogEnd[] | undefined;
  /** Settings of one kind of task. */
  readonly request: JsonObject;
}

export interface TaskEnd {
  /** Undefined if the number is unknown. */
  readonly done?: number | undefined;
  /** How many of the `done` messages the task's last worker has deleted because their jobs were cancelled. */
  readonly cancelled?: number | undefined;
  /** Warnings for operators, one sentence each. */
  readonly remarks: readonly string[];
  /** Sentences about messages that the filter names only perhaps. Unlike remarks, they fail no command. The tasks that release 0.8.0 has stored lack them. */
  readonly notes?: readonly string[];
  readonly state: 'done' | 'stopped' | 'failed';
  readonly reason?: string | undefined;
  readonly endedMs: number;
}

/** The incarnation of a node that has worked on the task. */
export interface PastWorker extends NodeStart {
  /** Number of this worker within the task, from 1. */
  readonly run: number;
}

export interface Worker extends PastWorker {
  /** Earlier workers that were lost with their node. The outcome of some of their messages may be unknown. */
  readonly lost: readonly PastWorker[];
  /** Whether the worker has ended and all outcomes are known. */
  readonly hasLeft: boolean;
  /** The last reported number of processed messages. Undefined if it is read from the queues. */
  readonly done?: number | undefined;
  /**
   * The saved progress of a task that retries jobs. `next` is the position at which the task continues after a failover, or undefined at
   * the end of the queue. `isUncertain` says that some jobs before `next` may still be delayed.
   */
  readonly passed?: { readonly next: QueuePosition | undefined; readonly isUncertain: boolean } | undefined;
}

export interface Task {
  readonly vhost: string;
  readonly id: string;
  readonly order: TaskRequest;
  /** Whether an operator has stopped the task. */
  readonly isStopped: boolean;
  /** The latest worker. */
  readonly worker: Worker | undefined;
  readonly end: TaskEnd | undefined;
}

/** Identifies a task. */
export type TaskKey = Pick<Task, 'vhost' | 'id'>;

/** Each fact has only one writer, so no writer overwrites the changes of another. */
const FACTS = ['order', 'stop', 'worker', 'end'] as const;
type Fact = (typeof FACTS)[number];

const keyOf = ({ vhost, id }: TaskKey, fact: Fact) => ({
  vhost,
  component: TASK,
  name: `${id}/${fact}`,
});

/** All stored tasks. */
export function tasksIn(parameters: Pick<ParametersView, 'list' | 'get'>): Task[] {
  return parameters.list().flatMap(({ vhost, component, name }) => {
    if (component !== TASK || vhost === undefined || !name.endsWith('/order')) return [];
    return taskOf(parameters, { vhost, id: name.slice(0, -'/order'.length) }) ?? [];
  });
}

export function taskOf(parameters: Pick<ParametersView, 'get'>, { vhost, id }: TaskKey): Task | undefined {
  const read = (fact: Fact): JsonObject | undefined => {
    const value = parseJson(parameters.get(keyOf({ vhost, id }, fact))?.value ?? '');
    return isJsonObject(value) ? value : undefined;
  };
  const order = read('order') as TaskRequest | undefined;
  if (order === undefined) return undefined;
  const worker = read('worker') as Worker | undefined;
  return { vhost, id, order, isStopped: read('stop') !== undefined, worker, end: read('end') as TaskEnd | undefined };
}

type TaskGateway = Pick<ClusterGateway, 'changeParameter'>;

const set = (gateway: TaskGateway, key: TaskKey, fact: Fact, value: object): Promise<Result<void>> =>
  gateway.changeParameter({ kind: 'set-parameter', ...keyOf(key, fact), value: JSON.stringify(value) });

/** Stores the order of a new task. If the task exists already, nothing changes. */
export const orderTask = (gateway: TaskGateway, key: TaskKey, order: TaskRequest): Promise<Result<void>> =>
  gateway.changeParameter({ kind: 'add-parameter', ...keyOf(key, 'order'), value: JSON.stringify(order) });

export const stopTask = (gateway: TaskGateway, key: TaskKey): Promise<Result<void>> => set(gateway, key, 'stop', {});

export const storeWorker = (gateway: TaskGateway, key: TaskKey, worker: Worker): Promise<Result<void>> =>
  set(gateway, key, 'worker', worker);

export const endTask = (gateway: TaskGateway, key: TaskKey, end: TaskEnd): Promise<Result<void>> =>
  set(gateway, key, 'end', end);

/** Deletes the order last: a task is found by its order, so an interrupted deletion can be repeated. */
export async function forgetTask(
  gateway: TaskGateway & { readonly parameters: Pick<ParametersView, 'get'> },
  key: TaskKey,
): Promise<Result<void>> {
  for (const fact of FACTS.toReversed()) {
    const parameter = keyOf(key, fact);
    if (gateway.parameters.get(parameter) === undefined) continue;
    const cleared = await gateway.changeParameter({ kind: 'clear-parameter', ...parameter });
    // Another node may have deleted the fact in the meantime, which is the only invalid deletion.
    if (!cleared.ok && cleared.error.code !== 'invalid') return cleared;
  }
  return { ok: true, value: undefined };
}

import type { Actor } from '../../broker/audit/audit-trail.ts';
import type { AuditEventName } from '../../broker/audit/events.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { TaskRow } from '../../broker/operators/task-row.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import { type Clock, until } from '../../lib/clock.ts';
import type { NodeId } from '../../lib/ids.ts';
import {
  forgetTask,
  orderTask,
  stopTask,
  type Task,
  type TaskEnd,
  type TaskKey,
  type TaskRequest,
  taskOf,
  tasksIn,
} from '../../service-definitions/task.ts';
import type { ClusterQueries } from '../rows/cluster-queries.ts';

/** A task as shown to operators, whichever node works on it. */
export interface TaskStatus extends TaskKey {
  readonly order: TaskRequest;
  readonly state: TaskRow['state'] | 'stopping' | TaskEnd['state'];
  readonly reason: string | undefined;
  /** Undefined while no node works on it. */
  readonly node: string | undefined;
  readonly done: number | undefined;
  readonly remarks: readonly string[];
  readonly notes?: readonly string[] | undefined;
  readonly endedMs: number | undefined;
}

export interface TaskAdministrationDependencies {
  readonly gateway: Pick<ClusterGateway, 'self' | 'parameters' | 'changeParameter'>;
  readonly queries: Pick<ClusterQueries, 'running'>;
  /** Called when there is a new task or a change, so this node does not wait until its next check. */
  readonly ordered: () => void;
  readonly nodeName: (node: NodeId) => string;
  readonly newId: () => string;
  readonly clock: Pick<Clock, 'after' | 'wallMs' | 'monotonicMs'>;
  /** The operator whom the audit trail names for tasks. */
  readonly by?: Actor | undefined;
}

/** Events for the start of tasks. Tasks that delete or purge queues leave an event for each queue instead. */
const EVENTS: Readonly<Record<string, AuditEventName>> = {
  redrive: 'messages.returned',
  move: 'messages.moved',
  delete: 'messages.deleted',
  retry: 'messages.retried',
  replay: 'messages.replayed',
};

/** The maximum number of stored tasks. For a new one, the task that ended first is deleted. */
const TASKS_MAX = 100;
const REMEMBERED_MS = 86_400_000;
const CHECK_MS = 10;
const CATCHING_UP_MS = 10_000;
const NOT_YET = 'no node works on it yet';

/** Starts, lists and stops tasks. */
export class TaskAdministration {
  readonly #deps: TaskAdministrationDependencies;
  #known: { readonly changes: number; readonly tasks: readonly Task[] } | undefined;

  constructor(deps: TaskAdministrationDependencies) {
    this.#deps = deps;
  }

  /** Starts a task, and returns its key. If the vhost already has a task with this `id`, returns that task's key and starts nothing. */
  async start(
    vhost: string,
    order: Omit<TaskRequest, 'startedMs' | 'firstNode'>,
    id?: string,
  ): Promise<Result<TaskKey>> {
    const { gateway, clock, newId, ordered } = this.#deps;
    const place = { vhost, id: id ?? newId() };
    if (this.has(place)) return { ok: true, value: place };
    const full = await this.#makeRoom();
    if (full !== undefined) return full;
    const started = await orderTask(gateway, place, {
      ...order,
      startedMs: clock.wallMs(),
      firstNode: gateway.self.node,
    });
    if (!started.ok) return started;
    const event = EVENTS[order.kind];
    const { queue: object, to, total: messages } = order;
    if (event !== undefined) this.#deps.by?.did({ event, vhost, object, to, messages });
    // Group 0 answers without waiting for a node that has no routing lease (R2), and this node may be one.
    await until(clock, () => taskOf(gateway.parameters, place), { forMs: CATCHING_UP_MS, everyMs: CHECK_MS });
    ordered();
    return { ok: true, value: place };
  }

  has(place: TaskKey): boolean {
    return taskOf(this.#deps.gateway.parameters, place) !== undefined;
  }

  /** Tasks that have not ended yet. */
  unfinished(): readonly Task[] {
    return this.#tasks().filter(({ end }) => end === undefined);
  }

  /** Returns the tasks of one vhost or of all, the newest first. */
  async list(vhost?: string): Promise<readonly TaskStatus[]> {
    const { queries, clock } = this.#deps;
    // Must come before reading the tasks: one that ends in the meantime is then shown as ended, not as waiting for a node.
    const rows = this.unfinished().length > 0 ? await queries.running('jobs') : [];
    const oldestMs = clock.wallMs() - REMEMBERED_MS;
    const tasks = this.#tasks().filter(
      task =>
        (vhost === undefined || task.vhost === vhost) && (task.end?.endedMs ?? Number.POSITIVE_INFINITY) > oldestMs,
    );
    return tasks
      .map(task =>
        this.#statusOf(
          task,
          rows.find(row => row.id === task.id && row.vhost === task.vhost),
        ),
      )
      .sort((a, b) => b.order.startedMs - a.order.startedMs);
  }

  /** Stops a task, without undoing what it has done. Deletes a task that has already ended. */
  async stop(id: string): Promise<Result<void>> {
    const { gateway, ordered } = this.#deps;
    const task = this.find(id);
    if (task === undefined) return invalid(`there is no bulk operation '${id}'`);
    if (task.end !== undefined) return forgetTask(gateway, task);
    const stopped = await stopTask(gateway, task);
    if (stopped.ok && !task.isStopped) this.#deps.by?.did({ event: 'job.stopped', vhost: task.vhost, object: id });
    ordered();
    return stopped;
  }

  find(id: string): Task | undefined {
    return this.#tasks().find(task => task.id === id);
  }

  /** Waits for the end of a task. Returns undefined after the timeout. */
  async ended(place: TaskKey, timeoutMs: number): Promise<TaskEnd | undefined> {
    const { gateway, clock } = this.#deps;
    return until(clock, () => taskOf(gateway.parameters, place)?.end, { forMs: timeoutMs, everyMs: CHECK_MS });
  }

  /** Cached, because tasks are searched among thousands of parameters, and pages request them often. */
  #tasks(): readonly Task[] {
    const { parameters } = this.#deps.gateway;
    if (this.#known?.changes !== parameters.changes) {
      this.#known = { changes: parameters.changes, tasks: tasksIn(parameters) };
    }
    return this.#known.tasks;
  }

  #statusOf(task: Task, row: (TaskRow & { readonly node: NodeId }) | undefined): TaskStatus {
    const { vhost, id, order, end, isStopped } = task;
    if (end !== undefined) {
      const { state, reason, done, remarks, notes, endedMs } = end;
      return { vhost, id, order, state, reason, node: undefined, done, remarks, notes, endedMs };
    }
    return {
      vhost,
      id,
      order,
      state: isStopped ? 'stopping' : (row?.state ?? 'starting'),
      reason: row === undefined ? NOT_YET : row.reason,
      node: row && this.#deps.nodeName(row.node),
      done: row?.done,
      remarks: row?.remarks ?? [],
      endedMs: undefined,
    };
  }

  async #makeRoom(): Promise<Result<never> | undefined> {
    const { gateway, clock } = this.#deps;
    const tasks = this.#tasks();
    const oldestMs = clock.wallMs() - REMEMBERED_MS;
    const ended = tasks
      .flatMap(task => (task.end === undefined ? [] : [{ task, endedMs: task.end.endedMs }]))
      .sort((a, b) => a.endedMs - b.endedMs);
    if (tasks.length - ended.length >= TASKS_MAX) {
      return invalid(`${TASKS_MAX} bulk operations are in progress: wait for one, or stop it`);
    }
    const surplus = tasks.length + 1 - TASKS_MAX;
    for (const [i, { task, endedMs }] of ended.entries()) {
      if (i >= surplus && endedMs > oldestMs) break;
      const forgotten = await forgetTask(gateway, task);
      if (!forgotten.ok) return forgotten;
    }
    return undefined;
  }
}

import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { AskLeader } from '../../broker/operators/leader-queries.ts';
import { areInLogs, lostEntriesText } from '../../broker/operators/log-ends.ts';
import type { TaskRow } from '../../broker/operators/task-row.ts';
import { type Clock, DELAY_MAX_MS, pause } from '../../lib/clock.ts';
import {
  endTask,
  type PastWorker,
  storeWorker,
  type Task,
  type TaskEnd,
  taskOf,
  type Worker,
} from '../../service-definitions/task.ts';
import type { TakenMessage } from '../pump/ends.ts';
import type { Pump } from '../pump/pump.ts';
import type { PumpState } from '../pump/pump-options.ts';
import type { SingletonDefinition, SingletonRun } from '../singleton/singleton-service.ts';

/** A task that this node must run. */
export interface WantedTask extends SingletonDefinition {
  readonly task: Task;
}

export interface TaskRunDependencies {
  readonly gateway: ClusterGateway;
  readonly clock: Clock;
  readonly ask: AskLeader;
  /** Called when all nodes know that the task has ended. */
  readonly ended: () => void;
}

/** How the parts of a worker ask the leaders of queues. */
export interface LeaderRequests {
  readonly ask: AskLeader;
  /** Repeats the request until there is a response. Undefined: the worker must stop. */
  readonly responseTo: <Response>(ask: () => Promise<Response | undefined>) => Promise<Response | undefined>;
}

const ASK_AGAIN_MS = 250;
const STARTING = { state: 'starting', reason: undefined } as const;

/** One node's work on a task that an operator has started: its start, its end, and its progress. */
export abstract class TaskRun<Message extends TakenMessage> implements SingletonRun {
  protected readonly task: Task;
  protected readonly gateway: ClusterGateway;
  protected readonly clock: Clock;
  protected pump: Pump<Message> | undefined;
  /** The number of messages or queues that earlier workers have handled. Undefined until it is known. */
  protected doneBefore: number | undefined;
  /** Undefined: the worker is not registered yet. */
  protected worker: Worker | undefined;
  readonly #ask: AskLeader;
  readonly #ended: () => void;
  #end: TaskEnd | undefined;
  #isTellingEnd = false;
  #isOver = false;
  #steps = 0;
  #halted: Promise<void> | undefined;
  #begun: Promise<void> | undefined;

  constructor({ task: wanted }: WantedTask, { gateway, clock, ask, ended }: TaskRunDependencies) {
    // The last worker may have saved its progress since the task was read.
    this.task = taskOf(gateway.parameters, wanted) ?? wanted;
    this.gateway = gateway;
    this.clock = clock;
    this.#ask = ask;
    this.#ended = ended;
  }

  /** Sentences for operators, for this end of the task. Undefined: the task is still running. */
  protected abstract warnings(end: TaskEnd['state'] | undefined): readonly string[];

  /** See `TaskEnd.notes`. */
  protected notes(): readonly string[] {
    return [];
  }

  /** The number of messages that the task has deleted because their jobs were cancelled. */
  protected cancelled(): number | undefined {
    return undefined;
  }

  /** Finds out the progress of the task, and continues it. */
  protected abstract begin(): Promise<void>;

  /** Resolves when nothing is in progress any more. Called after the pump has stopped. */
  protected abstract released(): Promise<void>;

  /** Must be called at the end of each subclass's constructor. */
  protected start(): void {
    this.#begun = this.begin();
  }

  get row(): TaskRow {
    const { vhost, id } = this.task;
    return { vhost, id, ...this.state, done: this.done, steps: this.#steps, remarks: this.warnings(undefined) };
  }

  protected get state(): PumpState {
    return this.pump?.state ?? STARTING;
  }

  check(): void {
    if (this.#end !== undefined) void this.#tellEnd(this.#end);
  }

  /** Waits until everything in progress is decided, however long that takes: later, it is not possible to find out what has arrived. */
  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#begun;
    await this.#halt();
    if (this.worker !== undefined && this.#end === undefined) {
      await storeWorker(this.gateway, this.task, { ...this.worker, hasLeft: true });
    }
  }

  abandon(): void {
    this.#isOver = true;
    this.pump?.close();
  }

  protected get done(): number | undefined {
    return this.doneBefore === undefined ? undefined : this.doneBefore + (this.pump?.forwarded ?? 0);
  }

  /** False: the worker must stop. */
  protected get isWanted(): boolean {
    return !this.#isOver;
  }

  /** Registers this worker, with the lost ones before it. False: the worker must stop. */
  protected async enter(lost: readonly PastWorker[]): Promise<boolean> {
    const { node, incarnation } = this.gateway.self;
    const { run = 0, done } = this.task.worker ?? {};
    const worker = { node, incarnation, run: run + 1, lost, hasLeft: false, done };
    const store = async () => (await storeWorker(this.gateway, this.task, worker)).ok || undefined;
    if (!(await this.responseTo(store))) return false;
    this.worker = worker;
    return true;
  }

  /** See `LeaderRequests`. A worker can outlast the recovery of a shard, so the logs are checked before each attempt. */
  protected readonly responseTo: LeaderRequests['responseTo'] = async ask => {
    while (!this.#isOver) {
      const { queue, logEnds = [] } = this.task.order;
      const isIntact = await areInLogs(this.#ask, logEnds);
      if (isIntact === false) void this.fail(lostEntriesText(queue));
      if (this.#isOver) break;
      const response = isIntact ? await ask() : undefined;
      if (this.#isOver) break;
      if (response !== undefined) {
        this.#steps++;
        return response;
      }
      await pause(this.clock, ASK_AGAIN_MS);
    }
    return undefined;
  };

  protected async fail(reason: string): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    await this.#halt();
    this.end('failed', reason);
  }

  protected end(state: TaskEnd['state'], reason?: string): void {
    const endedMs = this.clock.wallMs();
    const [done, cancelled] = [this.done, this.cancelled()];
    this.#end = { state, reason, endedMs, done, cancelled, remarks: this.warnings(state), notes: this.notes() };
    void this.#tellEnd(this.#end);
  }

  #halt(): Promise<void> {
    this.#halted ??= (async () => {
      await this.pump?.stop(DELAY_MAX_MS);
      await this.released();
    })();
    return this.#halted;
  }

  /** Repeated until the end is stored, so that no other node repeats the work. */
  async #tellEnd(end: TaskEnd): Promise<void> {
    if (this.#isTellingEnd) return;
    this.#isTellingEnd = true;
    const told = await endTask(this.gateway, this.task, end);
    this.#isTellingEnd = false;
    if (told.ok) this.#ended();
  }
}

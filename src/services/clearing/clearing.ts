import { InternalClient } from '../../broker/internal/internal-client.ts';
import { areInLogs, type LogEnd, lostEntriesText } from '../../broker/operators/log-ends.ts';
import type { QueueSummary } from '../../broker/operators/queue-summary.ts';
import { deleteAsShown, purgeAsShown } from '../../broker/operators/shown-queues.ts';
import type { InternalBroker, PurgeBound, Result } from '../../broker/port/broker.ts';
import { brokerErrorText, invalid } from '../../broker/port/broker-error.ts';
import { locationsOf, type QueueRecord, shardOf } from '../../broker/records/topology-records.ts';
import type { QueueId } from '../../lib/ids.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { type ClearingRequest, queuesIn } from '../../service-definitions/requests/clearing-request.ts';
import { storeWorker } from '../../service-definitions/task.ts';
import type { TakenMessage } from '../pump/ends.ts';
import type { PumpState } from '../pump/pump-options.ts';
import { TaskRun, type TaskRunDependencies, type WantedTask } from '../task/task-run.ts';

export interface ClearingDependencies extends TaskRunDependencies {
  readonly broker: InternalBroker;
}

/** The number of queues that are cleared at the same time. */
const AT_ONCE = 32;
/** The progress is saved after this number of queues. If the node is lost, the next worker repeats at most as many. */
const STORED_EVERY = 4 * AT_ONCE;
/** The number of reasons that are reported. */
const REASONS_MAX = 3;

/** Deletes or purges the queues that an operator has selected. */
export class Clearing extends TaskRun<TakenMessage> {
  readonly #deps: ClearingDependencies;
  readonly #shown: ClearingRequest['shown'];
  readonly #logEnds: readonly LogEnd[];
  readonly #queues: readonly QueueId[];
  /** The number of queues that were handled. */
  #turns = 0;
  /** Why queues were not cleared. */
  readonly #refusals: string[] = [];
  #refusal: string | undefined;

  constructor(wanted: WantedTask, deps: ClearingDependencies) {
    super(wanted, deps);
    const request = this.task.order.request as unknown as ClearingRequest;
    this.#deps = deps;
    this.#shown = request.shown;
    this.#logEnds = request.logEnds ?? [];
    this.#queues = queuesIn(request);
    this.start();
  }

  protected override get done(): number {
    return this.#turns - this.#refusals.length;
  }

  protected override get state(): PumpState {
    const reason = this.#refusal;
    return reason === undefined ? { state: 'running', reason } : { state: 'blocked', reason };
  }

  protected override warnings(): readonly string[] {
    const more = this.#refusals.length - REASONS_MAX;
    return [...this.#refusals.slice(0, REASONS_MAX), ...(more > 0 ? [`${more} more were refused`] : [])];
  }

  /** `begin` waits for everything that is in progress. */
  protected override async released(): Promise<void> {}

  protected override async begin(): Promise<void> {
    const { task } = this;
    this.#turns = task.worker?.done ?? 0;
    if (task.isStopped) return this.end('stopped');
    if (!(await this.enter([]))) return;
    while (this.isWanted && this.#turns < this.#queues.length) {
      const turns = this.#queues
        .slice(this.#turns, this.#turns + AT_ONCE)
        .map((id, i) => this.#clear(id, this.#turns + i));
      if ((await Promise.all(turns)).includes(false)) return;
      this.#turns += turns.length;
      this.worker = { ...this.worker!, done: this.#turns };
      if (this.#turns % STORED_EVERY === 0) await storeWorker(this.gateway, task, this.worker);
    }
    if (this.isWanted) this.end('done');
  }

  /** False: the worker had to stop before there was an answer. */
  async #clear(id: QueueId, index: number): Promise<boolean> {
    const bound = this.#shown && { entries: this.#shown.entries, messagesMax: this.#shown.counts[index]! };
    return (await this.#tryTo(id, bound)) ?? (await this.responseTo(() => this.#tryTo(id, bound))) ?? false;
  }

  /** Undefined: the leader of the queue has not answered. */
  async #tryTo(id: QueueId, bound: PurgeBound | undefined): Promise<true | undefined> {
    const queue = this.gateway.topology.queueById(id);
    if (queue === undefined) return true;
    const cleared = await this.#request(queue, bound);
    this.#refusal = undefined;
    if (cleared.ok || cleared.error.code === 'no-queue') return true;
    const text = brokerErrorText(cleared.error);
    if (cleared.error.code === 'unavailable') this.#refusal = text;
    else this.#refusals.push(text);
    return cleared.error.code === 'unavailable' ? undefined : true;
  }

  async #request(queue: QueueRecord, bound: PurgeBound | undefined): Promise<Result<unknown>> {
    const { vhost, order } = this.task;
    const silence = failed({ code: 'unavailable', text: `no answer from the leader of '${queue.name}'` } as const);
    const shards = locationsOf(queue).map(shardOf);
    const ends = this.#logEnds.filter(({ group }) => shards.includes(group));
    const isIntact = await areInLogs(this.#deps.ask, ends);
    if (!isIntact) return isIntact === false ? invalid(lostEntriesText(queue.name)) : silence;
    // The request names the queue, and the name may have passed to a new one meanwhile.
    if (this.gateway.topology.isRemoved(queue.id)) return succeeded(undefined);
    const summarize = async (): Promise<Result<QueueSummary>> => {
      const summary = await this.#deps.ask('queue-mark', queue, {});
      return summary ? succeeded(summary) : silence;
    };
    const clear = order.kind === 'purge-queues' ? purgeAsShown : deleteAsShown;
    return InternalClient.ask(this.#deps.broker, { vhost, startedBy: order.user }, session =>
      clear({ session, name: queue.name, bound, version: this.gateway.version, summarize }),
    );
  }
}

import { InternalClient } from '../../broker/internal/internal-client.ts';
import type { InternalBroker } from '../../broker/port/broker.ts';
import { brokerErrorText } from '../../broker/port/broker-error.ts';
import type { QueueId } from '../../lib/ids.ts';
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
  readonly #broker: InternalBroker;
  readonly #queues: readonly QueueId[];
  /** The number of queues that were handled. */
  #turns = 0;
  /** Why queues were not cleared. */
  readonly #refusals: string[] = [];
  #refusal: string | undefined;

  constructor(wanted: WantedTask, deps: ClearingDependencies) {
    super(wanted, deps);
    this.#broker = deps.broker;
    this.#queues = queuesIn(this.task.order.request as unknown as ClearingRequest);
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
      const turns = this.#queues.slice(this.#turns, this.#turns + AT_ONCE).map(id => this.#clear(id));
      if ((await Promise.all(turns)).includes(false)) return;
      this.#turns += turns.length;
      this.worker = { ...this.worker!, done: this.#turns };
      if (this.#turns % STORED_EVERY === 0) await storeWorker(this.gateway, task, this.worker);
    }
    if (this.isWanted) this.end('done');
  }

  /** False: the worker had to stop before there was an answer. */
  async #clear(id: QueueId): Promise<boolean> {
    return (await this.#tryTo(id)) ?? (await this.answerTo(() => this.#tryTo(id))) ?? false;
  }

  /** Undefined: the leader of the queue has not answered. */
  async #tryTo(id: QueueId): Promise<true | undefined> {
    const { vhost, order } = this.task;
    const name = this.gateway.topology.queueById(id)?.name;
    if (name === undefined) return true;
    const cleared = await InternalClient.ask(this.#broker, { vhost, startedBy: order.user }, session =>
      order.kind === 'purge-queues'
        ? session.purgeQueue(name)
        : session.deleteQueue({ name, ifUnused: false, ifEmpty: false }),
    );
    this.#refusal = undefined;
    if (cleared.ok || cleared.error.code === 'no-queue') return true;
    const text = brokerErrorText(cleared.error);
    if (cleared.error.code === 'unavailable') this.#refusal = text;
    else this.#refusals.push(text);
    return cleared.error.code === 'unavailable' ? undefined : true;
  }
}

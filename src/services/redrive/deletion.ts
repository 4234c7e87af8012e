import { type MessagePosition, positionInQueue } from '../../broker/operators/partition-positions.ts';
import type { QueueSummary } from '../../broker/operators/queue-summary.ts';
import { removeFromPartitions } from '../../broker/operators/remove-messages.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { addedDoubts, type Doubts, doubtTexts, NO_DOUBTS } from '../../http-api/doubts.ts';
import type { RedriveRequest } from '../../service-definitions/requests/redrive-request.ts';
import type { TakenMessage } from '../pump/ends.ts';
import type { PumpState } from '../pump/pump-options.ts';
import { TaskRun, type TaskRunDependencies, type WantedTask } from '../task/task-run.ts';
import { missedWarning } from './redrive-selection.ts';
import { wantedPartitions } from './wanted-partitions.ts';
import { wantedPositions } from './wanted-positions.ts';

/**
 * Deletes the messages of a queue that are selected, or that the filter certainly names. Repeated deletions have no effect, so the next worker
 * starts again.
 *
 * Consumers go on between two portions. So barriers are deleted first, or one would be delivered as soon as the rest of its group is gone.
 */
export class Deletion extends TaskRun<TakenMessage> {
  readonly #request: RedriveRequest;
  readonly #deps: TaskRunDependencies;
  #removed = 0;
  #missed = 0;
  #doubts = NO_DOUBTS;

  constructor(wanted: WantedTask, deps: TaskRunDependencies) {
    super(wanted, deps);
    this.#request = { ...(this.task.order.request as unknown as RedriveRequest), isCertain: true };
    this.#deps = deps;
    this.start();
  }

  protected override get done(): number | undefined {
    return this.doneBefore === undefined ? undefined : this.doneBefore + this.#removed;
  }

  protected override get state(): PumpState {
    return this.doneBefore === undefined ? super.state : { state: 'running', reason: undefined };
  }

  protected override warnings(end: 'done' | 'stopped' | 'failed' | undefined): readonly string[] {
    const { positions } = this.#request;
    return end === 'done' && positions !== undefined ? missedWarning(positions.length - (this.done ?? 0)) : [];
  }

  protected override notes(): readonly string[] {
    const missed = this.#request.positions === undefined ? missedWarning(this.#missed) : [];
    return [...missed, ...doubtTexts(this.#doubts, 'left')];
  }

  /** `begin` waits for everything that is in progress. */
  protected override async released(): Promise<void> {}

  protected override async begin(): Promise<void> {
    const { task, gateway } = this;
    const queue = gateway.topology.queue(task.vhost, task.order.queue);
    if (queue?.id !== this.#request.from) return this.end('failed', `queue '${task.order.queue}' is gone`);
    const summary = await this.responseTo(() => this.#deps.ask('queue-mark', queue, {}));
    if (summary === undefined) return;
    this.doneBefore = Math.max(0, summary.purged - this.#request.leftBefore);
    if (task.isStopped) this.end('stopped');
    else if ((await this.enter([])) && (await this.#removeAll(queue, summary))) this.end('done');
  }

  /** False: the worker must stop. */
  async #removeAll(queue: QueueRecord, summary: QueueSummary): Promise<boolean> {
    if (!(await this.#removeBarriers(queue, summary))) return false;
    const doubted = (doubts: Doubts | undefined): void => {
      this.#doubts = addedDoubts(this.#doubts, doubts);
    };
    for await (const positions of this.#positionsIn(queue, summary, { doubted })) {
      if (this.#left <= 0) break;
      const missed = await this.#remove(queue, positions);
      if (missed === undefined) return false;
      this.#missed += missed;
    }
    return this.isWanted;
  }

  /** The number of messages that the request still allows to delete. */
  get #left(): number {
    return Math.max(0, (this.#request.count ?? Number.POSITIVE_INFINITY) - this.done!);
  }

  /** Returns the number of messages that a consumer has, or that were gone. Undefined: the worker must stop. */
  async #remove(queue: QueueRecord, positions: readonly MessagePosition[]): Promise<number | undefined> {
    // A portion can take several commands.
    const some = positions.slice(0, this.#left).sort((a, b) => b.position - a.position);
    const removed = await this.responseTo(() => removeFromPartitions(this.gateway, queue, some));
    if (removed === undefined) return undefined;
    this.#removed += removed;
    return some.length - removed;
  }

  /** False: the worker must stop. Selected messages are a single portion. */
  async #removeBarriers(queue: QueueRecord, summary: QueueSummary): Promise<boolean> {
    if (this.gateway.settings.of(queue).groupHeader === undefined || this.#request.positions !== undefined) return true;
    const last = await this.#lastPosition(queue, summary);
    for await (const positions of this.#positionsIn(queue, summary, { areBarriers: true })) {
      const wanted = positions.filter(({ position }) => position <= last);
      if ((await this.#remove(queue, wanted)) === undefined) return false;
      if (wanted.length < positions.length) break;
    }
    return this.isWanted;
  }

  /** The position at which the request's `count` is reached. */
  async #lastPosition(queue: QueueRecord, summary: QueueSummary): Promise<number> {
    if (this.#request.count === undefined) return Number.POSITIVE_INFINITY;
    let left = this.#left;
    for await (const positions of this.#positionsIn(queue, summary)) {
      if (left <= positions.length) return positions[left - 1]?.position ?? -1;
      left -= positions.length;
    }
    return Number.POSITIVE_INFINITY;
  }

  async *#positionsIn(
    queue: QueueRecord,
    summary: QueueSummary,
    {
      doubted,
      areBarriers,
    }: { readonly doubted?: (doubts: Doubts | undefined) => void; readonly areBarriers?: true } = {},
  ): AsyncGenerator<readonly MessagePosition[]> {
    const deps = { ask: this.#deps.ask, responseTo: this.responseTo };
    for (const [i, { queue: partition, isPart, request }] of wantedPartitions(
      queue,
      summary,
      this.#request,
    ).entries()) {
      for await (const positions of wantedPositions(
        { ...partition, isPart },
        { ...request, areBarriers },
        deps,
        doubted,
      )) {
        yield queue.siblings === undefined
          ? positions
          : positions.map(place => ({ ...place, position: positionInQueue(i, place.position) }));
      }
    }
  }
}

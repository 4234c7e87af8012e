import { searchIn } from '../../broker/operators/message-search.ts';
import { partitionOfPosition } from '../../broker/operators/partition-positions.ts';
import { hasOwnTime } from '../../broker/operators/queued-jobs.ts';
import type { QueuedMessageRow, QueuePosition } from '../../broker/operators/queued-message.ts';
import { retryNow } from '../../broker/operators/retry-now.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { addedDoubts, doubtTexts, NO_DOUBTS } from '../../http-api/doubts.ts';
import { STAYS, stayTexts } from '../../http-api/dry-runs.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { decodeProperties } from '../../message/properties.ts';
import { placed, type RedriveRequest } from '../../service-definitions/requests/redrive-request.ts';
import { storeWorker, type TaskEnd, type Worker } from '../../service-definitions/task.ts';
import type { TakenMessage } from '../pump/ends.ts';
import type { PumpState } from '../pump/pump-options.ts';
import { TaskRun, type TaskRunDependencies, type WantedTask } from '../task/task-run.ts';

/**
 * A job that is retried now may fail again at once, and must then keep its new delay. So the task visits each position of its queue only
 * once, and leaves out the messages that have arrived since its start, because a worker may publish the next retry as a new message.
 *
 * It works in portions of jobs, and stores the position after a portion before it ends that portion's delays. After a failover, the task
 * continues at the stored position. If the node is lost between the two steps, the jobs of that portion may keep their delays, and the task
 * warns of that.
 */

/**
 * The maximum number of jobs that are retried in one step. Each step stores its position, which costs an entry in the cluster's metadata
 * log.
 */
const PORTION_MAX = 2_000;
const UNCERTAIN = 'the operation was interrupted, so some jobs may still wait, or are not counted: look with a dry run';

/** A bulk operation that ends the retry delays of the jobs that are selected, or that match the filter. */
export class EarlyRetry extends TaskRun<TakenMessage> {
  readonly #request: RedriveRequest;
  readonly #deps: TaskRunDependencies;
  #retried = 0;
  #withOwnTime = 0;
  #doubts = NO_DOUBTS;
  #isUncertain: boolean;

  constructor(wanted: WantedTask, deps: TaskRunDependencies) {
    super(wanted, deps);
    const { order, worker: last } = this.task;
    this.#request = order.request as unknown as RedriveRequest;
    this.#deps = deps;
    this.doneBefore = last?.done ?? 0;
    this.#isUncertain = last?.passed !== undefined && (!last.hasLeft || last.passed.isUncertain);
    this.start();
  }

  protected override get done(): number {
    return this.doneBefore! + this.#retried;
  }

  protected override get state(): PumpState {
    return { state: 'running', reason: undefined };
  }

  protected override warnings(end: TaskEnd['state'] | undefined): readonly string[] {
    const { positions, count = Number.POSITIVE_INFINITY } = this.#request;
    const missed = end === 'done' && positions ? Math.min(count, positions.length - this.#withOwnTime) - this.done : 0;
    const stays = stayTexts({ [STAYS.ownTime]: this.#withOwnTime, [STAYS.notRetrying]: missed });
    return this.#isUncertain ? [...stays, UNCERTAIN] : stays;
  }

  protected override notes(): readonly string[] {
    return doubtTexts(this.#doubts, 'included');
  }

  /** Nothing is left to wait for, because this task holds no messages, and `begin` awaits all of its work. */
  protected override async released(): Promise<void> {}

  protected override async begin(): Promise<void> {
    const { task, gateway } = this;
    const queue = gateway.topology.queue(task.vhost, task.order.queue);
    if (queue?.id !== this.#request.from) return this.end('failed', `queue '${task.order.queue}' is gone`);
    if (task.isStopped) return this.end('stopped');
    const { run = 0, passed } = task.worker ?? {};
    const worker = { ...gateway.self, run: run + 1, lost: [], hasLeft: false };
    const { count = Number.POSITIVE_INFINITY } = this.#request;
    this.worker = { ...worker, done: this.done, passed: passed && { ...passed, isUncertain: this.#isUncertain } };
    let next = passed?.next;
    for (let isMore = passed === undefined || next !== undefined; isMore && this.done < count;) {
      const portion = await this.#portionFrom(queue, next, Math.min(PORTION_MAX, count - this.done));
      if (portion === undefined) return;
      next = portion.next;
      isMore = next !== undefined;
      if (portion.rows.length > 0 && !(await this.#retry(queue, portion.rows, next))) return;
    }
    this.end('done');
  }

  /** Finds the next portion of jobs to retry. Returns undefined if the task must stop on this node. */
  async #portionFrom(queue: QueueRecord, from: QueuePosition | undefined, countMax: number) {
    const { gateway, clock } = this;
    const { through, throughParts } = this.#request;
    const request = {
      search: searchIn(this.#request),
      // A page has the messages of only one partition.
      through: throughParts?.[partitionOfPosition(from?.position ?? 0)] ?? through,
      places: placed(this.#request).places,
      from,
      countMax,
      bytesMax: 0,
    };
    const page = await this.responseTo(() =>
      this.#deps.ask('found-messages', gateway.topology.current(queue), request),
    );
    if (page === undefined) return undefined;
    const [timeHeader, nowMs] = [gateway.settings.deliveryTimeHeader(queue), clock.wallMs()];
    const rows = page.rows.filter(
      row => !hasOwnTime(row, decodeProperties(decodeMessageBlock(row.block).properties)!, timeHeader, nowMs),
    );
    this.#withOwnTime += page.rows.length - rows.length;
    this.#doubts = addedDoubts(this.#doubts, page.doubts);
    return { rows, next: page.next };
  }

  /**
   * Stores `next` as the task's position, and then ends the delays of the jobs in `rows`. Returns false if the task must stop on this node.
   */
  async #retry(
    queue: QueueRecord,
    rows: readonly QueuedMessageRow[],
    next: QueuePosition | undefined,
  ): Promise<boolean> {
    const { gateway, task } = this;
    const progress = (): Worker => ({
      ...this.worker!,
      done: this.done,
      passed: { next, isUncertain: this.#isUncertain },
    });
    if (!(await this.responseTo(async () => (await storeWorker(gateway, task, progress())).ok || undefined)))
      return false;
    const retried = await retryNow(gateway, queue, rows);
    this.#retried += retried ?? 0;
    this.#isUncertain ||= retried === undefined;
    this.worker = progress();
    return this.isWanted;
  }
}

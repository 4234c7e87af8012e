import { type FailureGroup, type FailurePage, NOT_FAILED } from '../../broker/operators/failure-groups.ts';
import type { QueueNumbers } from '../../broker/operators/queue-statistics.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import type { Clock } from '../../lib/clock.ts';
import type { QueueId } from '../../lib/ids.ts';
import { reportsUnsentStep } from '../../message/restarted-tasks.ts';
import type { Messages } from '../messages/messages.ts';

/** Jobs that failed for good, and were not sent back, moved or deleted since. */
export interface FailedJobs {
  readonly vhost: string;
  /** The queue in which they failed; until they are read, the one that holds them. */
  readonly queue: string;
  /** The queues in which their messages are now. */
  readonly heldBy: readonly string[];
  readonly count: number;
  /** An estimate of further ones, if a queue has too many messages to read: they are taken to be like its oldest. */
  readonly unread: number;
  /** The number of Celery tasks in `count` that have succeeded, and whose next steps were not sent. */
  readonly succeeded?: number;
  /** An example of the most frequent failure reason of these jobs. Undefined if no consumer has given a reason. */
  readonly reason: string | undefined;
}

/** A queue with failed messages. */
export interface FilledQueue {
  readonly record: QueueRecord;
  readonly counts: Pick<QueueNumbers, 'ready' | 'unacked' | 'resting' | 'published'>;
}

/** Failure reasons that do not tell why a job has failed: the broker's dead-letter reasons, and the empty reason of the catch-all group. */
const NOT_GIVEN: ReadonlySet<string> = new Set(['rejected', 'delivery_limit', '']);

/** The maximum number of answers that are read of one queue. Each covers up to some thousands of messages. */
const PAGES_MAX = 50;
/** No further queue is read after this time. The next request reads the others. */
const READING_MS = 500;
/** A queue is read up to this many messages even if that takes longer, so that the count of a short queue is always exact. */
const LOOKED_MIN = 2_000;
/** An answer is kept this many times as long as it took, so that counting needs at most 1 % of the leader's time. */
const KEEP_FACTOR = 100;

const NONE = { heldBy: [], count: 0, unread: 0, reason: undefined, most: 0 };

/** `most`: the number of messages with the most frequent reason. */
type CountedJobs = FailedJobs & { readonly most: number };

interface Counted {
  readonly page: FailurePage;
  /** The number of answers in `page`. */
  readonly pages: number;
  /** Changes with the messages of the queue. */
  readonly mark: string;
  readonly untilMs: number;
}

/** Counts failed jobs by the queue in which they failed. The messages are replicated, so the count survives all restarts. */
export class FailedJobCounter {
  readonly #messages: Pick<Messages, 'failures'>;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #leftOut: ReadonlySet<string>;
  #counted: ReadonlyMap<QueueId, Counted> = new Map();

  /** Dead letters with the reasons in `leftOut` are not counted. */
  constructor(messages: Pick<Messages, 'failures'>, clock: Pick<Clock, 'monotonicMs'>, leftOut = NOT_FAILED) {
    this.#leftOut = leftOut;
    this.#messages = messages;
    this.#clock = clock;
  }

  async count(queues: readonly FilledQueue[]): Promise<readonly FailedJobs[]> {
    const endMs = this.#clock.monotonicMs() + READING_MS;
    const counted = new Map<QueueId, Counted>();
    const jobs = new Map<string, CountedJobs>();
    const dueMs = ({ record }: FilledQueue): number => this.#counted.get(record.id)?.untilMs ?? 0;
    for (const queue of queues.toSorted((a, b) => dueMs(a) - dueMs(b))) {
      const { id, vhost, name } = queue.record;
      const one = await this.#read(queue, endMs);
      const length = queue.counts.ready + queue.counts.unacked + queue.counts.resting;
      if (one === undefined) {
        jobs.set(String(id), { ...NONE, vhost, queue: name, heldBy: [name], unread: length });
        continue;
      }
      counted.set(id, one);
      const { looked, next } = one.page;
      const left = length - looked;
      // An answer is kept for a while, in which many messages may arrive.
      const unreadEach = next !== undefined || left > LOOKED_MIN ? Math.max(0, left) / looked : 0;
      const groups = one.page.groups.flatMap<Pick<FailureGroup, 'queue' | 'reason' | 'messages' | 'exact'>>(
        group => group.others ?? [group],
      );
      for (const { queue: named, reason, messages, exact } of groups) {
        if (this.#leftOut.has(reason)) continue;
        const failedIn = named || name;
        const key = JSON.stringify([vhost, failedIn]);
        const known: CountedJobs = jobs.get(key) ?? { ...NONE, vhost, queue: failedIn };
        const heldBy = [...new Set([...known.heldBy, name])];
        const most =
          messages > known.most && !NOT_GIVEN.has(reason) ? { reason: exact?.[0]?.[0] ?? reason, most: messages } : {};
        jobs.set(key, {
          ...known,
          heldBy,
          count: known.count + messages,
          unread: known.unread + Math.ceil(messages * unreadEach),
          ...most,
          ...(reportsUnsentStep(reason) && { succeeded: (known.succeeded ?? 0) + messages }),
        });
      }
    }
    this.#counted = counted;
    return Array.from(jobs.values(), ({ most: _, ...one }) => one);
  }

  /** Undefined: there is no time left, or no node answers. */
  async #read({ record, counts }: FilledQueue, endMs: number): Promise<Counted | undefined> {
    const known = this.#counted.get(record.id);
    const mark = JSON.stringify([counts.ready, counts.unacked, counts.resting, counts.published]);
    const startMs = this.#clock.monotonicMs();
    // A count that ran out of time continues while the queue has the same messages.
    const begun = known?.mark === mark ? known : undefined;
    const isComplete = begun !== undefined && (begun.page.next === undefined || begun.pages >= PAGES_MAX);
    if (isComplete || startMs < (known?.untilMs ?? 0) || startMs >= endMs) return known;
    let [page, pages] = [begun?.page, begun?.pages ?? 0];
    do {
      const more = await this.#messages.failures(record.vhost, record.name, page?.next);
      if (!more.ok) return known;
      const { groups, looked, next } = more.value;
      page = { groups: [...(page?.groups ?? []), ...groups], looked: (page?.looked ?? 0) + looked, next };
      pages++;
    } while (
      page.next !== undefined &&
      pages < PAGES_MAX &&
      (page.looked < LOOKED_MIN || this.#clock.monotonicMs() < endMs)
    );
    const nowMs = this.#clock.monotonicMs();
    return { page, pages, mark, untilMs: nowMs + (nowMs - startMs) * KEEP_FACTOR };
  }
}

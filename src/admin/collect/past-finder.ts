import type { QueuedMessageRow } from '../../broker/operators/queued-message.ts';
import type { StreamRange } from '../../broker/operators/stream-search.ts';
import { RISKY_STATES } from '../../http-api/dry-runs.ts';
import { digestOf } from '../../lib/digest.ts';
import type { LogIndex, QueueId } from '../../lib/ids.ts';
import { nextRetryIdOf } from '../../message/job-id.ts';
import type { MessageView } from '../../message/message-block.ts';
import { type BasicProperties, messageIdOf, trackedIdOf } from '../../message/properties.ts';
import { isPublishedRetry } from '../../message/published-retry.ts';
import { isHistory, queueOfHistory } from '../../queue/commands/histories.ts';
import { isRetried, type MessageStatus } from '../../queue/commands/message-status.ts';
import type { PastStatus, PastStatuses } from '../../queue/views/past-status.ts';
import type { ShardData } from './ask-leader.ts';
import { readBundle } from './bundled-messages.ts';

/** Finds the states of the messages in one page of a history. Those of other queues have none. */
export class PastFinder {
  readonly #shard: ShardData;
  readonly #history: QueueId;
  /** The times of arrival by offset. A state can depend on that of a later message, which only its bundle has. */
  readonly #timesMs = new Map<number, number | undefined>();
  readonly #wanted = new Set<number>();
  #statuses: { readonly applied: LogIndex; readonly found: PastStatuses } | undefined;

  constructor(shard: ShardData, history: QueueId) {
    this.#shard = shard;
    this.#history = history;
  }

  async of({ properties }: MessageView, { position, cameMs }: QueuedMessageRow): Promise<PastStatus | undefined> {
    const id = isHistory(this.#history) ? trackedIdOf(properties) : undefined;
    if (id === undefined) return undefined;
    this.#timesMs.set(position, cameMs);
    for (;;) {
      const past = this.#find(id, messageIdOf(properties) || id, position);
      if (this.#wanted.size === 0) return past;
      for (const offset of this.#wanted)
        this.#timesMs.set(offset, (await readBundle(this.#shard, this.#history, offset))?.timeAt(offset));
      this.#wanted.clear();
    }
  }

  /**
   * Returns the state of a message's job. If a later message continues the job, that message decides. A job that has ended after the shard
   * time `atMs` counts as running.
   */
  async stateOfJob(
    message: MessageView,
    row: QueuedMessageRow,
    atMs: number,
  ): Promise<Pick<MessageStatus, 'state' | 'attempts'>> {
    const past = await this.of(message, row);
    if (past === undefined) return { state: 'unknown', attempts: 0 };
    const later = past.isRepeated && this.#current().latest(digestOf(trackedIdOf(message.properties)!));
    const job = later || past.status;
    const isCurrent = job.atMs <= atMs || job.state === 'on_hold' || RISKY_STATES.some(risky => risky === job.state);
    return isCurrent ? job : { ...job, state: 'running' };
  }

  /**
   * Whether a replay of the offsets in `ranges` must skip this message, because another message is replayed for the same job. Of a job's
   * attempts, the last is replayed, or the first if the last is unknown or outside `ranges`.
   */
  async isOtherAttempt(
    message: MessageView,
    known: BasicProperties,
    row: QueuedMessageRow,
    ranges: readonly StreamRange[],
    matchAt: (offset: number) => Promise<BasicProperties | undefined>,
  ): Promise<boolean> {
    const { position } = row;
    const id = trackedIdOf(message.properties);
    if (id === undefined || ranges.some(({ first, end }) => first === position && end === position + 1)) return false;
    // Find the offset of the job's last message. The job's state cannot be used, because a running replay changes the states of the jobs
    // that it has copied.
    const last = this.#current().offsetOf(digestOf(id)) ?? -1;
    if (last === position) return false;
    if (last < position || !ranges.some(({ first, end }) => last >= first && last < end))
      return isPublishedRetry(known);
    const past = await this.of(message, row);
    // `later` is undefined if the job's last message does not match the filter. This earlier message is then replayed instead.
    const later = await matchAt(last);
    // Skip this message if its job was retried. `isRepeated` misses a retry if the worker has acknowledged the failed attempt without a
    // reason, so also check whether either message was published as a retry.
    return later !== undefined && (past?.isRepeated !== false || isPublishedRetry(known) || isPublishedRetry(later));
  }

  #current(): PastStatuses {
    const { applied, browser } = this.#shard.machine;
    if (this.#statuses?.applied !== applied)
      this.#statuses = { applied, found: browser.pastStatuses(queueOfHistory(this.#history), this.#timeOf) };
    return this.#statuses.found;
  }

  #find(id: string, wholeId: string, offset: number): PastStatus | undefined {
    const statuses = this.#current();
    const job = digestOf(id);
    const past = wholeId === id ? statuses.of(job, offset) : statuses.ofRetry(job, digestOf(wholeId), offset);
    if (past === undefined || !isRetried(past.status)) return past;
    // The retry may be lost, or in another queue. An old stored state tracks it under its whole id.
    const hasArrived = [job, digestOf(nextRetryIdOf(wholeId))].some(one => (statuses.offsetOf(one) ?? -1) > offset);
    return { ...past, isRepeated: hasArrived };
  }

  readonly #timeOf = (offset: number): number | undefined => {
    if (!this.#timesMs.has(offset)) this.#wanted.add(offset);
    return this.#timesMs.get(offset);
  };
}

import type { QueueId } from '../../lib/ids.ts';
import { type JobOrigin, PUBLISHED } from '../../message/job-origin.ts';
import type { JobStage } from '../../message/job-stage.ts';
import type { JobAlias, MessageGroup, NeededRelease, PublishId, StoredAgain } from '../../message/message-block.ts';
import { NEVER } from '../commands/shard-time.ts';

/** The priority of a message without one. Each queue decides what it means. */
export const NO_PRIORITY = -1;

/**
 * A message that is being added to queues. A shard reuses one such record for all messages, because they are many. A command that sets
 * more than the place, the time to live and the priority must call `reset` afterwards.
 */
export class ArrivingMessage {
  entry = 0;
  /** The position in the entry; for a message in several entries, its id in `LargeMessages`. */
  position = 0;
  length = 0;
  /** The bytes before the body: exchange, routing key and properties. Not read for a single queue without settings. */
  headBytes = 0;
  /** Those of them that the queue which is storing the message does not count. */
  uncountedBytes = 0;
  /** The number of queues that store the message, or `LARGE`. */
  shares = 1;
  priority = NO_PRIORITY;
  /** The message's own time to live. */
  ttlMs = NEVER;
  /** Shard time before which the message is not delivered. */
  notBeforeMs = 0;
  /** Replaces `notBeforeMs` in some queues. */
  notBeforeIn: ReadonlyMap<QueueId, number> | undefined = undefined;
  /** The message counts as arriving only when it is due: see `rules/waiting/deferred-messages.ts`. */
  isDeferred = false;
  /** The `JobFields`. A message that has any of them has `ids`, even if that list is empty. */
  ids: readonly PublishId[] | undefined = undefined;
  origin: JobOrigin = PUBLISHED;
  stage: JobStage | undefined = undefined;
  key: JobAlias | undefined = undefined;
  replayOf: JobAlias | undefined = undefined;
  isKeyed = false;
  keepsLast = false;
  isDelayedRetry = false;
  /** The message was in a queue before, and is stored even if its ids are known. */
  isMoved = false;
  /** The past of a message that an operator, a task or a backup stores again. */
  again: StoredAgain | undefined = undefined;
  /** When a message that was in a queue before was published; 0: not known. */
  publishedMs = 0;
  /** The message comes from the history of its queue, which does not store it again. */
  isReplayed = false;
  /** The groups of the message, by the headers that queues use. */
  messageGroups: readonly MessageGroup[] | undefined = undefined;
  /** The message waits for all earlier messages of its group, and later ones wait for it. */
  isBarrier = false;
  /** The release that a worker needs for the message. */
  needs: NeededRelease | undefined = undefined;
  /** The same in the queue that stores the message; empty: none. */
  neededRelease = '';
  /** Shard time that the queue stores with the message: when it expires, or, in a stream, when it arrived. */
  timeMs = NEVER;

  /** Whether a plain queue only has to append the message. */
  get isPlain(): boolean {
    const hasTimes = this.ttlMs !== NEVER || this.notBeforeMs > 0 || this.notBeforeIn !== undefined;
    return !hasTimes && this.ids === undefined && this.again === undefined && this.needs === undefined;
  }

  /** Removes the terms that do not apply to a dead letter. */
  dropTerms(): void {
    this.ttlMs = NEVER;
    this.priority = NO_PRIORITY;
    this.notBeforeMs = 0;
    this.isDeferred = false;
    this.notBeforeIn = this.messageGroups = this.needs = undefined;
    this.neededRelease = '';
    this.dropJobFields();
  }

  /** Removes the `JobFields`, except for the ids that are given. */
  dropJobFields(ids?: readonly PublishId[]): void {
    this.ids = ids;
    this.origin = PUBLISHED;
    this.stage = this.key = this.replayOf = undefined;
    this.isKeyed = this.keepsLast = this.isDelayedRetry = false;
  }

  reset(): void {
    this.dropTerms();
    this.again = undefined;
    this.isReplayed = this.isBarrier = false;
  }
}

import { createHash } from 'node:crypto';
import type { LastPublish } from '../../broker/operators/queue-summary.ts';
import type { ProducerSequence } from '../../message/message-block.ts';

/** The progress of a replay. */
export interface ReplayCursor {
  /** The first offset that is not decided yet. */
  readonly next: number;
  /** The number of messages that have arrived. */
  readonly done: number;
  /** How often the target had no room for a message. */
  readonly refusals: number;
}

const ID_BYTES = 6;
export const BEGINNING: ReplayCursor = { next: 0, done: 0, refusals: 0 };

/**
 * Gives producer sequences to the messages of a replay, so that the shard of its target knows the progress. The shard remembers one publisher for each first half
 * of an id, which stands for the task. The second half counts the messages, so only the last one is remembered.
 */
export class ReplaySequences {
  readonly publisher: number;

  constructor(task: string) {
    this.publisher = createHash('sha256').update(`replay ${task}`).digest().readUIntBE(0, ID_BYTES);
  }

  /** The producer sequence of the message with this offset, after `done` earlier messages. A refused message is sent again with another sequence. */
  of(offset: number, { done, refusals }: Pick<ReplayCursor, 'done' | 'refusals'>): ProducerSequence {
    const publisher = [this.publisher, (done + 1) * 2 + (refusals % 2)] as const;
    return { publisher, number: offset + 1, settledTo: 0, isTogether: true };
  }

  /** The progress of the task after its last message. */
  placeAfter({ publisher: [, count], number, became }: LastPublish): ReplayCursor {
    const [done, refusals] = [Math.floor(count / 2), count % 2];
    if (became === 'taken') return { next: number, done, refusals };
    return { next: number - 1, done: done - 1, refusals: refusals + 1 };
  }
}

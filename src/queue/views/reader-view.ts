import type { QueueId } from '../../lib/ids.ts';
import type { DayTimes } from '../pages/day-times.ts';
import { blockedReasonOf } from '../rules/delivering/gate.ts';
import type { QueueConsumer } from '../state/consumers.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { ShardState } from '../state/shard-state.ts';
import { StreamView } from './stream-view.ts';

/** A stream as one of its readers sees it. */
export class ReaderView extends StreamView {
  readonly stream: QueueId;
  /** False while the stream is paused, or another reader is the single active one. */
  readonly mayRead: boolean;
  /** See `QueueConsumer.sinceMs`. */
  readonly sinceMs: number;
  readonly dayTimes: DayTimes;

  constructor(state: ShardState, queue: QueueState, reader: QueueConsumer) {
    super(state, queue.messages);
    this.stream = queue.id;
    this.mayRead = reader.state === 'active' && blockedReasonOf(state, queue) === undefined;
    this.sinceMs = reader.sinceMs;
    this.dayTimes = state.dayTimes;
  }
}

/** Undefined: the consumer has ended, or reads no stream. */
export const readerView = (state: ShardState, reader: QueueConsumer): ReaderView | undefined =>
  reader.queue && reader.isReader && reader.isConsuming ? new ReaderView(state, reader.queue, reader) : undefined;

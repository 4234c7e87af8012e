import type { Clock } from '../../lib/clock.ts';
import type { PublishNumbers } from '../../message/publish-numbers.ts';
import type { Opened, PumpSource, PumpTarget, SourceListener, TakenMessage, TargetListener } from './ends.ts';

/** When a message is acknowledged to its source. */
export type SettleWhen = 'taken' | 'sent' | 'safe';

export interface PumpOptions {
  readonly settleWhen: SettleWhen;
  /** The maximum number of messages in flight, which the source enforces. */
  readonly prefetch: number;
  /** The pump ends after this number of messages; `all`: after those that the source has at first. Undefined: never. */
  readonly countMax: number | 'all' | undefined;
  /** The delay between attempts to connect. Undefined: it grows. */
  readonly reconnectPauseMs: number | undefined;
  /**
   * When the source is closed, so that other consumers get its messages. `after any refusal`: all messages have the same queue as destination.
   * `without the target`: some queues may have stored a refused message, so it is kept until all have. `never`: the source cannot be opened
   * again.
   */
  readonly closesSource: 'after any refusal' | 'without the target' | 'never';
  /** Numbers the messages, so that no queue of this cluster stores one twice. Undefined: the source does so, if it is necessary. */
  readonly numbers?: PublishNumbers;
}

export interface PumpDependencies<Message extends TakenMessage = TakenMessage> {
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>;
  /** `isProbe`: the source must take one message at a time until it is told to `widen`. */
  readonly openSource: (listener: SourceListener<Message>, isProbe: boolean) => Promise<Opened<PumpSource>>;
  readonly openTarget: (listener: TargetListener) => Promise<Opened<PumpTarget<Message>>>;
  /** Called when `state` or its reason has changed. */
  readonly changed: () => void;
  /** Called when the requested number of messages is safe, or all messages of the source are. */
  readonly finished: () => void;
}

export interface PumpState {
  /** `starting`: an end is not connected. `blocked`: the target refuses some or all messages. */
  readonly state: 'starting' | 'running' | 'blocked';
  readonly reason: string | undefined;
}

import type { QueueLevel } from '../pump/work.ts';

/** A queue from which messages are taken at times. A call must not begin before the previous one has ended. */
export interface Tap {
  /** Begins to take messages. At most `window` of them are unsettled. */
  open(window: number): Promise<void>;
  /** Stops taking messages. Those in flight still arrive before this resolves. */
  shut(): Promise<void>;
  settle(tag: number): void;
  /** Stops deliveries until `resume`, except for messages in flight. */
  pause(): void;
  resume(): void;
  close(): void;
}

/** A tap that also reports the level of its queue. */
export interface GaugedTap extends Tap {
  readonly isWarren: boolean;
  /** The level includes the tap as a consumer while it is open. Undefined: the connection has ended. */
  level(): Promise<QueueLevel | undefined>;
}

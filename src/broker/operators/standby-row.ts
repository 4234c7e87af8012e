import type { ConfigurationProblem } from './node-facts.ts';

/** A standby in another site, for operators. */
export interface StandbyRow {
  readonly name: string;
  readonly address: string;
  readonly isUp: boolean;
  /** Whether the standby has not answered recently, so that its state is not known. */
  readonly isUnknown?: boolean;
  /** The earliest time to which it can return. */
  readonly sinceMs?: number | undefined;
  /** The time up to which it has everything, in milliseconds since 1970, and can take over. Undefined while it is being filled. */
  readonly upToMs?: number | undefined;
  /** The time since then. While the standby is being filled or was never heard, the time since this is known. */
  readonly behindMs: number;
  /** The setting `standbyBehindMs` of the standby. */
  readonly delayMs: number;
  /** The number of the cluster's attempts since its last recovery point. */
  readonly failedMoments: number;
  /** Why the cluster finds no recovery point; undefined unless that has lasted for a while. */
  readonly momentTrouble?: string | undefined;
  /** Whether a switchover to it waits for consumers. */
  readonly isPrepared: boolean;
  /** Whether the cluster is handed over to it, and serves no clients. */
  readonly isHandedOver: boolean;
  /** Whether it has given up recovery points that are younger than `delayMs`. */
  readonly hasLostPast?: boolean | undefined;
  /** The resource that it is short of. */
  readonly alarm?: 'disk' | 'memory' | undefined;
  /** Problems with its certificate and its secrets. */
  readonly problems?: readonly ConfigurationProblem[] | undefined;
}

/** The request for a switchover. */
export interface SwitchoverRequest {
  readonly name: string;
  /** The maximum time for clients to finish their messages. */
  readonly waitMs: number;
  /** Whether the switchover happens although clients still have messages then. */
  readonly isForced: boolean;
  /** Whether the operator no longer waits for the answer. */
  readonly hasGone: () => boolean;
}

/** A queue that can lose messages while a switchover waits for consumers. */
export interface DroppingQueue {
  readonly vhost: string;
  readonly name: string;
  /** `message-ttl`, `drop-head`, or both. */
  readonly reasons: readonly string[];
}

/** The result of cancelling a switchover. */
export interface CancelledSwitchover {
  /** Undefined if no switchover was in progress. */
  readonly standby: string | undefined;
  /** Whether the standby may have taken over, because it was asked and has not answered. */
  readonly isInDoubt: boolean;
}

/** The result of a switchover. */
export interface SwitchoverResult {
  /** The messages that clients still had. They are delivered again after the switchover. */
  readonly unacked: number;
}

export const standbyAlarmText = (name: string, alarm: NonNullable<StandbyRow['alarm']>): string =>
  `standby ${name} has little ${alarm === 'disk' ? 'disk space' : 'memory'} left`;

/** A standby is usually about a second behind. */
export const BEHIND_REPORTED_MS = 30_000;

export const standbyState = ({
  isUp,
  isUnknown,
  upToMs,
}: StandbyRow): 'unknown' | 'down' | 'being filled' | 'ready' => {
  if (isUnknown) return 'unknown';
  if (!isUp) return 'down';
  return upToMs === undefined ? 'being filled' : 'ready';
};

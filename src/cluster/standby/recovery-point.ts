import { utf8Decode, utf8Encode } from '../../lib/bytes.ts';
import type { GroupId, LogIndex, Term } from '../../lib/ids.ts';

/** An entry of a group, with its term. */
export type RecoveryPointEnd = readonly [group: GroupId, index: LogIndex, term: Term];

/**
 * One instant of the whole cluster: the last entry of each group at that time. No entry up to these ends depends on one after them, also
 * through a client, so a standby that has exactly these entries can take over.
 */
export interface RecoveryPoint {
  /** Ascends, also after a change of leaders. */
  readonly number: number;
  /** By the median of the cluster's clocks. */
  readonly atMs: number;
  readonly ends: readonly RecoveryPointEnd[];
  /** Added by the standby that keeps the recovery point: the time of the first one that it ever kept. The points that release 0.4.0 has stored lack it. */
  readonly firstMs?: number;
}

export interface SentRecoveryPoint extends RecoveryPoint {
  /** The positions of the standby that the primary had heard of before it set the recovery point. */
  readonly heard: readonly (readonly [GroupId, LogIndex])[];
}

export const encodeRecoveryPoint = (recoveryPoint: RecoveryPoint): Uint8Array =>
  utf8Encode(JSON.stringify(recoveryPoint));
export const decodeRecoveryPoint = (bytes: Uint8Array): RecoveryPoint => JSON.parse(utf8Decode(bytes)) as RecoveryPoint;

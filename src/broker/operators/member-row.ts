import type { SlowCause } from './slow-node.ts';

/** Stored and sent as indexes in this list, so new values must come last. */
export const MEMBER_STANDINGS = ['staying', 'leaving', 'removed', 'standby'] as const;

/**
 * The state that an operator wants for a member: it stays, other nodes take over its shards, or it is removed. A `standby` only follows the
 * cluster: it has no votes, no clients and no singleton services.
 */
export type MemberStanding = (typeof MEMBER_STANDINGS)[number];

/** The standings that operators can give to a member. */
export const GIVEN_STANDINGS = ['staying', 'leaving', 'removed'] as const satisfies readonly MemberStanding[];

/** A node of the cluster in lists for operators. */
export interface MemberRow {
  readonly name: string;
  readonly id: number;
  readonly address: string;
  /** The location, as `a/b` for zone b in zone a; empty if it is not known. */
  readonly zone: string;
  /** False for a node that is stopping, too. */
  readonly isUp: boolean;
  readonly isStopping: boolean;
  /** The workers that a stopping node waits for, as texts. */
  readonly waitsFor: readonly string[];
  /** The number of shards that the node has, or will have. */
  readonly shards: number;
  readonly leads: number;
  /** The number of shards in which the node has no vote yet. */
  readonly filling: number;
  /** Whether other nodes are taking over its shards. */
  readonly isLeaving: boolean;
  /** Why the node leads nothing; empty if it is not slow. */
  readonly slow: SlowCause | '';
  /** Groups that have no majority without this node; 0 is the metadata. */
  readonly neededBy: readonly number[];
}

/** In a smaller cluster, each stop of a node interrupts the service, so waiting does not help. */
export const MEMBERS_MIN = 3;

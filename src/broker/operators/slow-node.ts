/** The causes of a node's slowness. Sent as indexes in this list, so new values must come last. */
export const SLOW_CAUSES = ['disk', 'cpu', 'network'] as const;
export type SlowCause = (typeof SLOW_CAUSES)[number];

/** The evidence that a node is slow (R42). */
export interface Slowness {
  readonly cause: SlowCause;
  /** The time of its slow syncs or answers. */
  readonly lateMs: number;
  /** The time of the syncs or answers of the slowest other node. */
  readonly othersMs: number;
}

/** A node that leads nothing, because it is or was slow. */
export interface SlowNode extends Slowness {
  /** The time until it gets leaders back. Undefined while it is still slow. */
  readonly returnsInMs: number | undefined;
}

/** The state of a schedule, as reported by the node that publishes its messages. */
export interface ScheduleRow {
  readonly vhost: string;
  readonly name: string;
  /** The due time of the last run, in milliseconds since 1970. */
  readonly lastMs: number | undefined;
  /** All runs up to this time are published or skipped. */
  readonly throughMs: number;
  /** Why the last run was not published. */
  readonly trouble: string | undefined;
  /** The time since which all attempts to publish a run have failed. */
  readonly failingSinceMs?: number | undefined;
}

/** What a queue uses of its shared limit, with all of its partitions. */
export interface SharedLimitUse {
  readonly vhost: string;
  readonly limit: string;
  readonly queue: string;
  /** The messages that clients have, and the number of these clients' consumers. */
  readonly running: number;
  readonly workers: number;
  /** Whether a consumer could get a message if the limit allowed it. */
  readonly isWaiting: boolean;
}

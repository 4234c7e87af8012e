/** The jobs that a worker holds without a stream (R41), for operators. */
export interface LeaseRow {
  readonly id: number;
  readonly worker: string;
  readonly messages: number;
  /** The ids of the first messages. */
  readonly jobIds: readonly string[];
  readonly isReleased: boolean;
  /** The time until the messages return, unless the lease is renewed. */
  readonly leftMs: number;
  /** The number of leases in the whole list, of which this row may be in a part. */
  readonly total: number;
}

import type { JobResult } from '../queue/message.ts';

/** A failed attempt after which the job went on. */
export interface Attempt {
  /** Set if the job has gone on in another queue. */
  readonly queue?: string;
  /** The time of its end. */
  readonly at: number;
  readonly took_ms?: number;
  readonly worker?: string;
  readonly reason?: string;
}

/** The present state of a message, or how it has ended. */
export interface Status extends Partial<Attempt> {
  readonly state: string;
  /** Why a message has failed or was dropped. */
  readonly cause?: string;
  readonly since?: number;
  readonly until?: number;
  readonly attempts: number;
  readonly sent_to?: { readonly exchange: string; readonly routing_key?: string };
  readonly cancelled?: boolean;
  readonly progress?: string;
  readonly progress_percent?: number;
  readonly progress_at?: number;
  readonly result?: JobResult;
}

/** The records of one queue about an id. */
export interface State extends Status {
  readonly queue: string;
  readonly failed_attempts?: readonly Attempt[];
  readonly earlier_attempts?: readonly Attempt[];
  /** How earlier messages with the same id have ended. */
  readonly earlier_ends?: readonly Status[];
}

export interface States {
  readonly states: readonly State[];
  /** Undefined: no queue tracks its messages. */
  readonly tracked_since?: number;
  /** Queues without a leader, which may know the id, too. */
  readonly silent_queues?: readonly string[];
}

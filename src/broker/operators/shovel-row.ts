/** The rows of a table that a shovel reads. */
export interface OutboxCounts {
  /** Rows that are not published yet, up to 100,000, without those that were set aside. */
  readonly waiting: number;
  /** Rows that can never be published. */
  readonly aside: number;
  /** The time of the oldest waiting row, in milliseconds since 1970. */
  readonly oldestMs: number | undefined;
  /** The time of the count, in milliseconds since 1970. The shovel adds it to the counts of its source. */
  readonly countedMs?: number;
}

/** An HTTP endpoint that gets one call at times, until it works. */
export interface EndpointInBackoff {
  readonly endpoint: string;
  /** In milliseconds since 1970. */
  readonly sinceMs: number;
  /** The last answer of the endpoint, or why there was none. */
  readonly reason: string;
}

/** The result of the last call to an HTTP endpoint. */
export interface LastAnswer {
  readonly endpoint: string;
  /** In milliseconds since 1970. */
  readonly atMs: number;
  readonly isAccepted: boolean;
  /** The answer, or why there was none. */
  readonly text: string;
}

/** The calls to HTTP endpoints since the last one that succeeded. */
export interface FailingCalls {
  /** The time from the first call to the last failure. 0: one invalid message may be the cause. */
  readonly triedMs: number;
  /** The last answer, or why there was none. */
  readonly reason: string;
  /** Whether a message was dead-lettered within the last minute. */
  readonly hasGivenUp: boolean;
}

/** The calls of a shovel whose destination is an HTTP endpoint. */
export interface WebhookCounts {
  readonly callsPerSecond: number;
  /** The number of calls without 2xx since this node runs the shovel. */
  readonly failedCalls: number;
  /** Undefined unless the last call has failed. */
  readonly failing?: FailingCalls | undefined;
  /** The endpoints that have backed off longest, and the number of all that back off. */
  readonly resting: readonly EndpointInBackoff[];
  readonly restingCount: number;
  /** The last answers of the most recently called endpoints. */
  readonly lastAnswers?: readonly LastAnswer[] | undefined;
  /** The queue with the messages. Undefined until it was opened. */
  readonly queue?: string | undefined;
  /** The virtual host of that queue, which can differ from the shovel's. */
  readonly queueVhost?: string | undefined;
  /** The queue, if it has no dead-letter exchange and so keeps messages that no endpoint accepts. */
  readonly keeper: string | undefined;
  /** Why the last of these messages was not accepted. */
  readonly keptReason?: string | undefined;
}

/** The state of a shovel, as reported by the node that runs it. URIs have no users and passwords. */
export interface ShovelRow {
  readonly vhost: string;
  readonly name: string;
  /** The consent with which the shovel was started. If it has changed, the shovel restarts. */
  readonly consent: string;
  readonly state: 'starting' | 'running' | 'blocked';
  /** Why the shovel does not run, or does not transfer everything. */
  readonly reason: string | undefined;
  /** The time of the last change of the state, in milliseconds since 1970. */
  readonly sinceMs: number;
  readonly sourceUri: string;
  readonly destinationUri: string;
  /** The number of transferred messages since this node runs the shovel. */
  readonly forwarded: number;
  /** The number of messages that are being transferred. */
  readonly pending: number;
  /** The part of `forwarded` that was unroutable, and was dropped. Only a shovel to an exchange or a queue counts it. */
  readonly dropped?: number;
  /** The first routing keys of the unroutable messages that the shovel holds, and the number of all such keys. */
  readonly unroutable?: { readonly keys: readonly string[]; readonly keyCount: number } | undefined;
  /** The name of the shovel's durable queue, while a temporary one replaces it. */
  readonly awaitedQueue?: string | undefined;
  /** The table that is the source. Undefined if the source is a queue or an exchange. */
  readonly table?: string | undefined;
  /** Parameters of the database's address that have no effect, and the remedy. */
  readonly ignored?: string | undefined;
  /** Undefined while the node cannot read the table. */
  readonly outbox?: OutboxCounts | undefined;
  /** Undefined if the destination is a queue or an exchange. */
  readonly push?: WebhookCounts | undefined;
}

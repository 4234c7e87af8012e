import type { QueueNumbers } from '../../broker/operators/queue-statistics.ts';
import type { HistoryNumbers, QueueNumbers as OwnNumbers, QueueTotals } from '../../http-api/queues.ts';

export interface QueueNumber {
  /** One sentence, for the documents, the metrics and the web UI. */
  readonly meaning: string;
  /** The default is messages. `time` (since 1970) and `duration`: milliseconds, in metrics seconds. `share`: from 0 to 1. */
  readonly unit?: 'bytes' | 'time' | 'duration' | 'consumers' | 'groups' | 'share';
  /** Field of a queue in the HTTP API, or `OBJECT.FIELD`. */
  readonly json: keyof OwnNumbers | `history.${keyof HistoryNumbers}` | `message_stats.${keyof QueueTotals}`;
  /** Omitted while it is 0. */
  readonly isRare?: boolean;
  readonly metric?: { readonly name: string; readonly families: readonly string[] };
  /** Column of `warren queues list`, if not the row's key. */
  readonly column?: string;
  /** Whether the table of `warren queues list` has the column by default. `some`: only if a queue has a value. */
  readonly isShown?: boolean | 'some';
  /** The titles of a panel of the queue in the web UI, and of the number in it. The web UI omits the number while it is 0. */
  readonly page?: readonly [panel: string, title: string];
}

const COARSE = ['queue_coarse_metrics', 'queue_metrics'];
const CONSUMERS = ['queue_consumer_count', 'queue_metrics'];
const OTHERS = ['queue_metrics'];
const DELIVERIES = ['queue_delivery_metrics'];
const ENDINGS = ['queue_ending_metrics'];

const LEFT = 'Messages that left';
const DEAD_LETTERS = 'Dead letters';

/**
 * All numbers of a queue that operators see. The rows between nodes, the HTTP API, gRPC, the metrics, `warren queues list`, the web UI and
 * docs/reference/queue-metrics.md are derived from this table.
 */
export const QUEUE_NUMBERS: Readonly<Record<keyof QueueNumbers, QueueNumber>> = {
  ready: {
    meaning: 'Messages that wait for a consumer.',
    json: 'messages_ready',
    metric: { name: 'queue_messages_ready', families: COARSE },
    isShown: true,
  },
  behind: {
    meaning: 'Ready messages that wait for earlier messages of their group.',
    json: 'messages_behind',
    isRare: true,
    metric: { name: 'queue_messages_behind', families: OTHERS },
  },
  withoutRelease: {
    meaning: 'Ready messages that need a release of their workers which no consumer has.',
    json: 'messages_without_release',
    isRare: true,
    metric: { name: 'queue_messages_without_release', families: OTHERS },
    isShown: 'some',
  },
  groups: {
    meaning: 'Groups with messages in the queue. Consumers work on one message of each group at a time.',
    unit: 'groups',
    json: 'groups',
    metric: { name: 'queue_groups', families: OTHERS },
  },
  unacked: {
    meaning: 'Messages that were delivered and are not acknowledged yet.',
    json: 'messages_unacknowledged',
    metric: { name: 'queue_messages_unacked', families: COARSE },
    isShown: true,
  },
  runnable: {
    meaning: 'Jobs that workers could be doing now, including the running ones. Autoscalers should use this number.',
    json: 'messages_runnable',
    metric: { name: 'queue_messages_runnable', families: OTHERS },
  },
  bytes: {
    meaning: 'Size of all messages: ready, unacknowledged and delayed.',
    unit: 'bytes',
    json: 'message_bytes',
    metric: { name: 'queue_messages_bytes', families: OTHERS },
  },
  unackedBytes: {
    meaning: 'Size of the unacknowledged messages.',
    unit: 'bytes',
    json: 'message_bytes_unacknowledged',
  },
  consumers: {
    meaning: 'Consumers of the queue, including the leases of workers.',
    unit: 'consumers',
    json: 'consumers',
    metric: { name: 'queue_consumers', families: CONSUMERS },
    isShown: true,
  },
  capacity: {
    meaning:
      'Fraction of the last minute in which a consumer could take a message immediately. Below 1, more consumers would help.',
    unit: 'share',
    json: 'consumer_capacity',
    column: 'consumerCapacity',
  },
  resting: {
    meaning:
      'Messages that are not delivered yet: failed messages before their next attempt, and messages with a later delivery time.',
    json: 'messages_resting',
    isRare: true,
    metric: { name: 'queue_messages_resting', families: OTHERS },
    isShown: 'some',
  },
  retrying: {
    meaning: 'Delayed messages that wait for a retry, and not for a first attempt.',
    json: 'messages_retrying',
    isRare: true,
    metric: { name: 'queue_messages_retrying', families: OTHERS },
    isShown: 'some',
  },
  onHold: {
    meaning:
      'Delayed messages that have failed for good, and stay in the queue: by `x-on-failure: hold`, or for lack of a dead-letter exchange.',
    json: 'messages_on_hold',
    isRare: true,
    metric: { name: 'queue_messages_on_hold', families: OTHERS },
    isShown: 'some',
  },
  restingBytes: {
    meaning: 'Size of the delayed messages.',
    unit: 'bytes',
    json: 'message_bytes_resting',
    isRare: true,
  },
  restsUntilMs: {
    meaning: 'When the next delayed message becomes ready or expires.',
    unit: 'time',
    json: 'resting_until',
    column: 'restsUntil',
  },
  pausedSinceMs: {
    meaning: 'When the queue was paused.',
    unit: 'time',
    json: 'paused_since',
    column: 'pausedSince',
    isShown: 'some',
  },
  rateLimit: {
    meaning:
      'Maximum number of messages delivered per second, by the settings of the queue or as an operator has set it.',
    json: 'rate_limit',
    column: 'rateLimit',
  },
  rateHoldsUntilMs: {
    meaning: 'When the rate limit allows the next delivery. Missing while no consumer waits for it.',
    unit: 'time',
    json: 'rate_limited_until',
    column: 'rateLimitedUntil',
  },
  circuitOpenSinceMs: {
    meaning:
      'When the circuit of the queue opened, because all messages failed. One message at a time is delivered as a probe.',
    unit: 'time',
    json: 'circuit_open_since',
    column: 'circuitOpenSince',
    isShown: 'some',
  },
  consumersOnTrial: {
    meaning:
      'Consumers whose circuit is half-open. They get one message at a time, because all of their messages failed while others succeeded.',
    unit: 'consumers',
    json: 'consumers_on_trial',
    isRare: true,
    metric: { name: 'queue_consumers_on_trial', families: CONSUMERS },
    isShown: 'some',
  },
  waitingSinceMs: {
    meaning:
      'When the oldest ready or unacknowledged message became due: its arrival, or the end of its last delay. Exact to a few percent of its age.',
    unit: 'time',
    json: 'waiting_since',
    metric: { name: 'queue_waiting_since_timestamp_seconds', families: OTHERS },
    column: 'waitingSince',
  },
  idleSinceMs: {
    meaning: 'When the queue was last active. Missing while it is active.',
    unit: 'time',
    json: 'idle_since',
    column: 'idleSince',
  },
  deadLetters: {
    meaning: 'Dead letters that wait to be sent.',
    json: 'messages_dlx',
    metric: { name: 'queue_dead_letters', families: ENDINGS },
    page: [DEAD_LETTERS, 'Waiting to be sent'],
  },
  historyMessages: {
    meaning: 'Messages in the history of the queue.',
    json: 'history.messages',
    metric: { name: 'queue_history_messages', families: OTHERS },
    column: 'history',
    isShown: 'some',
  },
  historyBytes: {
    meaning: 'Size of the history on the disk of each node that has the queue.',
    unit: 'bytes',
    json: 'history.bytes',
    metric: { name: 'queue_history_bytes', families: OTHERS },
  },
  historyMemoryBytes: {
    meaning: 'Memory for the history on each node that has the queue.',
    unit: 'bytes',
    json: 'history.memory',
  },
  historySinceMs: {
    meaning: 'When the oldest message of the history arrived.',
    unit: 'time',
    json: 'history.since',
    column: 'historySince',
  },
  statesSinceMs: {
    meaning: 'How far back the states of ended jobs reach.',
    unit: 'time',
    json: 'states_since',
    column: 'statesSince',
  },
  idsSinceMs: {
    meaning: 'How far back the ids for deduplication reach.',
    unit: 'time',
    json: 'ids_since',
    column: 'idsSince',
  },
  published: {
    meaning: 'Messages that entered the queue.',
    json: 'message_stats.publish',
    metric: { name: 'queue_messages_published_total', families: OTHERS },
  },
  delivered: {
    meaning: 'Deliveries to consumers.',
    json: 'message_stats.deliver',
    metric: { name: 'queue_messages_delivered_total', families: DELIVERIES },
  },
  got: {
    meaning: 'Messages that clients fetched one by one, without a consumer.',
    json: 'message_stats.get',
    metric: { name: 'queue_messages_get_total', families: DELIVERIES },
  },
  returned: {
    meaning: 'Messages that were returned to the queue after a client may have seen them.',
    json: 'message_stats.redeliver',
    metric: { name: 'queue_messages_redelivered_total', families: DELIVERIES },
  },
  settled: {
    meaning: 'Acknowledgements. In a stream the messages stay.',
    json: 'message_stats.ack',
    metric: { name: 'queue_messages_acked_total', families: DELIVERIES },
    column: 'acknowledged',
    page: [LEFT, 'Acknowledged'],
  },
  expired: {
    meaning: 'Messages that expired.',
    json: 'message_stats.expired',
    metric: { name: 'queue_messages_expired_total', families: ENDINGS },
    page: [LEFT, 'Expired'],
  },
  maxlen: {
    meaning: 'Messages that the length limit removed.',
    json: 'message_stats.maxlen',
    metric: { name: 'queue_messages_maxlen_total', families: ENDINGS },
    page: [LEFT, 'Above the length limit'],
  },
  rejected: {
    meaning: 'Messages that consumers rejected without requeueing.',
    json: 'message_stats.rejected',
    metric: { name: 'queue_messages_rejected_total', families: ENDINGS },
    page: [LEFT, 'Rejected'],
  },
  deliveryLimit: {
    meaning: 'Messages that exceeded the delivery limit.',
    json: 'message_stats.delivery_limit',
    metric: { name: 'queue_messages_delivery_limit_total', families: ENDINGS },
    page: [LEFT, 'Over the delivery limit'],
  },
  purged: {
    meaning: 'Messages that were purged.',
    json: 'message_stats.purged',
    metric: { name: 'queue_messages_purged_total', families: ENDINGS },
    page: [LEFT, 'Purged'],
  },
  cancelled: {
    meaning: 'Messages that were cancelled by their ids.',
    json: 'message_stats.cancelled',
    metric: { name: 'queue_messages_cancelled_total', families: ENDINGS },
    page: [LEFT, 'Cancelled'],
  },
  moved: {
    meaning: 'Messages that operators moved to another queue.',
    json: 'message_stats.moved',
    metric: { name: 'queue_messages_moved_total', families: ENDINGS },
    page: [LEFT, 'Moved'],
  },
  truncated: {
    meaning: 'Messages that the retention of the stream deleted.',
    json: 'message_stats.truncated',
    metric: { name: 'queue_messages_truncated_total', families: ENDINGS },
    page: [LEFT, 'Not kept'],
  },
  deadLettered: {
    meaning: 'Dead letters that reached all their targets.',
    json: 'message_stats.dead_lettered',
    metric: { name: 'queue_dead_letters_confirmed_total', families: ENDINGS },
    page: [DEAD_LETTERS, 'Delivered'],
  },
  dropped: {
    meaning: 'Dead letters that are lost, because there is no dead-letter exchange or `at-most-once` allows it.',
    json: 'message_stats.dropped',
    metric: { name: 'queue_messages_dropped_total', families: ENDINGS },
    page: [DEAD_LETTERS, 'Lost'],
  },
  cycled: {
    meaning: 'Dead letters that were dropped because they would have circulated forever.',
    json: 'message_stats.cycled',
    metric: { name: 'queue_dead_letters_cycled_total', families: ENDINGS },
    page: [DEAD_LETTERS, 'Dropped in a cycle'],
  },
  refused: {
    meaning: 'Publishes that were refused because the queue was at its length limit. Each attempt counts.',
    json: 'message_stats.refused',
    metric: { name: 'queue_messages_refused_total', families: ENDINGS },
    page: ['Publishes to a full queue', 'Refused'],
  },
  deduplicated: {
    meaning:
      'Duplicates, which were confirmed and not stored, and waiting messages that a newer one with the same id replaced.',
    json: 'message_stats.deduplicated',
    metric: { name: 'queue_messages_deduplicated_total', families: ENDINGS },
    page: ['Messages with a known id', 'Duplicates'],
  },
  timed: {
    meaning: 'Messages of a queue with `x-track` that ended with a consumer.',
    json: 'message_stats.timed',
    isRare: true,
    metric: { name: 'queue_jobs_timed_total', families: DELIVERIES },
  },
  workedMs: {
    meaning:
      'Sum of the times of these messages from their last delivery to their end, including the wait in the consumer.',
    unit: 'duration',
    json: 'message_stats.worked_ms',
    isRare: true,
    metric: { name: 'queue_job_seconds_total', families: DELIVERIES },
  },
};

export const QUEUE_NUMBER_NAMES = Object.keys(QUEUE_NUMBERS) as readonly (keyof QueueNumbers)[];

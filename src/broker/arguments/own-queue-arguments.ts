import { VERSIONS } from '../../lib/versions.ts';
import { type FieldTable, quantityOf } from '../../message/field-table.ts';
import {
  BURST_MAX,
  CIRCUIT_BREAKER_MAX,
  CIRCUIT_BREAKER_MIN,
  EARLIER_IDS_MAX,
  GROUP_CONCURRENCY_MAX,
  ID_WINDOW_IDS_MAX,
  ID_WINDOW_MS_MAX,
  RATE_MAX,
  RATE_MIN,
  SLOW_RATE_MIN,
} from '../../queue/commands/limits.ts';
import type { QueueArgument } from './argument.ts';
import {
  type ArgumentValue,
  BOOLEAN,
  integer,
  integerWithin,
  interval,
  isName,
  oneOf,
  quantity,
  text,
} from './argument-values.ts';

/** The maximum number of partitions that a queue asks for. A declaration with more is refused. */
export const PARTITIONS_MAX = 64;

const RATE = quantity(SLOW_RATE_MIN, RATE_MAX);

const isRate = (value: unknown): boolean => typeof value === 'number' && value >= SLOW_RATE_MIN && value <= RATE_MAX;

/**
 * Returns the policy key with a value that the cluster's version does not support yet: a rate below `RATE_MIN`, or a number of ids above
 * `EARLIER_IDS_MAX`. Otherwise returns undefined. `valueAt` looks up the value of a policy key.
 */
export const keyWithLaterValue = (valueAt: (key: string) => unknown, version: number): string | undefined =>
  ['rate-limit', 'group-rate-limit'].find(key => version < VERSIONS.v1_1_0 && Number(valueAt(key)) < RATE_MIN) ??
  ['cache-size', 'track-max'].find(key => version < VERSIONS.v2_0_0 && Number(valueAt(key)) > EARLIER_IDS_MAX);

const TURNS = ['oldest', 'fair'];
const isTurns = (value: unknown): boolean => TURNS.includes(value as string);
const FAILURE_FATES = ['dead-letter', 'hold'];
const isConcurrency = (value: unknown): boolean =>
  Number.isInteger(value) && Number(value) >= 1 && Number(value) <= GROUP_CONCURRENCY_MAX;

/** Refuses a setting for groups in a queue without groups, because its missing effect would be noticed too late. */
const requiresGroups = (value: ArgumentValue): ArgumentValue => ({
  ...value,
  check: (field, all) => {
    const isKept = all.has('x-group-header');
    return value.check(field, all) ?? (isKept ? undefined : `"a queue without x-group-header has no groups"`);
  },
});

const FAILURES = integerWithin(CIRCUIT_BREAKER_MIN, CIRCUIT_BREAKER_MAX);

const BREAKER: ArgumentValue = {
  ...FAILURES,
  check: (field, all) => {
    const single = all.get('x-single-active-consumer');
    const isInOrder = single?.type === 'boolean' && single.value;
    const fault = `"a queue with x-single-active-consumer has no circuit breaker: its probes would overtake other messages"`;
    return FAILURES.check(field, all) ?? (isInOrder ? fault : undefined);
  },
};

const FIRST_OR_LAST = oneOf(['first', 'last'], `"expected first or last"`);

const KEPT: ArgumentValue = {
  ...FIRST_OR_LAST,
  check: (field, all) => {
    const isLast = field.type === 'string' && field.value === 'last';
    const other = isLast ? ['x-cache-ttl', 'x-group-header'].find(name => all.has(name)) : undefined;
    const fault = `"a queue with ${other} cannot keep the last message with each id"`;
    return FIRST_OR_LAST.check(field, all) ?? (other === undefined ? undefined : fault);
  },
};

function headerFault(header: string): string | undefined {
  if (header === '') return `"the name of the header is missing"`;
  return isName(header) ? undefined : 'name_too_long';
}

/** Why a header cannot determine the groups, or cannot be combined with the other arguments. */
function groupFault(header: string, all: FieldTable): string | undefined {
  const fault = headerFault(header);
  if (fault !== undefined) return fault;
  const priority = quantityOf(all.get('x-max-priority'));
  if (priority !== undefined && priority > 0)
    return `"a queue with x-max-priority has no groups: urgent messages would overtake others of their group"`;
  const single = all.get('x-single-active-consumer');
  return single?.type === 'boolean' && single.value
    ? `"a queue with x-single-active-consumer has no groups: all its messages are handled in their order"`
    : undefined;
}

/** Arguments that RabbitMQ's queues do not have. */
export const OWN_QUEUE_ARGUMENTS: readonly QueueArgument[] = [
  {
    name: 'x-message-deduplication',
    label: 'message deduplication',
    meaning: 'Enables deduplication: a message with an id that the queue already knows is confirmed, but not stored.',
    more: 'use/deduplication.md',
    value: BOOLEAN,
    queues: 'message',
    streams: 'of-others',
    policy: { precedence: 'argument', alias: 'x-message-deduplication' },
  },
  {
    name: 'x-deduplication-header',
    label: 'deduplication header',
    meaning:
      'The name of the message header that holds the id for deduplication. Set it to `message-id` to use that property instead. Default: `x-deduplication-header`.',
    more: 'use/deduplication.md',
    value: text(headerFault),
    queues: 'message',
    streams: 'of-others',
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-deduplication-keep',
    label: 'kept message',
    meaning:
      'Selects which of two messages with the same deduplication id is kept. With `first` (default), the new one is dropped. With `last`, it replaces the waiting one.',
    more: 'use/deduplication.md#keep-only-the-last-change',
    value: KEPT,
    queues: 'message',
    streams: 'of-others',
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-deduplication-delay-max',
    label: 'maximum delay by newer messages',
    meaning:
      'If `x-deduplication-keep` is `last`, the maximum time for which replacements can keep postponing a delayed message, up to 7 days. Default: no limit.',
    more: 'use/deduplication.md#keep-only-the-last-change',
    unit: 'ms',
    value: integer(1, ID_WINDOW_MS_MAX),
    queues: 'message',
    streams: 'of-others',
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-cache-ttl',
    label: 'deduplication window',
    meaning:
      'The deduplication window: the time for which the queue remembers an id, up to 7 days. Default: as long as its message is in the queue.',
    more: 'use/deduplication.md',
    unit: 'ms',
    value: integer(1, ID_WINDOW_MS_MAX),
    queues: 'message',
    streams: 'of-others',
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-cache-size',
    label: 'number of known ids',
    meaning:
      'The maximum number of ids that the queue remembers for deduplication with `x-cache-ttl`, up to 500,000,000. The oldest is forgotten first. Default: only the time limits them.',
    more: 'use/deduplication.md',
    value: integer(1, ID_WINDOW_IDS_MAX),
    queues: 'message',
    streams: 'of-others',
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-delivery-time-header',
    label: 'delivery time header',
    meaning:
      'The name of a header that delays its message until a given time: milliseconds or seconds since 1970, or a string such as `2030-01-31T08:00:00Z`.',
    more: 'reference/delays.md#times-in-other-headers',
    value: text(headerFault),
    queues: 'message',
    streams: 'of-others',
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-group-header',
    label: 'group header',
    meaning:
      'The name of the header that assigns messages to groups, such as `x-group`. Messages with the same value are delivered in order, by default one at a time.',
    more: 'use/groups.md',
    value: text(groupFault),
    queues: 'group',
    streams: 'of-others',
  },
  {
    name: 'x-group-concurrency',
    label: 'group concurrency',
    meaning: 'The maximum number of unacknowledged messages of each message group, up to 10,000. Default: 1.',
    more: 'use/groups.md#round-robin-between-groups',
    value: requiresGroups(integerWithin(1, GROUP_CONCURRENCY_MAX)),
    queues: 'group',
    streams: 'of-others',
    policy: { precedence: 'policy', accepts: isConcurrency },
  },
  {
    name: 'x-group-turns',
    label: 'group scheduling',
    meaning:
      'The order in which message groups are served: `oldest` (default) takes the group with the oldest message, and `fair` takes the groups in round robin.',
    more: 'use/groups.md#round-robin-between-groups',
    value: requiresGroups(oneOf(TURNS, 'invalid_group_turns')),
    queues: 'group',
    streams: 'of-others',
    policy: { precedence: 'policy', accepts: isTurns },
  },
  {
    name: 'x-on-failure',
    label: 'failure handling',
    meaning:
      'What happens to a message of a group that has failed for good: `dead-letter` (default) lets the group go on, and `hold` keeps the message at its place until it is retried or deleted.',
    more: 'use/groups.md#hold-a-group-after-a-failure',
    since: VERSIONS.v2_0_0,
    value: requiresGroups(oneOf(FAILURE_FATES, 'invalid_on_failure')),
    queues: 'group',
    streams: 'of-others',
    policy: { precedence: 'policy', accepts: value => FAILURE_FATES.includes(value as string) },
  },
  {
    name: 'x-parts',
    label: 'number of partitions',
    meaning:
      'The number of partitions, 1 to 64, which spread the queue over several leaders for more throughput. Only the messages of one group then keep their order.',
    more: 'use/queues.md#partitions',
    value: integerWithin(1, PARTITIONS_MAX),
    queues: 'message',
    streams: 'of-others',
    // The number may have changed since the declaration.
    comparedOn: [],
    policy: { precedence: 'policy' },
  },
  {
    name: 'x-rate-limit',
    label: 'rate limit',
    meaning: 'The maximum number of messages that the queue delivers per second, 0.00001 to 1,000,000.',
    more: 'use/queues.md#rate-limits',
    value: RATE,
    queues: 'pace',
    streams: 'of-others',
    policy: { precedence: 'smaller', ofOperators: true },
  },
  {
    name: 'x-rate-burst',
    label: 'rate burst',
    meaning:
      'With `x-rate-limit`, the number of messages that the queue may deliver at once after an idle period. Default: 1.',
    more: 'use/queues.md#rate-limits',
    value: integer(1, BURST_MAX),
    queues: 'pace',
    streams: 'of-others',
    policy: { precedence: 'smaller', ofOperators: true },
  },
  {
    name: 'x-group-rate-limit',
    label: 'group rate limit',
    meaning:
      'The maximum number of messages that the queue delivers per second for each message group, 0.00001 to 1,000,000.',
    more: 'use/queues.md#rate-limits',
    value: requiresGroups(RATE),
    queues: 'group',
    streams: 'of-others',
    policy: { precedence: 'smaller', ofOperators: true, accepts: isRate },
  },
  {
    name: 'x-shared-limit',
    label: 'shared limit',
    meaning:
      'The name of a rate or concurrency limit that several queues share. Create it with `warren shared-limits set`.',
    more: 'use/queues.md#shared-limits',
    value: text(name => (name !== '' && isName(name) ? undefined : 'invalid_shared_limit')),
    queues: 'shared',
    streams: 'of-others',
    policy: { precedence: 'policy', ofOperators: true },
  },
  {
    name: 'x-circuit-breaker',
    label: 'circuit breaker',
    meaning:
      'Enables a circuit breaker: after this number of failed messages in a row, 2 to 1,000, the queue delivers only one test message at a time until one succeeds. If only one consumer fails, only that consumer is throttled.',
    more: 'use/circuit-breaker.md',
    value: BREAKER,
    queues: 'pace',
    streams: 'of-others',
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-release-start',
    label: 'canary percentage',
    meaning:
      'Enables canary deployments: the percentage of the messages, 1 to 99, that workers with a new version get at first. The share grows while they fail no more often than the other workers.',
    more: 'use/deploying-workers.md#canary-deployments',
    value: integerWithin(1, 99),
    queues: 'pace',
    streams: 'of-others',
    policy: { precedence: 'policy' },
  },
  {
    name: 'x-history-max-age',
    label: 'history max age',
    meaning:
      'The time for which the queue keeps a history, such as `7D` or `12h`: a copy of each message, which can be read and replayed after the message was consumed.',
    more: 'use/history.md',
    value: interval('invalid_max_age'),
    queues: 'queue',
    streams: 'of-others',
    policy: { precedence: 'smaller', ofOperators: true },
  },
  {
    name: 'x-history-max-length-bytes',
    label: 'history length in bytes',
    meaning: "The maximum size of the queue's history of past messages. The oldest are deleted first.",
    more: 'use/history.md',
    unit: 'bytes',
    value: integer(1),
    queues: 'queue',
    streams: 'of-others',
    policy: { precedence: 'smaller', ofOperators: true },
    option: 'historyMaxBytes',
  },
  {
    name: 'x-history-max-length',
    label: 'history length',
    meaning:
      "The maximum number of past messages in the queue's history. It needs `x-history-max-age` or `x-history-max-length-bytes`. Default: 20,000,000.",
    more: 'use/history.md',
    value: integer(1),
    queues: 'queue',
    streams: 'of-others',
    policy: { precedence: 'smaller', ofOperators: true },
    option: 'historyMaxMessages',
  },
  {
    name: 'x-track',
    label: 'tracking time',
    meaning:
      'Enables job states: the time for which the queue remembers the outcome and the result of each message with an id, such as `7D` or `12h`, up to a year.',
    more: 'use/job-state.md',
    value: interval('invalid_track'),
    queues: 'queue',
    streams: 'of-others',
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-track-max',
    label: 'number of tracked ends',
    meaning:
      'The maximum number of ended messages whose outcome the queue remembers with `x-track`, up to 500,000,000. The oldest is forgotten first. Default: only the time and the budget for records limit them.',
    more: 'use/job-state.md',
    value: integer(1, ID_WINDOW_IDS_MAX),
    queues: 'queue',
    streams: 'of-others',
    policy: { precedence: 'argument' },
  },
];

/** Returns an argument in the table that is newer than release 1.1.0, and than a cluster of this version. */
export const laterArgumentIn = (table: FieldTable, version: number): string | undefined =>
  OWN_QUEUE_ARGUMENTS.find(({ name, since = 0 }: QueueArgument) => since > version && table.has(name))?.name;

import { VERSIONS } from '../../lib/versions.ts';
import { type FieldTable, quantityOf } from '../../message/field-table.ts';
import {
  BURST_MAX,
  CIRCUIT_BREAKER_MAX,
  CIRCUIT_BREAKER_MIN,
  GROUP_CONCURRENCY_MAX,
  ID_WINDOW_IDS_MAX,
  ID_WINDOW_MS_MAX,
  RATE_MAX,
  RATE_MIN,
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

const RATE = quantity(RATE_MIN, RATE_MAX);

const isRate = (value: unknown): boolean => typeof value === 'number' && value >= RATE_MIN && value <= RATE_MAX;

const TURNS = ['oldest', 'fair'];
const isTurns = (value: unknown): boolean => TURNS.includes(value as string);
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
    meaning: 'The queue confirms a message whose id it knows already, but does not store it.',
    more: 'use/deduplication.md',
    value: BOOLEAN,
    queues: 'message',
    streams: 'of-others',
    since: VERSIONS.deduplication,
    policy: { precedence: 'argument', alias: 'x-message-deduplication' },
  },
  {
    name: 'x-deduplication-header',
    label: 'deduplication header',
    meaning:
      'The header that holds the id; `message-id` stands for the property. Default: the header `x-deduplication-header`.',
    more: 'use/deduplication.md',
    value: text(headerFault),
    queues: 'message',
    streams: 'of-others',
    since: VERSIONS.deduplication,
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-deduplication-keep',
    label: 'kept message',
    meaning:
      'With `last`, a new message replaces the waiting one with the same id. With `first`, it is not stored. Default: `first`.',
    more: 'use/deduplication.md#keep-only-the-last-change',
    value: KEPT,
    queues: 'message',
    streams: 'of-others',
    since: VERSIONS.lastMessages,
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-deduplication-delay-max',
    label: 'maximum delay by newer messages',
    meaning:
      'The maximum time for which newer messages can delay a waiting one, up to 7 days, with `x-deduplication-keep`. Default: no limit.',
    more: 'use/deduplication.md#keep-only-the-last-change',
    unit: 'ms',
    value: integer(1, ID_WINDOW_MS_MAX),
    queues: 'message',
    streams: 'of-others',
    since: VERSIONS.lastMessages,
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-cache-ttl',
    label: 'deduplication window',
    meaning: 'The time for which an id is remembered, up to 7 days. Default: while its message is in the queue.',
    more: 'use/deduplication.md',
    unit: 'ms',
    value: integer(1, ID_WINDOW_MS_MAX),
    queues: 'message',
    streams: 'of-others',
    since: VERSIONS.deduplication,
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-cache-size',
    label: 'number of known ids',
    meaning:
      'The maximum number of ids that are remembered with `x-cache-ttl`, up to 10,000,000. Default: 100,000. The oldest id is deleted first.',
    more: 'use/deduplication.md',
    value: integer(1, ID_WINDOW_IDS_MAX),
    queues: 'message',
    streams: 'of-others',
    since: VERSIONS.deduplication,
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-delivery-time-header',
    label: 'delivery time header',
    meaning:
      'The header with the time before which a message is not delivered: milliseconds or seconds since 1970, or a string such as `2030-01-31T08:00:00Z`.',
    more: 'reference/delays.md#times-in-other-headers',
    value: text(headerFault),
    queues: 'message',
    streams: 'of-others',
    since: VERSIONS.deliveryTimeHeader,
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-group-header',
    label: 'group header',
    meaning: 'Messages with the same value in this header are a group. They are delivered in their order.',
    more: 'use/groups.md',
    value: text(groupFault),
    queues: 'group',
    streams: 'of-others',
    since: VERSIONS.groups,
  },
  {
    name: 'x-group-concurrency',
    label: 'group concurrency',
    meaning: 'The maximum number of messages of one group that consumers have at a time, up to 10,000. Default: 1.',
    more: 'use/groups.md#round-robin-between-groups',
    value: requiresGroups(integerWithin(1, GROUP_CONCURRENCY_MAX)),
    queues: 'group',
    streams: 'of-others',
    since: VERSIONS.groupTurns,
    policy: { precedence: 'policy', accepts: isConcurrency, since: VERSIONS.changedGroups },
  },
  {
    name: 'x-group-turns',
    label: 'group scheduling',
    meaning:
      'With `fair`, groups are served in round robin; with `oldest`, the group with the oldest message is next. Default: `oldest`.',
    more: 'use/groups.md#round-robin-between-groups',
    value: requiresGroups(oneOf(TURNS, 'invalid_group_turns')),
    queues: 'group',
    streams: 'of-others',
    since: VERSIONS.groupTurns,
    policy: { precedence: 'policy', accepts: isTurns, since: VERSIONS.changedGroups },
  },
  {
    name: 'x-parts',
    label: 'number of partitions',
    meaning:
      'The number of partitions, 1 to 64. Each is in another shard, so the throughput can exceed that of one node. Only messages of one group keep their order.',
    more: 'use/queues.md#partitions',
    value: integerWithin(1, PARTITIONS_MAX),
    queues: 'message',
    streams: 'of-others',
    since: VERSIONS.parts,
    // The number may have changed since the declaration.
    comparedOn: [],
    policy: { precedence: 'policy' },
  },
  {
    name: 'x-rate-limit',
    label: 'rate limit',
    meaning: 'The maximum number of messages delivered per second, 0.01 to 1,000,000.',
    more: 'use/queues.md#rate-limits',
    value: RATE,
    queues: 'pace',
    streams: 'of-others',
    since: VERSIONS.groups,
    policy: { precedence: 'smaller', ofOperators: true },
  },
  {
    name: 'x-rate-burst',
    label: 'rate burst',
    meaning: 'The maximum number of messages delivered at once after a pause, with `x-rate-limit`. Default: 1.',
    more: 'use/queues.md#rate-limits',
    value: integer(1, BURST_MAX),
    queues: 'pace',
    streams: 'of-others',
    since: VERSIONS.groups,
    policy: { precedence: 'smaller', ofOperators: true },
  },
  {
    name: 'x-group-rate-limit',
    label: 'group rate limit',
    meaning: 'The maximum number of messages delivered per second for each group, 0.01 to 1,000,000.',
    more: 'use/queues.md#rate-limits',
    value: requiresGroups(RATE),
    queues: 'group',
    streams: 'of-others',
    since: VERSIONS.groups,
    policy: { precedence: 'smaller', ofOperators: true, accepts: isRate },
  },
  {
    name: 'x-shared-limit',
    label: 'shared limit',
    meaning: 'The name of a limit that the queue shares with others, set by `warren shared-limits set`.',
    more: 'use/queues.md#shared-limits',
    value: text(name => (name !== '' && isName(name) ? undefined : 'invalid_shared_limit')),
    queues: 'shared',
    streams: 'of-others',
    since: VERSIONS.sharedLimits,
    policy: { precedence: 'policy', ofOperators: true },
  },
  {
    name: 'x-circuit-breaker',
    label: 'circuit breaker',
    meaning:
      'After failures of this many messages in a row, 2 to 1,000, the circuit opens, and the queue delivers one message at a time as a probe. If only one consumer fails, only its circuit opens.',
    more: 'use/circuit-breaker.md',
    value: BREAKER,
    queues: 'pace',
    streams: 'of-others',
    since: VERSIONS.circuitBreaker,
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-release-start',
    label: 'canary percentage',
    meaning:
      'The percentage of the messages, 1 to 99, that a new release of the workers (the canary) gets at first. It grows while the release fails no more messages than the others.',
    more: 'use/deploying-workers.md#canary-deployments',
    value: integerWithin(1, 99),
    queues: 'pace',
    streams: 'of-others',
    since: VERSIONS.releaseStart,
    policy: { precedence: 'policy' },
  },
  {
    name: 'x-history-max-age',
    label: 'history max age',
    meaning: 'Messages that entered the queue can be read and replayed for this time: `7D`, `12h`.',
    more: 'use/history.md',
    value: interval('invalid_max_age'),
    queues: 'queue',
    streams: 'of-others',
    since: VERSIONS.history,
    policy: { precedence: 'smaller', ofOperators: true },
  },
  {
    name: 'x-history-max-length-bytes',
    label: 'history length in bytes',
    meaning: 'The maximum size of the history. The oldest messages are deleted first.',
    more: 'use/history.md',
    unit: 'bytes',
    value: integer(1),
    queues: 'queue',
    streams: 'of-others',
    since: VERSIONS.history,
    policy: { precedence: 'smaller', ofOperators: true },
    option: 'historyMaxBytes',
  },
  {
    name: 'x-history-max-length',
    label: 'history length',
    meaning: 'The maximum number of messages in the history, with one of the other two limits. Default: 20,000,000.',
    more: 'use/history.md',
    value: integer(1),
    queues: 'queue',
    streams: 'of-others',
    since: VERSIONS.history,
    policy: { precedence: 'smaller', ofOperators: true },
    option: 'historyMaxMessages',
  },
  {
    name: 'x-track',
    label: 'tracking time',
    meaning: 'The time for which the queue remembers how each message with an id ended: `7D`, `12h`, up to a year.',
    more: 'use/job-state.md',
    value: interval('invalid_track'),
    queues: 'queue',
    streams: 'of-others',
    since: VERSIONS.tracking,
    policy: { precedence: 'argument' },
  },
  {
    name: 'x-track-max',
    label: 'number of tracked ends',
    meaning:
      'The maximum number of ended messages that the queue remembers with `x-track`, up to 10,000,000. Default: 1,000,000. The oldest end is deleted first.',
    more: 'use/job-state.md',
    value: integer(1, ID_WINDOW_IDS_MAX),
    queues: 'queue',
    streams: 'of-others',
    since: VERSIONS.tracking,
    policy: { precedence: 'argument' },
  },
];

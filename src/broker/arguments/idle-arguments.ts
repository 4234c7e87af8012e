import type { FieldTable } from '../../message/field-table.ts';
import { keepsLast } from '../../queue/commands/queue-config.ts';
import { hasEffect } from './argument.ts';
import { argumentSettings } from './asked-settings.ts';
import { QUEUE_ARGUMENTS } from './queue-arguments.ts';
import { isStream } from './queue-type.ts';

type Asked = ReturnType<typeof argumentSettings>;
/** Returns why an argument has no effect on a queue with these settings. */
type Rule = (asked: Asked) => string | undefined;

const needs =
  (partner: string, isThere: (asked: Asked) => unknown): Rule =>
  asked =>
    isThere(asked) === undefined ? `it needs ${partner}` : undefined;

const ofDeadLetters = needs('x-dead-letter-exchange', ({ deadLetter }) => deadLetter);
const ofIds = needs('x-message-deduplication', ({ deduplication }) => deduplication);
const ofGroups = needs('x-group-header', ({ groupHeader }) => groupHeader);
const ofFirstDelay = needs('x-delayed-retry-min', ({ retries }) => retries?.minMs);

const ofDelays: Rule = asked =>
  asked.retries?.type === 'disabled' ? 'x-delayed-retry-type is disabled' : ofFirstDelay(asked);

const ofSeveralConsumers: Rule = ({ singleActive }) =>
  singleActive ? 'the queue has a single active consumer' : undefined;

const ofKeptMessage: Rule = asked => {
  if (asked.deduplication?.isLastKept !== true || keepsLast(asked)) return ofIds(asked);
  const other = asked.groupHeader === undefined ? 'x-cache-ttl' : 'x-group-header';
  return `a queue with ${other} cannot keep the last message with each id`;
};

const ofLastMessage: Rule = asked =>
  ofKeptMessage(asked) ?? (keepsLast(asked) ? undefined : 'it needs x-deduplication-keep: last');

const ofWindow = needs('x-cache-ttl', ({ deduplication }) => deduplication?.window);

/** The arguments whose effect depends on others. */
const RULES: ReadonlyMap<string, Rule> = new Map(
  Object.entries({
    'x-dead-letter-routing-key': ofDeadLetters,
    'x-dead-letter-strategy': needs(
      'x-dead-letter-exchange or x-delivery-limit',
      asked => asked.deadLetter ?? asked.deliveryLimit,
    ),
    'x-overflow': needs('x-max-length or x-max-length-bytes', ({ length }) => length),
    'x-delayed-retry-min': ofDelays,
    'x-delayed-retry-max': ofDelays,
    'x-delayed-retry-multiplier': ofDelays,
    'x-delayed-retry-jitter': ofDelays,
    'x-deduplication-header': ofIds,
    'x-deduplication-keep': ofKeptMessage,
    'x-deduplication-delay-max': ofLastMessage,
    'x-cache-ttl': ofIds,
    'x-cache-size': (asked: Asked) => ofIds(asked) ?? ofWindow(asked),
    'x-group-concurrency': ofGroups,
    'x-group-turns': ofGroups,
    'x-on-failure': ofGroups,
    'x-group-rate-limit': ofGroups,
    'x-rate-burst': needs('x-rate-limit', ({ rate }) => rate),
    'x-circuit-breaker': ofSeveralConsumers,
    'x-release-start': ofSeveralConsumers,
    'x-history-max-length': needs('x-history-max-age or x-history-max-length-bytes', ({ history }) => history),
    'x-track': ({ track }: Asked) => (track === undefined ? 'the time must be longer than 0' : undefined),
    'x-track-max': needs('x-track', ({ track }) => track),
  }),
);

const ARGUMENTS = new Map(QUEUE_ARGUMENTS.map(argument => [argument.name as string, argument]));

/** Returns why one of a queue's arguments has no effect. Undefined: it has one. `all` includes those of policies. */
export function whyIneffective(all: FieldTable, name: string): string | undefined {
  const argument = ARGUMENTS.get(name);
  if (argument === undefined) return 'queues have no such argument';
  const outcome = isStream(all) ? argument.streams : argument.queues;
  if (outcome === 'ignored') return argument.meaning.replace(/^./, first => first.toLowerCase()).replace(/\.$/, '');
  if (!hasEffect(outcome)) return `this type of queue has no ${argument.label}`;
  return RULES.get(name)?.(argumentSettings(all));
}

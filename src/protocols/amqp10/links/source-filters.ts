import { failed, type Result, succeeded } from '../../../lib/result.ts';
import type { FieldValue } from '../../../message/field-table.ts';
import { type Fault, fault } from '../codec/errors.ts';
import { type Entry, textOf, type Value } from '../codec/value.ts';
import { toField } from '../messages/field-values.ts';
import { conditionsOf, filterValueIn, type Matches, MessageFilter } from '../messages/message-filter.ts';
import { sqlCondition } from '../messages/sql-filter.ts';

/** The effect of the filters of a source. */
export interface SourceFilters {
  /** The position at which a reader of a stream begins. */
  readonly offset: FieldValue | undefined;
  readonly filter: MessageFilter | undefined;
  /** Filters that have an effect on a stream. */
  readonly effective: readonly Entry[];
}

const NO_FILTERS: SourceFilters = { offset: undefined, filter: undefined, effective: [] };

const OFFSET = 'rabbitmq:stream-offset-spec';
const FILTER_VALUES = 'rabbitmq:stream-filter';
const MATCH_UNFILTERED = 'rabbitmq:stream-match-unfiltered';
const SQL = 'amqp:sql-filter';
const JMS_SELECTOR = 'apache.org:selector-filter:string';

/** Codes that clients send instead of the names. */
const NAMES = new Map([
  [0x120n, SQL],
  [0x173n, 'amqp:properties-filter'],
  [0x174n, 'amqp:application-properties-filter'],
  [0x468c_0000_0003n, 'apache.org:no-local-filter:list'],
  [0x468c_0000_0004n, JMS_SELECTOR],
  [0x468c_0000_0005n, 'apache.org:xquery-filter:string'],
]);
/** Filters that select messages. Without them a consumer would receive messages that it does not want. */
const SELECTING = /sql-filter|selector-filter|xquery-filter|no-local-filter|properties-filter|^rabbitmq:stream-filter$/;

/** Returns the name of a filter. Its descriptor is the name or a code. */
function nameOf([key, value]: Entry): string {
  const descriptor = value.type === 'described' ? value.descriptor : undefined;
  const known = descriptor?.type === 'ulong' ? NAMES.get(descriptor.value) : textOf(descriptor);
  return known ?? textOf(key) ?? '';
}

const contentOf = (value: Value): Value => (value.type === 'described' ? value.value : value);

const refusal = (name: string, why: string): Fault => fault('amqp:not-implemented', `the filter '${name}' ${why}`);

/** Reads the filters of a source. Those that select messages are refused if they cannot be applied; unknown ones have no effect. */
export function readFilters(
  filters: readonly Entry[],
  isStream: boolean,
  nowMs: () => number,
): Result<SourceFilters, Fault> {
  if (!isStream) {
    const selecting = filters.map(nameOf).find(name => SELECTING.test(name));
    return selecting === undefined ? succeeded(NO_FILTERS) : failed(refusal(selecting, 'is not supported for queues'));
  }
  const effective: Entry[] = [];
  const conditions: Matches[] = [];
  const named = new Map<string, Value>();
  for (const filter of filters) {
    const name = nameOf(filter);
    const content = contentOf(filter[1]);
    if (name === SQL || name === 'sql-filter') {
      const condition = sqlCondition(textOf(content) ?? '', nowMs);
      if (!condition.ok) return condition;
      conditions.push(condition.value);
    } else if ([OFFSET, FILTER_VALUES, MATCH_UNFILTERED].includes(name)) named.set(name, content);
    else {
      const found = conditionsOf(filter[1]);
      if (found !== undefined) conditions.push(...found);
      else if (SELECTING.test(name)) return failed(refusal(name, 'is not supported, or malformed'));
      else continue;
    }
    effective.push(filter);
  }
  const [offset, values, matchUnfiltered] = [OFFSET, FILTER_VALUES, MATCH_UNFILTERED].map(name => named.get(name));
  if (values !== undefined) {
    conditions.push(filterValueIn(values, matchUnfiltered?.type === 'boolean' && matchUnfiltered.value));
  }
  return succeeded({
    offset: offset && toField(offset),
    filter: conditions.length === 0 ? undefined : new MessageFilter(conditions),
    effective,
  });
}

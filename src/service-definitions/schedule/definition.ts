import { isJsonObject, type JsonObject, type JsonValue, parseJson } from '../../broker/policies/json-value.ts';
import type { Parameter } from '../../broker/policies/parameter-records.ts';
import { InvalidArgument, tableFromJson } from '../../broker/records/json-arguments.ts';
import { utf8Encode } from '../../lib/bytes.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { DURATION_EXAMPLES } from '../../lib/typed-values.ts';
import type { BasicProperties } from '../../message/properties.ts';
import { Consent } from '../consent/consent.ts';
import { publishedProperties } from '../shovel/published-properties.ts';
import { CronTimes, type DueTimes, IntervalTimes, intervalMs } from './due-times.ts';

/** The component of parameters that define schedules. */
export const SCHEDULE = 'schedule';
export const scheduleConsent = new Consent('schedule-consent');
/** The component of hidden parameters with the progress of schedules. */
export const SCHEDULE_PROGRESS = 'schedule-progress';

/** The missed runs that are published after the cluster was down. */
const MISSED = ['none', 'last', 'all'] as const;
export type Missed = (typeof MISSED)[number];

/** The message of a schedule, and its times. */
export interface ScheduleDefinition {
  /** The cron expression or interval as the user wrote it. */
  readonly times: string;
  readonly zone: string;
  readonly exchange: string;
  readonly key: string;
  readonly properties: BasicProperties;
  /** The header that gets the id of each run. */
  readonly idHeader: string | undefined;
  readonly body: Uint8Array;
  readonly missed: Missed;
  /** `beginMs` is the time of the consent. */
  readonly dueTimes: (beginMs: number) => DueTimes;
}

const TEXTS = ['cron', 'every', 'zone', 'exchange', 'key', 'body', 'missed', 'id-header'];
const FIELDS = [...TEXTS, 'properties'];
const PERSISTENT = 2;
const HEADER_NAME_BYTES_MAX = 255;

export const scheduleOf = ({ value }: Pick<Parameter, 'value'>): Result<ScheduleDefinition, readonly string[]> =>
  parseSchedule(parseJson(value) ?? null);

/** Reads the value of a parameter of component `schedule`. */
export function parseSchedule(value: JsonValue): Result<ScheduleDefinition, readonly string[]> {
  if (!isJsonObject(value)) return failed(['a schedule is an object, with "cron" or "every"']);
  const problems = [
    ...Object.keys(value).flatMap(name => (FIELDS.includes(name) ? [] : `"${name}" is no field of a schedule`)),
    ...TEXTS.flatMap(name =>
      ['string', 'undefined'].includes(typeof value[name]) ? [] : `"${name}" must be a string`,
    ),
  ];
  if (problems.length > 0) return failed(problems);
  const { cron, every, zone = 'UTC', exchange = '', key = '', body = '', missed = 'last' } = value as Texts;
  const times = timesOf(cron, every, zone);
  if (!times.ok) problems.push(times.error);
  if (exchange === '' && key === '') problems.push('a schedule needs "key", the name of a queue, or "exchange"');
  if (!MISSED.includes(missed as Missed)) problems.push(`"missed" is '${missed}'; use one of ${MISSED.join(', ')}`);
  const idHeader = (value as Texts)['id-header'];
  if (idHeader === '' || utf8Encode(idHeader ?? '').length > HEADER_NAME_BYTES_MAX) {
    problems.push(`"id-header" must be the name of a header, of 1 to ${HEADER_NAME_BYTES_MAX} bytes`);
  }
  const properties = propertiesOf(value.properties ?? {}, problems);
  if (!times.ok || problems.length > 0) return failed(problems);
  const definition: ScheduleDefinition = {
    times: cron ?? every!,
    zone,
    exchange,
    key,
    properties: { deliveryMode: PERSISTENT, ...properties },
    idHeader,
    body: utf8Encode(body).slice(),
    missed: missed as Missed,
    dueTimes: times.value,
  };
  return succeeded(definition);
}

type Texts = Readonly<Partial<Record<string, string>>>;

function timesOf(
  cron: string | undefined,
  every: string | undefined,
  zone: string,
): Result<ScheduleDefinition['dueTimes'], string> {
  if ((cron === undefined) === (every === undefined)) return failed('a schedule has either "cron" or "every"');
  if (every !== undefined) {
    const ms = intervalMs(every);
    return ms === undefined
      ? failed(`"every" is '${every}'; it must be a time such as ${DURATION_EXAMPLES}`)
      : succeeded(begin => new IntervalTimes(begin, ms));
  }
  const times = CronTimes.parse(cron!, zone);
  return !times.ok
    ? failed(`'${cron}': ${eventBridgeAdvice(cron!) ?? formFault(cron!) ?? times.error}`)
    : succeeded(() => times.value);
}

/**
 * Recognises the form of Amazon EventBridge: minute, hour, day, month, weekday and year, with `?` as the day or the weekday. In an expression
 * with seconds, these fields are the hour and the month.
 */
export function eventBridgeAdvice(text: string): string | undefined {
  const fields = text
    .trim()
    .replace(/^cron\((.*)\)$/, '$1')
    .split(/\s+/);
  const [, , day, , weekday = ''] = fields;
  if (fields.length !== 6 || (day !== '?' && weekday !== '?')) return undefined;
  const own = fields.slice(0, 5).join(' ').replaceAll('?', '*');
  const numbering = /\d/.test(weekday) ? ', with Sunday as weekday 0 instead of 1' : '';
  return `it has the form of Amazon EventBridge, whose last field is the year; write '${own}'${numbering}`;
}

/** Explains a text that is not a cron expression at all. */
function formFault(text: string): string | undefined {
  const [, hour, minute] = /^(\d?\d):(\d\d)$/.exec(text) ?? [];
  if (hour !== undefined) return `a cron expression for this time of day is '${Number(minute)} ${Number(hour)} * * *'`;
  if (/^\d+$/.test(text)) return `the unit is missing; write ${text}s, ${text}m, ${text}h or ${text}d`;
  if (/\s|^@/.test(text.trim())) return undefined;
  return `it is neither a time such as ${DURATION_EXAMPLES} nor a cron expression such as '0 3 * * *' (minute, hour, day, month, weekday)`;
}

function propertiesOf(value: JsonValue, problems: string[]): BasicProperties {
  const { headers, ...others }: JsonObject = isJsonObject(value) ? value : {};
  const read = publishedProperties('properties', isJsonObject(value) ? others : value);
  problems.push(...read.problems);
  const { userId, expiration = '0' } = read.properties;
  if (userId !== undefined) problems.push('"user_id" cannot be set: no user publishes the message');
  if (!/^\d{1,15}$/.test(expiration)) problems.push(`expiration '${expiration}' is no number of milliseconds`);
  if (headers === undefined) return read.properties;
  try {
    return { ...read.properties, headers: tableFromJson(headers) };
  } catch (error) {
    if (!(error instanceof InvalidArgument)) throw error;
    problems.push(`headers: ${error.message}`);
    return read.properties;
  }
}

import type { QueueArgument } from '../../../../src/http-api/settings.ts';
import { bytes, duration, valueText } from '../../lib/format.ts';

/** The part of an argument's description that decides on its unit. */
export type Measured = Pick<QueueArgument, 'name' | 'policy_key' | 'label' | 'unit'>;

const MINUTE_MS = 60_000;

/** A duration as in the form. */
export const timeText = (ms: number): string => (ms < MINUTE_MS ? `${ms / 1_000} s` : duration(ms));

/** The units of numbers that are neither durations nor sizes, by argument. */
const UNITS: Readonly<Record<string, readonly [one: string, many: string]>> = {
  'x-max-length': ['message', 'messages'],
  'x-history-max-length': ['message', 'messages'],
  'x-group-concurrency': ['message', 'messages'],
  'x-rate-burst': ['message', 'messages'],
  'x-track-max': ['job', 'jobs'],
  'x-cache-size': ['id', 'ids'],
  'x-parts': ['partition', 'partitions'],
  'x-delivery-limit': ['retry', 'retries'],
  'x-circuit-breaker': ['failure', 'failures'],
  'x-rate-limit': ['message/s', 'messages/s'],
  'x-group-rate-limit': ['message/s', 'messages/s'],
  'x-delayed-retry-jitter': ['%', '%'],
  'x-release-start': ['%', '%'],
};

const exact = new Intl.NumberFormat('en', { maximumFractionDigits: 20 });

/** The unit in which a form asks for the argument, unless its label makes it plain. */
export function fieldUnit({ name, label, unit }: Measured): string | undefined {
  if (unit === 'ms') return 'seconds';
  if (unit === 'bytes') return label.includes('bytes') ? undefined : 'bytes';
  const many = UNITS[name]?.[1];
  return many === '%' || many === 'messages/s' ? many : undefined;
}

/** The value of a setting with its unit: `1 min`, `500 messages`. */
export function settingText(argument: Measured | undefined, value: unknown): string {
  if (value === null) return 'not set';
  if (typeof value !== 'number') return value === '' ? '(empty)' : valueText(value);
  if (argument?.unit === 'ms') return timeText(value);
  if (argument?.unit === 'bytes') return bytes(value);
  // A negative limit is no limit.
  const unit = value < 0 ? undefined : UNITS[argument?.name ?? '']?.[value === 1 ? 0 : 1];
  return unit === undefined ? exact.format(value) : `${exact.format(value)} ${unit}`;
}

/** The value as it was given, and in a larger unit: `60,000 ms (1 min)`. `name` is that of an argument or of a policy's key. */
export function givenText(known: readonly Measured[], name: string, value: unknown): string {
  const argument = known.find(one => one.name === name || one.policy_key === name);
  if (typeof value !== 'number' || !argument?.unit) return settingText(argument, value);
  const given = `${exact.format(value)} ${argument.unit}`;
  return value < 1_000 ? given : `${given} (${settingText(argument, value)})`;
}

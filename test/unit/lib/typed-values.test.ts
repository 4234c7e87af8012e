import { describe, expect, it } from 'vitest';
import { DefinitionFields } from '../../../src/admin/definitions/parser.ts';
import { argumentSettings } from '../../../src/broker/arguments/asked-settings.ts';
import { storedArguments } from '../../../src/broker/arguments/stored-arguments.ts';
import { streamOffset } from '../../../src/broker/arguments/stream-offset.ts';
import { parsePolicy, policyValue } from '../../../src/broker/policies/policy.ts';
import { argumentField, POLICY_KEYS } from '../../../src/broker/policies/policy-keys.ts';
import { durationMs } from '../../../src/cli/lib/duration.ts';
import { shownBytes } from '../../../src/cli/lib/shown-messages.ts';
import { tagsIn } from '../../../src/cli/lib/tags.ts';
import { timeMs } from '../../../src/cli/lib/time-flag.ts';
import { splitNames } from '../../../src/lib/typed-values.ts';
import type { FieldTable, FieldValue } from '../../../src/message/field-table.ts';
import { type Config, parseConfig } from '../../../src/node/config/config.ts';
import { time } from '../../../src/protocols/http/requests/search-fields.ts';
import { intervalMs } from '../../../src/service-definitions/schedule/due-times.ts';

const NOW_MS = Date.parse('2026-12-22T12:00:00Z');
const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];

/** As clients and imports send it, and as queues use it. */
const asked = (type: string, name: string, value: string) => {
  const table: FieldTable = new Map(
    Object.entries({ 'x-queue-type': type, [name]: value }).map(([key, text]): [string, FieldValue] => [
      key,
      { type: 'string', value: text },
    ]),
  );
  return argumentSettings(storedArguments(table));
};

/** Returns the value of a queue's argument from a policy with this setting. */
const byPolicy = (key: string, value: string): FieldValue | undefined => {
  const policy = parsePolicy({
    vhost: '/',
    component: 'policy',
    name: 'p',
    value: policyValue({ pattern: '', definition: { [key]: value } }),
  });
  return argumentField(POLICY_KEYS.get(key)!.argument!, policy!.definition[key]!);
};

const configured = (document: object, environment: Record<string, string> = {}): Config => {
  const parsed = parseConfig(document, environment);
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.value;
};

type Reader = (text: string) => unknown;

const DURATIONS: Readonly<Record<string, Reader>> = {
  'a command': text => durationMs('older-than', text),
  'the age of a time': text => NOW_MS - timeMs('since', text, 'says', NOW_MS),
  'a schedule': intervalMs,
  'audit.keep': text => configured({ audit: { keep: text } }).audit.keepMs,
  'a setting in milliseconds': text => configured({ consumerTimeoutMs: text }).consumerTimeoutMs,
  'a variable': text => configured({}, { WARREN_CONSUMER_TIMEOUT_MS: text }).consumerTimeoutMs,
  'x-max-age': text => asked('stream', 'x-max-age', text).stream?.maxAgeMs,
  'x-history-max-age': text => asked('quorum', 'x-history-max-age', text).history?.maxAgeMs,
  'x-message-ttl': text => asked('quorum', 'x-message-ttl', text).messageTtlMs,
  'x-stream-offset': text => {
    const offset = streamOffset(new Map([['x-stream-offset', { type: 'string', value: text }]]));
    return offset?.from === 'age' ? offset.ageMs : undefined;
  },
  'a policy': text => {
    const field = byPolicy('message-ttl', text);
    return field && 'value' in field ? Number(field.value) : undefined;
  },
};

const SIZES: Readonly<Record<string, Reader>> = {
  'a command': text => shownBytes(new Map([['bytes', text]])),
  'a setting': text => configured({ messageBytesMax: text }).messageBytesMax,
  'a variable': text => configured({}, { WARREN_MESSAGE_BYTES_MAX: text }).messageBytesMax,
  'x-max-length-bytes': text => asked('quorum', 'x-max-length-bytes', text).length?.maxBytes,
  'a policy': text => {
    const field = byPolicy('max-length-bytes', text);
    return field && 'value' in field ? Number(field.value) : undefined;
  },
};

const TIMES: Readonly<Record<string, Reader>> = {
  'a command': text => timeMs('since', text, 'says', NOW_MS),
  'the HTTP API': text => time(text, 'since'),
};

const LISTS: Readonly<Record<string, Reader>> = {
  'a command': text => tagsIn([text]),
  'virtual hosts': splitNames,
  'a setting': text => configured({ loopbackUsers: text }).loopbackUsers,
  'a variable': text => configured({}, { WARREN_LOOPBACK_USERS: text }).loopbackUsers,
  definitions: text => new DefinitionFields({ tags: text }).tags('tags'),
};

describe.each<[string, Readonly<Record<string, Reader>>, readonly [text: string, value: unknown][]]>([
  [
    'durations',
    DURATIONS,
    [
      ['30s', 30_000],
      ['10m', 10 * MINUTE],
      ['10 minutes', 10 * MINUTE],
      ['2h', 2 * HOUR],
      ['1h30m', 90 * MINUTE],
      ['1.5h', 90 * MINUTE],
      ['7d', 7 * DAY],
      ['7D', 7 * DAY],
      ['2w', 14 * DAY],
      ['6M', 180 * DAY],
      ['1Y', 365 * DAY],
    ],
  ],
  [
    'sizes',
    SIZES,
    [
      ['4k', 4_096],
      ['4kB', 4_000],
      ['4 KiB', 4_096],
      ['0.25MiB', 262_144],
      ['2048b', 2_048],
    ],
  ],
  [
    'times',
    TIMES,
    [
      ['2026-12-01T08:00:00Z', Date.parse('2026-12-01T08:00:00Z')],
      ['2026-12-01 08:00+01:00', Date.parse('2026-12-01T07:00:00Z')],
      ['2026-12-01 08:00 +0100', Date.parse('2026-12-01T07:00:00Z')],
      ['2026-12-01 08:00 UTC', Date.parse('2026-12-01T08:00:00Z')],
    ],
  ],
  [
    'lists',
    LISTS,
    [
      ['ada', ['ada']],
      ['ada,bob', ['ada', 'bob']],
      [' ada , Größe,', ['ada', 'Größe']],
      ['', []],
    ],
  ],
])('%s mean the same', (_, readers, rows) => {
  it.each(rows)('%s', (text, value) => {
    const read = Object.entries(readers).map(([place, reader]) => [place, reader(text)]);
    expect(read).toEqual(Object.keys(readers).map(place => [place, value]));
  });
});

it('has no duration without a unit where that deletes, nor months that may be minutes', () => {
  expect(() => durationMs('older-than', '7', 'deletes')).toThrow(/several times; write 7s, 7m, 7h or 7d$/);
  expect(() => timeMs('since', '6M', 'deletes')).toThrow(/write 6m for minutes or 6month for months$/);
  expect(durationMs('older-than', '7D', 'deletes')).toBe(7 * DAY);
  expect(durationMs('older-than', '7')).toBe(7_000);
  expect(() => durationMs('older-than', '7 bananas')).toThrow(/it must be a time such as 30s, 10m, 2h or 7d$/);
  expect(() => timeMs('since', '90')).toThrow(/it must be a time such as/);
});

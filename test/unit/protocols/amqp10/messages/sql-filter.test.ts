import { expect, it } from 'vitest';
import { utf8Encode } from '../../../../../src/lib/bytes.ts';
import {
  binary,
  boolean,
  NULL,
  string,
  symbol,
  uint,
  ulong,
  type Value,
} from '../../../../../src/protocols/amqp10/codec/value.ts';
import type { Metadata } from '../../../../../src/protocols/amqp10/messages/delivered-message.ts';
import { sqlCondition } from '../../../../../src/protocols/amqp10/messages/sql-filter.ts';
import { valueOrError } from '../../../../harness/results.ts';

const ORDER: Metadata = {
  priority: 7,
  filterValue: undefined,
  properties: [string('id-1'), binary(utf8Encode('Bob')), NULL, string('order.created'), NULL, ulong(789)],
  applicationProperties: new Map<string, Value>([
    ['country', symbol('UK')],
    ['weight', uint(5)],
    ['price', { type: 'double', value: 10.5 }],
    ['temperature', { type: 'int', value: -5 }],
    ['large', ulong(2n ** 64n - 1n)],
    ['active', boolean(true)],
    ['premium', boolean(false)],
    ['missing', NULL],
    ['order-status', string("it's new")],
    ['code', string('a_b%c')],
  ]),
};

const matches = (expression: string): boolean => {
  const condition = sqlCondition(expression, () => 1_000);
  if (!condition.ok) throw new Error(condition.error.description);
  return condition.value(ORDER);
};

it.each([
  "country = 'UK' AND weight = 5",
  "country in ('US', 'UK') and not premium",
  "country NOT IN ('US') OR absent",
  "NOT country = 'US' AND weight > 3",
  "country = 'US' AND weight > 9 OR active",
  'weight + 2 * 3 = 11 AND (weight + 2) * 3 = 21',
  'weight / 2 = 2.5 AND 7 % temperature = 2 AND 6 - -weight = 11',
  '1.5E2 + .5 = 150.5',
  'large > 18446744073709551614 AND large = 18446744073709551615',
  'missing IS NULL AND absent IS NULL AND weight IS NOT NULL',
  'NOT (absent AND premium)',
  `[order-status] = 'it''s new' AND a.[order-status] LIKE "it's _ew"`,
  "application_properties.country LIKE 'U%' AND country NOT LIKE '_U%'",
  "code LIKE 'a!_b!%%' ESCAPE '!'",
  "p.subject LIKE 'order.%' AND properties.correlation_id = 789 AND p.to IS NULL",
  "p.user_id = 0x426F62 AND p.user_id = 'Bob' AND header.priority > 4",
  'UTC() - 999 = 1',
])('accepts a message by %s', expression => {
  expect(matches(expression)).toBe(true);
});

it.each([
  "country = 'US'",
  "weight = '5'",
  "weight <> '5'",
  'premium >= FALSE',
  'weight',
  'absent = absent',
  'NOT absent',
  'absent + 1 > 0',
  'weight / 0 > 0',
  "absent NOT LIKE '%'",
  "absent NOT IN ('UK')",
  "code LIKE 'a!%%' ESCAPE '!'",
  "country LIKE 'UK_'",
])('does not accept a message by %s', expression => {
  expect(matches(expression)).toBe(false);
});

it.each([
  ['', 'it ends too early'],
  ['AND NOT', "unexpected 'AND'"],
  ['a = 1 b', "unexpected 'b'"],
  ["a = 'open", 'unexpected text at character 5'],
  ['a NOT 5', "unexpected '5'"],
  ['header.durable', "there is no field 'header.durable'"],
  ['m.key IS NULL', "there is no field 'm.key'"],
  ["a LIKE 'b!' ESCAPE '!'", 'a pattern ends with its escape character'],
  [`a LIKE '${'%a'.repeat(200)}'`, 'a pattern has more than 256 characters'],
  ['('.repeat(300), 'it has more than 200 parts'],
  [' '.repeat(5_000), 'it has more than 4096 characters'],
])('refuses %s', (expression, text) => {
  expect(valueOrError(sqlCondition(expression, () => 0))).toMatchObject({
    condition: 'amqp:invalid-field',
    description: `the SQL filter is invalid: ${text}`,
  });
});

import { describe, expect, it } from 'vitest';
import {
  anything,
  bytesOfBase64,
  type Field,
  fields,
  flag,
  integer,
  object,
  oneOf,
  optional,
  string,
  strings,
  table,
  withDefault,
} from '../../../../../src/protocols/http/requests/fields.ts';

const read = (field: Field<unknown>, value: unknown): unknown => fields({ it: field }).read({ it: value }).it;

describe('a value of a body', () => {
  it.each<readonly [string, Field<unknown>, unknown, unknown]>([
    ['text', string, '5', '5'],
    ['flag', flag, false, false],
    ['flag as rabbitmqadmin sends it', flag, 'true', true],
    ['number', integer(0), 5, 5],
    ['number as rabbitmqadmin sends it', integer(), '-1', -1],
    ['choice', oneOf('a', 'b'), 'b', 'b'],
    ['list', strings, ['a'], ['a']],
    ['object as PHP sends it', object, [], {}],
    ['table that is not there', table, null, new Map()],
    ['null where anything may be', anything, null, null],
    ['missing one', optional(string), undefined, undefined],
    ['null for a missing one', withDefault('usual', string), null, 'usual'],
    ['empty one', withDefault('usual', string), '', ''],
  ])('may be a %s', (_name, field, value, expected) => {
    expect(read(field, value)).toEqual(expected);
  });

  it.each<readonly [string, Field<unknown>, unknown, string]>([
    ['nothing', string, undefined, 'it is missing'],
    ['null for a text', string, null, 'it must be a string'],
    ['a number for a text', optional(string), 5, 'it must be a string'],
    ['a number for a flag', flag, 1, 'it must be true or false'],
    ['a flag for a number', integer(), true, 'it must be a whole number'],
    ['an empty text for a number', integer(), '', 'it must be a whole number'],
    ['a part of a number', integer(0), 1.5, 'it must be a whole number, at least 0'],
    ['too much', integer(0, 255), 256, 'it must be a whole number from 0 to 255'],
    ['another choice', oneOf('a', 'b'), 'c', 'it must be a or b'],
    ['a text for a list', strings, 'a', 'it must be a list of strings'],
    ['a list of numbers', strings, [1], 'it must be a list of strings'],
    ['a list for an object', object, [1], 'it must be an object'],
    ['a text for a table', table, 'x', 'arguments must be an object'],
  ])('is refused: %s', (_name, field, value, reason) => {
    expect(() => read(field, value)).toThrow(reason);
  });

  it('is not offered the values that mean "not set"', () => {
    expect(() => read(oneOf('a', 'b', 'undefined', ''), 'c')).toThrow(/must be a or b$/);
  });
});

it('is not found in what every object has', () => {
  expect(fields({ constructor: optional(string) }).read({})).toEqual({ constructor: undefined });
});

describe('base64', () => {
  it.each([
    ['', ''],
    ['aGVsbG8=', 'hello'],
    ['aGVs\r\nbG8=\n', 'hello'],
    ['aGk/', 'hi?'],
  ])('%j is %j', (given, expected) => {
    expect(bytesOfBase64(given).toString()).toBe(expected);
  });

  it.each(['flibble!!', 'aGVsbG8', 'aGVsbG8==', 'a===', '=aGV', 'aGk_', 'aG=k'])('is not %j', given => {
    expect(() => bytesOfBase64(given)).toThrow('not valid base64');
  });
});

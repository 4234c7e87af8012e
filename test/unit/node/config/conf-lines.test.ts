import { describe, expect, it } from 'vitest';
import { isConf, parseConf } from '../../../../src/node/config/conf-lines.ts';

const one = (line: string) => parseConf(line, 'x.conf').map(found => ('value' in found ? found.value : found.include));
const fault = (text: string): string => {
  try {
    parseConf(text, 'x.conf');
  } catch (error) {
    return (error as Error).message;
  }
  return 'none';
};

/** RabbitMQ's parser gave each of these values. */
describe('a value of rabbitmq.conf', () => {
  it.each([
    ['a = s3cret', 's3cret'],
    ['  a\t=\tb c \t ', 'b c'],
    ['a = s3cret  # change me', 's3cret'],
    ['a = b#c', 'b'],
    ["a = 'b # c'  # d", 'b # c'],
    ["a = ''", ''],
    ['a = "b"', '"b"'],
    ["a = it's", "it's"],
    ['a = b=c', 'b=c'],
    ['a = grüße\r', 'grüße'],
  ])('in %j is %j', (line, value) => {
    expect(one(line)).toEqual([value]);
  });
});

it('a key has parts, in which a dot needs a backslash', () => {
  const line = String.raw`loopback_users.ada\.b = true`;
  expect(parseConf(`# a comment\n\n${line}`, 'x.conf')).toEqual([
    {
      key: String.raw`loopback_users.ada\.b`,
      words: ['loopback_users', 'ada.b'],
      value: 'true',
      place: 'line 3 of x.conf',
    },
  ]);
});

it('a line can include other files', () => {
  expect(one('include conf.d/*.conf # all')).toEqual(['conf.d/*.conf']);
});

it.each([
  ['a = 1\nb c', /^line 2 of x\.conf is not of the form KEY = VALUE$/],
  ['a =', /^line 1 of x\.conf, a, has no value$/],
  ['a = # b', /^line 1 of x\.conf, a, has no value$/],
  ["a = 'b' c", /one quote before the value and one behind it$/],
  ["a = 'b", /one quote before the value and one behind it$/],
  ['a.ü = b', /not of the form/],
  ['a..b = c', /not of the form/],
  ['\u00a0a = b', /not of the form/],
])('%j is refused with its line', (text, error) => {
  expect(fault(text)).toMatch(error);
});

it('is told from YAML, also if some of its lines are wrong', () => {
  expect(isConf('# x\nlisteners.tcp.default = 5672\nwrong line')).toBe(true);
  expect(isConf('include conf.d/*.conf')).toBe(true);
  expect(isConf('secret: a = b')).toBe(false);
  expect(isConf('text: |\n  a = b')).toBe(false);
  expect(isConf('{"nodeName": "a"}')).toBe(false);
  expect(isConf('# nothing')).toBe(false);
});

it('takes no-break spaces around a value for spaces, and keeps those in quotes', () => {
  const lines = ['a =\u00a0b', 'a =\u202fb\u00a0', 'a = b\u00a0# c', "a =\u00a0'\u00a0b'\u00a0", 'a = b\u00a0c'];
  expect(lines.flatMap(one)).toEqual(['b', 'b', 'b', '\u00a0b', 'b\u00a0c']);
});

import { parseDuration, parseSize, splitNames } from '../../lib/typed-values.ts';

export type OptionValue = string | number | boolean | Readonly<Record<string, string>>;

/** An option: its path, its meaning, and its valid values. */
export interface Option {
  /** The path in YAML. The environment variable is `WARREN_` and the path in capitals: `listen.amqpPort` is `WARREN_LISTEN_AMQP_PORT`. */
  readonly path: string;
  readonly help: string;
  readonly fallback: OptionValue;
  /** The valid values, after the words "it must be". */
  readonly wanted: string;
  /** Whether the value is never shown. */
  readonly isSecret?: true;
  /** Whether the value is a URL, which is shown without its login and its query. */
  readonly isUrl?: true;
  /** Whether nodes compare the value. A variable is then used byte for byte. */
  readonly isCompared?: true;
  /** The minimum and the maximum of a number. */
  readonly range?: readonly [min: number, max: number];
  /** Returns undefined for an invalid value. */
  readonly parse: (raw: unknown) => OptionValue | undefined;
}

const TEXT = 'a string';

export const text = (path: string, fallback: string, help: string, pattern?: RegExp, wanted = TEXT): Option => ({
  path,
  help,
  fallback,
  wanted,
  parse: raw => (typeof raw === 'string' && (pattern === undefined || pattern.test(raw)) ? raw : undefined),
});

export const secret = (path: string, help: string): Option => ({
  ...text(path, '', help, undefined, 'a string, in quotes if it has only digits'),
  isSecret: true,
});

export const url = (path: string, help: string): Option => ({ ...text(path, '', help), isUrl: true });

export const integer = (path: string, fallback: number, min: number, max: number, help: string): Option => ({
  path,
  help,
  fallback,
  wanted: `a whole number from ${min} to ${max}`,
  range: [min, max],
  parse: raw => {
    const value = typeof raw === 'string' && /^\d+$/.test(raw) ? Number(raw) : raw;
    return typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max ? value : undefined;
  },
});

type Quantity = (...given: Parameters<typeof integer>) => Option;

/** A whole number that may have a unit. */
const quantity =
  (read: (text: string) => number | undefined, example: string): Quantity =>
  (path, fallback, min, max, help) => {
    const { wanted, parse } = integer(path, fallback, min, max, help);
    const value = (raw: unknown): unknown => (typeof raw === 'string' ? (read(raw) ?? raw) : raw);
    return {
      path,
      help,
      fallback,
      wanted: `${wanted}, or ${example}`,
      range: [min, max],
      parse: raw => parse(value(raw)),
    };
  };

export const milliseconds = quantity(parseDuration, 'a time such as 10m');
export const bytes = quantity(parseSize, 'a size such as 512MiB');

/** An odd number from 1 to `max`. */
export const oddInteger = (path: string, fallback: number, max: number, help: string): Option => {
  const { parse } = integer(path, fallback, 1, max, help);
  const odd = (value: OptionValue | undefined) => (Number(value) % 2 === 1 ? value : undefined);
  const choices = Array.from({ length: (max + 1) / 2 }, (_, i) => 2 * i + 1).join(', ');
  return { path, help, fallback, wanted: `one of ${choices}`, parse: raw => odd(parse(raw)) };
};

/** The port of a listener that can be disabled. */
export const port = (path: string, fallback: number | typeof OFF, help: string): Option => {
  const { wanted, parse } = integer(path, 0, 0, 65_535, help);
  return { path, help, fallback, wanted: `${wanted}, or ${OFF}`, parse: raw => (raw === OFF ? OFF : parse(raw)) };
};
export const OFF = 'off';

export const choice = (path: string, fallback: string, choices: readonly string[], help: string): Option => ({
  path,
  help,
  fallback,
  wanted: `one of ${choices.join(', ')}`,
  parse: raw => choices.find(known => known === raw),
});

export const flag = (path: string, fallback: boolean, help: string): Option => ({
  path,
  help,
  fallback,
  wanted: 'true or false',
  parse: raw => [true, false].find(value => raw === value || raw === String(value)),
});

/**
 * A list of names in YAML, or a text with names separated by commas, which is also the stored form. Names in a text cannot contain spaces
 * or semicolons, because `guest ada` would be one name where two are meant.
 */
export const names = (path: string, fallback: string, help: string): Option => ({
  path,
  help,
  fallback,
  wanted: 'a list of names with commas between them, or a YAML list',
  parse: raw => {
    const list = typeof raw === 'string' ? splitNames(raw) : raw;
    const isName = (name: unknown): boolean =>
      typeof name === 'string' && !(typeof raw === 'string' ? /[\s;,]/ : /,/).test(name);
    return Array.isArray(list) && list.every(isName) ? list.filter(name => name !== '').join(',') : undefined;
  },
});

/** Texts by name: keys and values in YAML, where the items of a list are joined with spaces, or NAME=TEXT,NAME=TEXT in the environment. */
export const texts = (path: string, help: string): Option => ({
  path,
  help,
  fallback: {},
  wanted: 'a map of names to strings; in the environment NAME=TEXT,NAME=TEXT',
  parse: raw => {
    const pairs =
      typeof raw === 'string'
        ? raw
            .split(',')
            .filter(pair => pair.trim() !== '')
            .map(pairOf)
        : entriesOf(raw);
    const isRight = pairs.every(([name, value]) => name !== '' && typeof value === 'string' && value !== '');
    return isRight ? Object.fromEntries(pairs as [string, string][]) : undefined;
  },
});

function pairOf(pair: string): [string, unknown] {
  const at = pair.indexOf('=');
  return at < 0 ? [pair, undefined] : [pair.slice(0, at).trim(), pair.slice(at + 1).trim()];
}

function entriesOf(raw: unknown): [string, unknown][] {
  if (typeof raw !== 'object' || raw === null || Array.isArray(raw)) return [['', undefined]];
  const isList = (value: unknown): value is string[] =>
    Array.isArray(value) && value.every(item => typeof item === 'string');
  return Object.entries(raw).map(([name, value]) => [name, isList(value) ? value.join(' ') : value]);
}

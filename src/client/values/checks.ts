/**
 * Checks the values that an application passes, before anything is sent. All calls of a client share its streams, so a value that fails
 * later, in the codec or in the node, would fail other calls, too.
 *
 * Programs without types pass numbers as ids, and strings from the environment as numbers. Values with one clear meaning are converted.
 */
import { types } from 'node:util';
import { nearestName } from '../../lib/near-names.ts';
import { invalid } from './errors.ts';

/** Returns the value to use, or throws an error that has the name. */
export type Check<Value> = (name: string, value: unknown) => Value;
/** A check for each option. */
export type Checks<Options> = { readonly [Name in keyof Options]-?: Check<Exclude<Options[Name], undefined>> };
export type Warn = (text: string) => void;

/** The name of an object's built-in class. Unlike `instanceof`, it also works in the sandbox of Jest. */
export const classOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);

/** Describes a value for an error. Strings are not shown, because they may be secrets. */
export function described(value: unknown): string {
  if (value == null || ['number', 'bigint', 'boolean'].includes(typeof value)) return String(value);
  const kind = typeof value === 'object' ? classOf(value) : typeof value;
  return kind === 'Promise' ? 'a Promise (is an await missing?)' : `${/^[AEIO]/.test(kind) ? 'an' : 'a'} ${kind}`;
}

export function refuse(name: string, wanted: string, value: unknown): never {
  throw invalid(`${name} must be ${wanted}, not ${described(value)}`);
}

export const anything = <Value>(_name: string, value: unknown): Value => value as Value;

/**
 * Accepts strings, numbers, and objects with their own `toString`, such as the ids of databases. It refuses a `Date`, whose text lacks the
 * milliseconds and depends on the time zone.
 */
export const string: Check<string> = (name, value) => {
  if (typeof value === 'string') return value;
  if (typeof value === 'number' && Number.isInteger(value) && !Number.isSafeInteger(value))
    throw invalid(`${name} is ${value}, a number that may have lost digits: pass a string or a bigint`);
  const isScalar = Number.isFinite(value) || typeof value === 'bigint' || typeof value === 'boolean';
  const hasText = typeof value === 'object' && typeof value?.toString === 'function' && !types.isDate(value);
  const converted = isScalar || hasText ? String(value) : undefined;
  return converted === undefined || converted.includes('[object ') ? refuse(name, 'a string', value) : converted;
};

/** A string that is sent as UTF-8, where half a surrogate pair would become U+FFFD. */
export const unicodeString: Check<string> = (name, value) => {
  const given = string(name, value);
  if (!given.isWellFormed()) throw invalid(`${name} has half a surrogate pair: call toWellFormed() on it`);
  return given;
};

export const stringUpTo =
  (bytesMax: number): Check<string> =>
  (name, value) => {
    const given = unicodeString(name, value);
    if (given.length * 3 <= bytesMax || Buffer.byteLength(given) <= bytesMax) return given;
    throw invalid(`${name} has ${Buffer.byteLength(given)} bytes; at most ${bytesMax}`);
  };

/** A name or a property, which AMQP limits. */
export const shortString = stringUpTo(255);

export const nonEmptyString: Check<string> = (name, value) => {
  const given = shortString(name, value);
  if (given === '') throw invalid(`${name} must not be empty`);
  return given;
};

export const flag: Check<boolean> = (name, value) => {
  if (value === true || value === 1 || value === 'true' || value === '1') return true;
  return value === false || value === 0 || value === '' ? false : refuse(name, 'true or false', value);
};

function numberIn(value: unknown): number {
  if (typeof value === 'number') return value;
  return typeof value === 'bigint' || (typeof value === 'string' && value.trim() !== '') ? Number(value) : Number.NaN;
}

export const between =
  (min: number, max: number, unit = 'a number'): Check<number> =>
  (name, value) => {
    const number = numberIn(value);
    return number >= min && number <= max ? number : refuse(name, `${unit} from ${min} to ${max}`, value);
  };

export function integer(min: number, max = Number.MAX_SAFE_INTEGER): Check<number> {
  const inRange = between(min, max, 'a whole number');
  return (name, value) => {
    const number = inRange(name, value);
    return Number.isInteger(number) ? number : refuse(name, 'a whole number', value);
  };
}

/** Fractions are rounded, but not to 0, which often means "none". */
export function milliseconds(max = Number.MAX_SAFE_INTEGER, min = 0): Check<number> {
  const inRange = between(min, max, 'a number of milliseconds');
  return (name, value) => {
    const number = inRange(name, value);
    return Math.round(number) || Math.ceil(number);
  };
}

export const date: Check<Date> = (name, value) => {
  if (!types.isDate(value)) return refuse(name, 'a Date', value);
  if (!(value.getTime() >= 0)) throw invalid(`${name} is before 1970, or is an invalid date`);
  return value;
};

export const callback = <Value>(name: string, value: unknown): Value =>
  typeof value === 'function' ? (value as Value) : refuse(name, 'a function', value);

export const abortSignal: Check<AbortSignal> = (name, value) => {
  const signal = value as AbortSignal;
  const isSignal = typeof signal.addEventListener === 'function' && typeof signal.removeEventListener === 'function';
  return isSignal ? signal : refuse(name, 'an AbortSignal', value);
};

export const record = <Value>(name: string, value: unknown): Value =>
  classOf(value) === 'Object' ? (value as Value) : refuse(name, 'an object with properties', value);

function unknownOption(call: string, name: string, known: readonly string[]): string {
  const near = nearestName(name, known);
  const advice = near ? `; did you mean '${near}'?` : known.length > 0 ? `; its options are ${known.join(', ')}` : '';
  return `${call} has no option '${name}'${advice}`;
}

/**
 * Returns the checked options of a call, without those that are null or undefined. An unknown option is refused, whatever its value.
 * Only a call that ends an attempt passes `warn`, because an error there would repeat finished work.
 */
export function checked<Options>(call: string, given: unknown, checks: Checks<Options>, warn?: Warn): Options {
  const options: Record<string, unknown> = {};
  if (given == null) return options as Options;
  // The instance of a class can have options as getters.
  const isPlain = Object.getPrototypeOf(given) === Object.prototype;
  if (!isPlain && (classOf(given) !== 'Object' || Symbol.iterator in Object(given))) {
    refuseOrWarn(`the options of ${call} must be an object with properties, not ${described(given)}`, warn);
    return options as Options;
  }
  for (const name of Object.keys(isPlain ? given : { ...given, ...checks })) {
    const value = (given as Record<string, unknown>)[name];
    if (!Object.hasOwn(checks, name)) refuseOrWarn(unknownOption(call, name, Object.keys(checks)), warn);
    else if (value != null) options[name] = checks[name as keyof Options](name, value);
  }
  return options as Options;
}

function refuseOrWarn(problem: string, warn: Warn | undefined): void {
  if (warn === undefined) throw invalid(problem);
  warn(problem);
}

/** Refuses options for a call that has none. Other extra arguments pass, because callers such as `map` and `process.on` add theirs. */
export function noOptions(call: string, [given]: readonly unknown[]): void {
  if (classOf(given) === 'Object') checked(call, given, {});
}

/** Like `checked`, for options that limit what a call deletes or repeats. A value that is missing by mistake must not lift such a limit. */
export function checkedLimits<Options>(call: string, given: unknown, checks: Checks<Options>): Options {
  const options = checked<Options>(call, given, checks);
  const empty = Object.keys(given ?? {}).find(name => !Object.hasOwn(options as object, name));
  if (empty !== undefined) throw invalid(`${empty} has no value; give it one, or leave it out`);
  return options;
}

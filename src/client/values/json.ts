/**
 * The JSON of bodies, of the data of jobs, and of results. A value that JSON would destroy is refused.
 *
 * JSON has one kind of number, so its spelling distinguishes a `bigint` from a `number`, in forms that mean nothing to other readers:
 *
 * - An integer that is not safe is a `bigint`. A `number` of that size is written with an exponent.
 * - A safe integer is a `bigint` if the white space `BIGINT_SUFFIX` follows it.
 */
import { types } from 'node:util';
import { parseLongJson } from '../../lib/exact-json.ts';
import { bytesIn, hidesContent, isError, isPending } from './bodies.ts';
import { described } from './checks.ts';
import { invalid, messageOf, WarrenError } from './errors.ts';

/** A string in JSON cannot contain a tab that is not escaped. */
const BIGINT_SUFFIX = '\t ';
const SUFFIXED = new RegExp(`(?<=^|[:,[])(-?\\d+)${BIGINT_SUFFIX}(?=[,\\]}]|$)`, 'g');
/** Revivers and replacers see no white space, so they use a string that begins with `\/`, which `JSON.stringify` never writes. */
const STAND_IN = /"\\\/(-?\d+)"/g;
const standIn = (digits: string | bigint): string => `"\\/${digits}"`;

/** The quick check ends at this depth, and so in a cycle. */
const QUICK_DEPTH_MAX = 32;

const isLong = (value: number | bigint): boolean => value > Number.MAX_SAFE_INTEGER || value < Number.MIN_SAFE_INTEGER;

/** Whether the value surely needs no replacer, which takes several times as long as this check. */
function isPlain(value: unknown, depth = 0): boolean {
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER;
  if (typeof value !== 'object') return typeof value !== 'bigint' && typeof value !== 'function';
  if (value === null) return true;
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Date.prototype) return !Number.isNaN((value as Date).getTime());
  if (depth === QUICK_DEPTH_MAX) return false;
  if (prototype === Array.prototype) return (value as unknown[]).every(item => isPlain(item, depth + 1));
  if (prototype !== Object.prototype) return false;
  for (const key in value) if (!isPlain((value as Record<string, unknown>)[key], depth + 1)) return false;
  return true;
}

/** Says what JSON would destroy. `given` is the part before its `toJSON`. */
function lossIn(given: unknown, part: unknown): string | undefined {
  if (bytesIn(given) !== undefined) return 'bytes, which JSON cannot hold: encode them as a string';
  if (isPending(part)) return 'a Promise or a stream: await its content first';
  if (part === null && types.isDate(given)) return 'an invalid date, which JSON cannot hold';
  const isLost =
    (typeof part === 'number' && !Number.isFinite(part)) ||
    types.isMap(part) ||
    types.isSet(part) ||
    isError(part) ||
    hidesContent(part);
  return isLost ? `${described(part)}, which JSON cannot hold` : undefined;
}

function checkedJson(name: string, value: unknown): string | undefined {
  const paths = new Map<unknown, string>();
  const pathOf = (holder: unknown, key: string): string => {
    const above = paths.get(holder);
    if (above === undefined) return '';
    return Array.isArray(holder) ? `${above}[${key}]` : above === '' ? key : `${above}.${key}`;
  };
  const json = JSON.stringify(value, function (this: Record<string, unknown>, key, boxed: unknown) {
    const part = types.isBoxedPrimitive(boxed) ? (boxed as object).valueOf() : boxed;
    const loss = lossIn(this[key], part);
    if (loss !== undefined) throw invalid(`${paths.has(this) ? `'${pathOf(this, key)}' in ` : ''}${name} is ${loss}`);
    if (typeof part === 'bigint') return JSON.rawJSON(isLong(part) ? String(part) : standIn(part));
    if (typeof part === 'number' && isLong(part)) return JSON.rawJSON(part.toExponential());
    if (typeof part === 'object') paths.set(part, pathOf(this, key));
    return part;
  }) as string | undefined;
  return json?.replace(STAND_IN, `$1${BIGINT_SUFFIX}`);
}

/** Returns the JSON of a value, or throws an error with the name of the value, and the path of the part that JSON would destroy. */
export function jsonOf(name: string, value: unknown): string {
  let json: string | undefined;
  try {
    json = isPlain(value) ? JSON.stringify(value) : checkedJson(name, value);
  } catch (error) {
    throw error instanceof WarrenError ? error : invalid(`${name} cannot be written as JSON: ${messageOf(error)}`);
  }
  if (json === undefined) throw invalid(`${name} is ${described(value)}, which JSON cannot hold`);
  return json;
}

/** Parses the JSON of any publisher, with all digits of its integers. */
export function parseJson(text: string): unknown {
  if (!text.includes(BIGINT_SUFFIX)) return parseLongJson(text);
  const visible = text.replace(SUFFIXED, (_, digits: string) => standIn(digits));
  if (visible === text) return parseLongJson(text);
  return JSON.parse(visible, (_, value: unknown, { source = '' }: { source?: string } = {}) => {
    if (source.startsWith('"\\/')) return /^\/-?\d+$/.test(value as string) ? BigInt(source.slice(3, -1)) : value;
    return typeof value === 'number' ? parseLongJson(source) : value;
  });
}

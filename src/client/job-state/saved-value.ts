/** The result of a step, or a progress, in the form in which each attempt gets it. */
import { isDeepStrictEqual, types } from 'node:util';
import { stringify, unflatten } from 'devalue';
import { longJsonText } from '../../lib/exact-json.ts';
import { NOTES_BYTES_MAX } from '../../message/note-limits.ts';
import { bytesIn, hidesContent, isError, isPending } from '../values/bodies.ts';
import { described } from '../values/checks.ts';

export interface SavedValue {
  /** What operators and other workers read. Undefined: the value is `undefined`, or there was no space for its JSON. */
  readonly json: string | undefined;
  /** The value in the format of devalue, if its JSON is not the same value. */
  readonly exact?: string;
}

/** Shorter lists take less space in the format of devalue. */
const LIST_ITEMS_MIN = 8;

const base64Of = (value: unknown) => Buffer.isBuffer(value) && [value.toString('base64')];
const bufferOf = ([base64]: [string]): Buffer => Buffer.from(base64, 'base64');

const isSameAsJson = (value: unknown, json: string): boolean => isDeepStrictEqual(JSON.parse(json), value);

/** devalue adds an index to each item, with which a list of ids would take up to twice its space. */
function jsonOfList(value: unknown): string | false {
  const json = Array.isArray(value) && value.length >= LIST_ITEMS_MIN && longJsonText(value);
  return json && isSameAsJson(value, json) && json;
}

/** Copies bytes, because devalue would store the whole buffer behind a view. */
function copyOfBytes(value: object, bytes: Uint8Array): unknown {
  if (Buffer.isBuffer(value)) return value;
  const { buffer } = Uint8Array.from(bytes);
  if (!ArrayBuffer.isView(value)) return buffer;
  return types.isDataView(value) ? new DataView(buffer) : (value as Uint8Array).slice();
}

/** Replaces each instance of a class that devalue does not know by its JSON. Throws if that would lose its content. */
function withoutClasses(whole: unknown): unknown {
  // Each part takes at least one byte.
  let freeBytes = NOTES_BYTES_MAX;
  const isData = (value: unknown): boolean => typeof value !== 'function' && typeof value !== 'symbol';
  const holders = new Set<unknown>();
  const convert = (value: unknown): unknown => {
    if (holders.has(value)) throw new Error('it contains itself');
    holders.add(value);
    const converted = convertPart(value);
    holders.delete(value);
    return converted;
  };
  const convertPart = (value: unknown): unknown => {
    const bytes = bytesIn(value);
    freeBytes -= 1 + (bytes?.length ?? 0);
    if (freeBytes < 0) throw new Error(`it has more than ${NOTES_BYTES_MAX} bytes`);
    if (Object(value) !== value && isData(value)) return value;
    if (bytes !== undefined) return copyOfBytes(value as object, bytes);
    if (types.isDate(value)) return new Date(value.getTime());
    if (types.isBoxedPrimitive(value)) return convert((value as object).valueOf());
    if (types.isMap(value)) return new Map(Array.from(value, ([key, item]) => [convert(key), convert(item)]));
    if (types.isSet(value)) return new Set(Array.from(value, convert));
    const { toJSON } = Object(value);
    const json: unknown = typeof toJSON === 'function' ? toJSON.call(value, '') : value;
    if (json !== value) return convert(json);
    if (Array.isArray(value)) return Array.from(value, convert);
    if (!isData(value) || isPending(value) || isError(value) || hidesContent(value))
      throw new Error(`${described(value)} cannot be saved`);
    const fields = Object.entries(value as object).filter(([, field]) => isData(field));
    return Object.fromEntries(fields.map(([key, field]) => [key, convert(field)]));
  };
  return convert(whole);
}

/** Throws if the value cannot be saved. */
export function savedValueOf(given: unknown): SavedValue {
  const value = withoutClasses(given);
  if (value === undefined) return { json: undefined };
  const json = longJsonText(value);
  // A long integer in JSON would be read as a `bigint`.
  if (!/\d{16}/.test(json.replace(/"(?:[^"\\]|\\.)*"|\.\d+/g, '')) && isSameAsJson(value, json)) return { json };
  // The second conversion escapes halves of surrogate pairs.
  return { json, exact: JSON.stringify(JSON.parse(stringify(value, { Buffer: base64Of, List: jsonOfList }))) };
}

/** Returns a new copy of the value. */
export function valueIn({ json, exact }: SavedValue): unknown {
  if (exact !== undefined) return unflatten(JSON.parse(exact), { Buffer: bufferOf, List: json => JSON.parse(json) });
  return json === undefined ? undefined : JSON.parse(json);
}

import { types } from 'node:util';
import { classOf, described, type Warn } from './checks.ts';
import { invalid, messageOf } from './errors.ts';

/** Returns a view of bytes of any kind. Undefined: the value is something else. */
export function bytesIn(value: unknown): Uint8Array | undefined {
  if (value instanceof Uint8Array) return value;
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  return typeof value === 'object' && types.isAnyArrayBuffer(value) ? new Uint8Array(value) : undefined;
}

/** Whether an object has content but no properties, as a Map, a Promise, or a class with private fields and getters. */
export function hidesContent(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false;
  if (Object.keys(value).length > 0 || types.isBoxedPrimitive(value)) return false;
  if (types.isMap(value) || types.isSet(value)) return value.size > 0;
  const inherited = Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(value) ?? {}));
  return classOf(value) !== 'Object' || inherited.some(([name, { get }]) => get && name !== '__proto__');
}

/** Returns the JSON of a value, or throws an error that has the name. */
export function plainJson(name: string, value: unknown): string {
  let json: string | undefined;
  try {
    json = JSON.stringify(value);
  } catch (error) {
    throw invalid(`${name} cannot be written as JSON: ${messageOf(error)}`);
  }
  if (json === undefined || (json === 'null' && value !== null))
    throw invalid(`${name} is ${described(value)}, which JSON cannot hold`);
  return json;
}

/** The content of promises and streams comes later, whatever properties they have. */
const isPending = (value: unknown): boolean =>
  typeof value === 'object' &&
  value !== null &&
  (typeof (value as PromiseLike<unknown>).then === 'function' || Symbol.asyncIterator in value);

export const isError = (value: unknown): boolean => ['Error', 'DOMException'].includes(classOf(value));

/** A result or progress of NaN must not repeat a job that has done its work. */
export function nullForNaN<Value>(name: string, value: Value, warn: Warn): Value | null {
  if (typeof value !== 'number' || Number.isFinite(value)) return value;
  warn(`${name} is ${value}, which JSON turns into null`);
  return null;
}

/**
 * Returns the JSON of a value, and refuses a value that JSON would empty. An emptied part is refused, too, unless the call has `warn`:
 * earlier releases have sent the rest there.
 */
export function jsonOf(name: string, value: unknown, warn?: Warn): string {
  if (isPending(value)) throw invalid(`${name} is a Promise or a stream: await its content first`);
  const json = plainJson(name, value);
  // A replacer is slow, and few values have an empty object.
  if (!json.includes('{}')) return json;
  return JSON.stringify(value, (key, part: unknown) => {
    if (!hidesContent(part)) return part;
    const problem = `${key === '' ? name : `'${key}' in ${name}`} is ${described(part)}, which JSON turns into {}`;
    if (key === '' || warn === undefined) throw invalid(problem);
    warn(problem);
    return part;
  });
}

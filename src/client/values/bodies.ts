import { types } from 'node:util';
import { classOf } from './checks.ts';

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

/** The content of promises and streams comes later, whatever properties they have. */
export const isPending = (value: unknown): boolean =>
  typeof value === 'object' &&
  value !== null &&
  (typeof (value as PromiseLike<unknown>).then === 'function' || Symbol.asyncIterator in value);

export const isError = (value: unknown): boolean => ['Error', 'DOMException'].includes(classOf(value));

import { PROPERTIES_BYTES_MAX } from './death-headers.ts';
import { readU32 } from './primitives.ts';
import { headersStart, PropertyFlag } from './properties.ts';

/** The delivery mode without which a classic queue of RabbitMQ deletes a message when its node restarts. */
export const PERSISTENT = 2;

/** Makes valid properties persistent, unless they have a delivery mode or no room for one. All other bytes stay. */
export function persistentByDefault(bytes: Uint8Array): Uint8Array {
  const flags = (bytes[0]! << 8) | bytes[1]!;
  if (flags & PropertyFlag.deliveryMode || bytes.length === PROPERTIES_BYTES_MAX) return bytes;
  let at = headersStart(bytes, flags);
  if (flags & PropertyFlag.headers) at += 4 + readU32(bytes, at);
  const result = new Uint8Array(bytes.length + 1);
  result.set(bytes);
  result.copyWithin(at + 1, at);
  result[0] = (flags | PropertyFlag.deliveryMode) >> 8;
  result[at] = PERSISTENT;
  return result;
}

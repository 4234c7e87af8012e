import type { PumpedMessage } from './ends.ts';

/** Compares messages without their properties, because brokers may encode those differently. */
export function isAlike(one: PumpedMessage, other: PumpedMessage): boolean {
  if (one.exchange !== other.exchange || one.routingKey !== other.routingKey) return false;
  if (one.bodyBytes !== other.bodyBytes) return false;
  return Buffer.concat(one.body).equals(Buffer.concat(other.body));
}

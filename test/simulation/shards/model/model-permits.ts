import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { CommandOf } from '../../../../src/queue/commands/command-table.ts';
import { EARLIER_PERMIT_KEPT_MS, PERMIT_KEPT_MS, PERMITS_KEPT_MS } from '../../../../src/queue/commands/limits.ts';
import type { ModelQueue } from './model-state.ts';

/** What a queue with a shared limit has of it. */
export interface ModelPermits {
  given: number;
  used: number;
  left: number;
  /** A client that asked with `get` may still use one until then. */
  keptUntilMs: number;
  /** When a client that needs an answer at once last found no permit. */
  missedMs?: number;
}

/** The settings of the queue have changed. */
export function changePermits(queue: ModelQueue): void {
  const none = { given: 0, used: 0, left: 0, keptUntilMs: 0 };
  queue.permits = queue.config.sharedLimit === undefined ? undefined : (queue.permits ?? none);
}

export const hasPermit = ({ permits }: ModelQueue): boolean => permits === undefined || permits.left > 0;

export function usePermit({ permits }: ModelQueue): void {
  if (permits === undefined) return;
  permits.left--;
  permits.used++;
  if (permits.missedMs !== undefined) permits.keptUntilMs = permits.missedMs + PERMITS_KEPT_MS;
}

/** A client asks with `get` or a drain, and may ask again soon. */
export function keepPermit({ permits }: ModelQueue, timeMs: number, version: number): void {
  if (permits === undefined) return;
  if (version < VERSIONS.v71) permits.keptUntilMs = timeMs + EARLIER_PERMIT_KEPT_MS;
  else if (permits.left === 0) Object.assign(permits, { missedMs: timeMs, keptUntilMs: timeMs + PERMIT_KEPT_MS });
}

export function givePermits({ permits }: ModelQueue, { count }: CommandOf<'give-permits'>): void {
  if (permits === undefined) return;
  permits.given += count;
  permits.left += count;
}

export function dropPermits({ permits }: ModelQueue, timeMs: number): void {
  if (permits === undefined || (permits.missedMs ?? -Infinity) + PERMITS_KEPT_MS > timeMs) return;
  permits.left = Math.min(permits.left, permits.keptUntilMs > timeMs ? 1 : 0);
}

import { MESSAGE_STATES, type MessageState } from '../../broker/operators/message-status.ts';
import type { StateCounts } from '../../broker/operators/queued-message.ts';

/** Names of states for clients, if they differ from those in shards. */
export const STATE_NAMES: { readonly [State in MessageState]?: string } = {
  rejected: 'failed',
  delivery_limit: 'failed',
  maxlen: 'dropped',
};

/** The states that have this name for clients. */
export const statesNamed = (name: string): MessageState[] =>
  MESSAGE_STATES.filter(state => state !== 'unknown' && (STATE_NAMES[state] ?? state) === name);

/** Adds up the states that have the same name for clients. */
export function countsByName(counts: StateCounts): Record<string, number> {
  const named: Record<string, number> = {};
  for (const state of MESSAGE_STATES) {
    const name = STATE_NAMES[state] ?? state;
    if (counts[state] !== undefined) named[name] = (named[name] ?? 0) + counts[state];
  }
  return named;
}

import { MESSAGE_STATES } from '../../broker/operators/message-status.ts';
import type { TrackedState } from '../../broker/operators/queued-jobs.ts';
import type { StateCounts } from '../../broker/operators/queued-message.ts';
import { isKindOfDelayed, type JobStateName } from '../../http-api/job-states.ts';

/** Names of states for clients, if they differ from those in shards. */
export const STATE_NAMES: { readonly [State in TrackedState]?: JobStateName } = {
  rejected: 'failed',
  delivery_limit: 'failed',
  on_hold: 'failed',
  maxlen: 'dropped',
};

/** The states that have this name for clients, in a search of a history. A job on hold is found in its queue instead. */
export const statesNamed = (name: JobStateName): TrackedState[] =>
  isKindOfDelayed(name)
    ? [name]
    : MESSAGE_STATES.filter(state => state !== 'on_hold' && (STATE_NAMES[state] ?? state) === name);

/** Adds up the states that have the same name for clients. */
export function countsByName(counts: StateCounts): Record<string, number> {
  const named: Record<string, number> = {};
  for (const state of MESSAGE_STATES) {
    const name = STATE_NAMES[state] ?? state;
    if (counts[state] !== undefined) named[name] = (named[name] ?? 0) + counts[state];
  }
  return named;
}

import { VERSIONS } from '../../../lib/versions.ts';
import { resultsId } from '../../commands/histories.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { restoreExpiries } from '../leaving/expiry-tracking.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { bringKeysToTerm } from '../remembering/lease-holders.ts';
import { readNames } from './earlier-canaries.ts';
import { releaseHolders } from './earlier-isolation.ts';
import { dateResults } from './earlier-results.ts';
import { leaveEarlierRules } from './earlier-rules.ts';

/** Raises the version of the machine, and adapts the data that earlier rules have left. This can happen in the middle of an entry. */
export function raiseVersion(state: ShardState, version: number): void {
  const hadOrder = state.version >= VERSIONS.deadLetters;
  const hadTotals = state.version >= VERSIONS.queueTotals;
  const hadNames = state.version >= VERSIONS.v71;
  const hadIsolation = state.version >= VERSIONS.v72;
  const hadEarlierRules = state.version < VERSIONS.v73;
  const hadFixedResults = state.version < VERSIONS.v74;
  const hadLastingCredit = state.version < VERSIONS.v76;
  state.raiseVersion(version);
  // Otherwise a replica that is restored in this term would end credit that the others keep.
  if (hadLastingCredit && state.version >= VERSIONS.v76) bringKeysToTerm(state);
  // The order of `queues` differs between replicas.
  const inOrder = (): QueueState[] => [...state.queues.values()].sort((a, b) => a.id - b.id);
  // Nothing would end the isolation of the consumers that hold suspects now.
  if (!hadIsolation && state.version >= VERSIONS.v72) for (const queue of inOrder()) releaseHolders(state, queue);
  if (hadEarlierRules && state.version >= VERSIONS.v73) for (const queue of inOrder()) leaveEarlierRules(state, queue);
  if (hadFixedResults && state.version >= VERSIONS.v74) {
    for (const results of inOrder().flatMap(({ id }) => state.histories.get(resultsId(id)) ?? [])) {
      dateResults(state, results);
      restoreExpiries(state, results);
      scheduleDeadline(state, results);
    }
  }
  if (!hadNames && state.version >= VERSIONS.v71) for (const queue of state.queues.values()) readNames(state, queue);
  // Before this version, each replica counted from its own start.
  if (!hadTotals && state.version >= VERSIONS.queueTotals)
    for (const queue of state.queues.values()) queue.totals = undefined;
  if (hadOrder || state.version < VERSIONS.deadLetters) return;
  for (const queue of state.queues.values()) {
    if (queue.deadline === undefined) continue;
    restoreExpiries(state, queue);
    scheduleDeadline(state, queue);
  }
}

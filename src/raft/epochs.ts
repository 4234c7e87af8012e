import type { Term } from '../lib/ids.ts';
import type { Core } from './core.ts';
import { encodeMembership, NO_MEMBERS } from './membership.ts';
import { EntryKind, type RaftMessage } from './messages.ts';

/**
 * A group that has lost its majority can continue from one replica, if an operator accepts the loss (R37). The old
 * replicas may return, with entries that the survivor lacks, and may even be a majority of the old members. So the
 * group continues in a new **epoch**: a range of terms far above all that the old replicas can reach.
 *
 * - The epoch of a replica is that of its term, so it is durable, and every message shows it.
 * - Replicas of different epochs ignore each other. They exchange no votes, entries or terms.
 * - A replica that is told of a later epoch is fenced: it ignores its own epoch, too. It keeps its data, because the
 *   survivor may fail before it leads.
 * - A replica that hears a leader of a later epoch is superseded. Its owner deletes it, and the empty replica joins that
 *   epoch.
 *
 * This must hold: only the survivor takes a log into a later epoch, so the logs within an epoch have one history.
 */

const TERMS_PER_EPOCH = 2 ** 36;
/** Terms have 48 bits. */
export const EPOCH_MAX = 2 ** 12 - 1;

export const epochOf = (term: Term): number => Math.floor(term / TERMS_PER_EPOCH);
export const firstTermOf = (epoch: number): Term => epoch * TERMS_PER_EPOCH;

/** Whether this replica may take the message. */
export function isOfOwnEpoch(core: Core, { term, type }: RaftMessage): boolean {
  if (term < core.firstTerm) return false;
  if (term < firstTermOf(epochOf(core.term) + 1)) return true;
  if (type !== 'append-request' && type !== 'heartbeat' && type !== 'snapshot-offer') return false;
  // A founder without entries could still elect a leader with other founders.
  const isBlank = core.log.last === 0 && (core.damaged || !core.hasVote);
  fence(core, epochOf(term));
  core.isSuperseded = !isBlank;
  return isBlank;
}

/** Ends this replica's part in earlier epochs. */
export function fence(core: Core, epoch: number): void {
  if (firstTermOf(epoch) <= core.firstTerm) return;
  core.firstTerm = firstTermOf(epoch);
  core.becomeFollower(core.term, undefined);
}

/** Makes this replica the only voter of the epoch. Its election commits its whole log. */
export function beginEpoch(core: Core, epoch: number): void {
  fence(core, epoch);
  core.abandonInstallation();
  const term = firstTermOf(epoch);
  core.becomeFollower(term, undefined);
  core.damagedTerm = undefined;
  core.mustRaiseTerm = false;
  core.healedAt = undefined;
  core.contradictedAt = undefined;
  const payload = encodeMembership({ ...NO_MEMBERS, voters: [core.id] });
  core.append([{ kind: EntryKind.configuration, term, index: core.log.last + 1, payload }]);
}

import type { GroupId } from '../../lib/ids.ts';
import type { RecoveredGroup } from '../../raft/log-store.ts';
import type { EntryId, Membership } from '../../raft/messages.ts';
import type { RecoveredState } from '../../raft/ready.ts';
import type { GroupJournal } from './group-journal.ts';
import type { NodeStore } from './node-store.ts';
import { RefilledJournal, type ReplicaStart } from './replica-start.ts';

/** The id before the first entry of a log. */
export const NOTHING: EntryId = { term: 0, index: 0 };

/**
 * Returns Raft's initial state, and the journal in which it continues. `members` is the membership for a replica without data on the disk.
 */
export function raftStart(
  group: GroupId,
  start: ReplicaStart,
  members: Membership,
  store: NodeStore,
): { readonly state: RecoveredState; readonly journal: GroupJournal } {
  const written = start.from === 'a-leader' ? store.writtenState(group) : undefined;
  if (written === undefined) return { state: recoveredState(group, start, members, store), journal: store.journal };
  // The leader may send everything from the first entry on, so the membership is the one before that entry, not the one of the last base.
  const lost = { ...written, base: { ...written.base, membership: members } };
  return { state: lostState(lost), journal: new RefilledJournal(store.journal, lost.base) };
}

/** Writes a base for a group that is new on this node, so that recovery knows its membership. */
function recoveredState(group: GroupId, start: ReplicaStart, members: Membership, store: NodeStore): RecoveredState {
  const found = store.recovered.get(group);
  // The disk may have been found outdated since the start (R38).
  const damaged = store.writtenState(group)?.damaged ?? false;
  if (found === undefined || isBlank(found)) {
    const base = { last: NOTHING, membership: members, generation: found?.base.generation ?? 0 };
    store.journal.append({ group, hardState: undefined, entries: [], base }, () => {});
    return {
      hardState: { term: found?.hardState.term ?? 0, vote: found?.hardState.vote, commit: 0 },
      base: NOTHING,
      membership: members,
      log: [],
      configurations: [],
      applied: 0,
      damaged,
    };
  }
  const applied = start.from === 'checkpoint' ? start.at.index : 0;
  return {
    hardState: { ...found.hardState, commit: Math.max(found.hardState.commit, applied) },
    base: found.base.last,
    membership: found.base.membership,
    log: found.log,
    configurations: found.configurations,
    applied,
    damaged,
  };
}

/** Whether the recovered state has at most a term and a vote, like a shard that a promotion has discarded. */
function isBlank({ base, log }: RecoveredGroup): boolean {
  const { voters, learners } = base.membership;
  const hasMembers = voters.length + learners.length > 0;
  return !hasMembers && base.last.index === 0 && log.length === 0;
}

/**
 * Returns the state of a damaged replica: it keeps its term and vote, and begins without a log. The leader sends a snapshot, or everything
 * from the first entry on.
 */
function lostState({ hardState, base }: Pick<RecoveredGroup, 'hardState' | 'base'>): RecoveredState {
  return {
    hardState: { ...hardState, commit: 0 },
    base: NOTHING,
    membership: base.membership,
    log: [],
    configurations: [],
    applied: 0,
    damaged: true,
  };
}

import type { Mutant } from './mutant.ts';

/** `test/standalone/simulate-reverts.ts` must notice each of them. */
export const REVERT_MUTANTS: readonly Mutant[] = [
  {
    name: 'stamps-not-compared',
    breaks: 'a node votes with an older copy of its disk, although another node has seen a later state (R38)',
    file: 'src/cluster/recovery/stamp-book.ts',
    find: 'if (seen.setbacks < this.#setbacks) return false;',
    replace: 'if (seen.setbacks >= 0) return false;',
    runsMax: 10,
  },
  {
    name: 'votes-before-stamps',
    breaks: 'a starting node votes before the other members could tell it that its disk is outdated (R38)',
    file: 'src/cluster/recovery/stamps.ts',
    find: 'if (isUnchecked && silence.waitedMs < SILENCE_MS_MAX) return;',
    replace: '',
    runsMax: 30,
  },
  {
    name: 'contradiction-unseen',
    breaks: 'a replica follows a leader that lacks its committed entries (R38)',
    file: 'src/raft/follower.ts',
    find: 'if (index > log.commit) return false;',
    replace: 'if (index >= 0) return false;',
    runsMax: 60,
  },
  {
    name: 'history-not-compared',
    breaks: 'a snapshot replaces committed entries that the leader lacks (R38)',
    file: 'src/raft/follower.ts',
    find: 'compareWith(core, message.snapshot.history ?? [])',
    replace: 'compareWith(core, [])',
    runsMax: 120,
  },
];

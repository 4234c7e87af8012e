import type { Mutant } from './mutant.ts';

/** `test/standalone/simulate-lost-shards.ts` must notice each of them. */
export const LOST_SHARD_MUTANTS: readonly Mutant[] = [
  {
    name: 'returning-replica-wins',
    breaks: 'replicas from before a recovery of their shard take part in its elections when they return (R37)',
    file: 'src/raft/raft.ts',
    find: ' || !isOfOwnEpoch(this.#core, message)',
    replace: '',
    also: [{ file: 'src/raft/core.ts', find: ' || this.#term < this.firstTerm', replace: '' }],
    runsMax: 30,
  },
];

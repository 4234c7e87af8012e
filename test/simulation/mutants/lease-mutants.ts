import type { Mutant } from './mutant.ts';

/** `test/standalone/simulate-leases.ts` must notice these. */
export const LEASE_MUTANTS: readonly Mutant[] = [
  {
    name: 'fence-ends-lease',
    breaks: 'the loss of a node gives the running jobs of its workers to others (R41)',
    file: 'src/queue/rules/settling/settlement.ts',
    find: 'if (mayLease(state, consumer) && consumer.unsettled.count > 0)',
    replace: 'if (false)',
    runsMax: 10,
  },
  {
    name: 'lease-never-expires',
    breaks: 'the lease of a dead worker begins again without a new leader (R41)',
    file: 'src/queue/rules/settling/leases.ts',
    find: 'consumer.lease!.term < state.term',
    replace: 'consumer.lease!.term <= state.term',
    runsMax: 10,
  },
];

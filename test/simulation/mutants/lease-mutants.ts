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
    find: 'if (consumer.lease!.term < state.term)',
    replace: 'if (consumer.lease!.term <= state.term)',
    runsMax: 10,
  },
];

/** `test/standalone/simulate-lost-ends.ts` must notice these. */
export const LOST_END_MUTANTS: readonly Mutant[] = [
  {
    name: 'credit-outlives-term',
    breaks: 'a node with an older disk gives the receipts of a worker to other jobs (R41)',
    file: 'src/queue/rules/remembering/lease-holders.ts',
    find: 'Math.min(consumer.deliverThrough, consumer.lastDelivery)',
    replace: 'consumer.deliverThrough',
    runsMax: 60,
  },
  {
    name: 'promotion-keeps-leases',
    breaks: 'the leases of a primary hold at its promoted standby (R41)',
    file: 'src/cluster/recovery/sole-survivor.ts',
    find: '[...fences, ...leaseEnds]',
    replace: 'fences',
    runsMax: 30,
  },
];

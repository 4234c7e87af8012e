import type { Mutant } from './mutant.ts';

/** `test/standalone/simulate-services.ts` must notice these. */
export const SERVICE_MUTANTS: readonly Mutant[] = [
  {
    name: 'claim-outlives-its-work',
    breaks: 'a node that gets the claim of the schedules without a lease abandons them, and keeps the claim (R4)',
    file: 'src/services/schedules/schedule-runner.ts',
    find: 'this.#hasHadLease ||= gateway?.mayRoute() === true;',
    replace: 'this.#hasHadLease ||= gateway?.mayRoute() === true; if (!this.#hasHadLease) this.abandon();',
    runsMax: 60,
  },
];

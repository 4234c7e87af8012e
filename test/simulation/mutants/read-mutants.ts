import type { Mutant } from './mutant.ts';

/** Rules of reads without the log, broken on purpose. `test/standalone/simulate-reads.ts` must notice each of them. */
export const READ_MUTANTS: readonly Mutant[] = [
  {
    name: 'read-without-majority',
    breaks: 'a leader answers a read without asking a majority whether it still leads (R1)',
    file: 'src/cluster/shard/replicated-shard.ts',
    find: 'if (!(await this.isCurrent()) || !this.driver.isServing) return undefined;',
    replace: 'if (!this.driver.isServing) return undefined;',
    runsMax: 6,
  },
  {
    name: 'read-overtakes-commands',
    breaks: 'a read does not wait for the publishes and acknowledgements that its node has sent before (R1)',
    file: 'src/cluster/shard/shard-reads.ts',
    find: 'if (this.#newestOther >= this.#deps.stream.firstUnanswered) return this.#request(command);',
    replace: '',
    runsMax: 6,
  },
];

import type { Mutant } from './mutant.ts';

/** Circuit breakers. */
export const CIRCUIT_MUTANTS: readonly Mutant[] = [
  {
    name: 'circuit-rests-too-long',
    breaks: 'a circuit breaker is open longer than documented, also when its consumers would succeed',
    file: 'src/queue/commands/limits.ts',
    find: 'CIRCUIT_PAUSE_MS = 5_000;',
    replace: 'CIRCUIT_PAUSE_MS = 60_000;',
    runsMax: 300,
  },
  {
    name: 'circuit-counts-outage',
    breaks: 'the failures before the first probes of an outage count',
    file: 'src/queue/rules/failing/circuit-breaker.ts',
    find: '    chunk.storage!.pardonColumn()[i] = chunk.storage!.counts[i]!;\n',
    replace: '',
    runsMax: 300,
  },
];

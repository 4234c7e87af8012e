import type { Mutant } from './mutant.ts';

const CIRCUIT = 'src/queue/rules/failing/circuit-breaker.ts';
const runsMax = 400;

/** Good jobs are given up for bad ones, or wait for them. */
export const JOB_MUTANTS: readonly Mutant[] = [
  {
    name: 'many-suspects-out',
    breaks: 'the consumers of one process hold several suspects',
    file: 'src/broker/session/consuming/isolated-delivery.ts',
    find: 'if (this.#isHeld()) return false;',
    replace: '',
    runsMax,
  },
  {
    name: 'drop-head-keeps-backlog',
    breaks: 'a full queue drops new jobs, and keeps those that wait for their group',
    file: 'src/queue/rules/arriving/length-limit.ts',
    find: '(difference || ready - behind) < 0',
    replace: 'true',
    runsMax,
  },
  {
    name: 'deferred-job-holds-up-group',
    breaks: "a reminder for tomorrow holds up its customer's jobs of today",
    file: 'src/queue/rules/arriving/enqueue.ts',
    find: 'if (isDeferred && notBeforeMs > state.timeMs)',
    replace: 'if (false)',
    runsMax,
  },
  {
    name: 'circuit-opens-too-late',
    breaks: 'the few jobs of a quiet queue are given up in an outage',
    file: CIRCUIT,
    find: 'attempt.isLast && isInRow && size > 1',
    replace: 'false',
    runsMax,
  },
  {
    name: 'probe-is-first-job',
    breaks: 'an invalid job is every probe',
    file: 'src/queue/rules/failing/probes.ts',
    find: '  return best;',
    replace: '  return undefined;',
    runsMax,
  },
  {
    name: 'probes-for-oldest-consumer',
    breaks: 'a broken worker gets all probes while the others connect again',
    file: 'src/queue/rules/failing/probes.ts',
    find: 'jitterOf(probes) * drawn.length',
    replace: '0',
    runsMax,
  },
  {
    name: 'acknowledged-failure-succeeds',
    breaks: 'an acknowledgement after a reason counts as a success',
    file: 'src/queue/rules/settling/fate.ts',
    find: 'failure === undefined ? how : Settlement.failed',
    replace: 'how',
    runsMax,
  },
];

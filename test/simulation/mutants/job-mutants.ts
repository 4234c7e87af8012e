import type { Mutant } from './mutant.ts';

const CIRCUIT = 'src/queue/rules/failing/circuit-breaker.ts';
const runsMax = 400;

/** Good jobs are given up for bad ones, or wait for them. */
export const JOB_MUTANTS: readonly Mutant[] = [
  {
    name: 'many-suspects-out',
    breaks: 'the consumers of one process hold several isolated jobs of a queue',
    file: 'src/queue/rules/failing/isolation.ts',
    find: 'isolation.holder !== 0',
    replace: 'false',
    also: [
      { file: 'src/broker/session/consuming/isolated-delivery.ts', find: 'nowMs < this.#untilMs', replace: 'false' },
    ],
    runsMax,
  },
  {
    name: 'suspects-of-two-queues',
    breaks: 'a connection holds the isolated jobs of two queues',
    file: 'src/broker/session/consuming/isolated-delivery.ts',
    find: 'nowMs < this.#untilMs',
    replace: 'false',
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
    name: 'circuit-ignores-only-group',
    breaks: 'the circuit stays closed in an outage while all jobs belong to one customer',
    file: CIRCUIT,
    find: 'isOnlyGroup(queue, chunk, i) ?',
    replace: 'false ?',
    runsMax,
  },
  {
    name: 'job-opens-circuit-again',
    breaks: 'the same invalid jobs open the circuit again and again',
    file: CIRCUIT,
    find: ' && !chunk.storage!.hasOpenedCircuit(i)',
    replace: '',
    runsMax,
  },
  {
    name: 'probes-for-oldest-consumer',
    breaks: 'a broken worker gets all probes while the others connect again',
    file: 'src/queue/rules/delivering/checkout.ts',
    find: 'probes % Math.max(1, able.length)',
    replace: '0',
    runsMax,
  },
  {
    name: 'acknowledged-failure-succeeds',
    breaks: 'an acknowledgement after a reason counts as a success',
    file: 'src/queue/rules/settling/settlement.ts',
    find: 'failure === undefined ? told : Settlement.failed',
    replace: 'told',
    runsMax,
  },
];

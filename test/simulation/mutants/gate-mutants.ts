import type { Mutant } from './mutant.ts';

const GATE = 'src/queue/rules/delivering/gate.ts';

/** By default, a build in which a condition of the gate is never true. */
const without = (name: string, breaks: string, find: string, more: Partial<Mutant> = {}): Mutant => ({
  name: `gate-${name}`,
  breaks,
  file: GATE,
  find,
  replace: 'false',
  // Two rounds of `runGate`.
  runsMax: 400,
  ...more,
});

const REGROUPING = { file: GATE, find: "if (queue.isRegrouping) return 'regrouping';", replace: '' };

/** Each check of the gate, and each record of a delivery, is left out. */
export const GATE_MUTANTS: readonly Mutant[] = [
  without('ignores-prefetch', 'a consumer gets jobs that it has no room for', 'consumer.wait', {
    replace: 'undefined',
  }),
  without(
    'getter-not-alone',
    'a worker that polls gets other jobs during the last attempt of a suspect',
    'consumer.isAlone',
  ),
  without('ignores-probes', 'a failing worker gets more than probes', '!isFree && isHalfOpen(queue, consumer)'),
  without('ignores-stop', 'a stopped release gets jobs', 'isStopped(queue, consumer)'),
  without('ignores-share', 'a new release gets all jobs', 'isAboveCanaryShare(state, queue, consumer, need)'),
  without(
    'kept-jobs-ignore-share',
    'a new release gets all suspects, and all jobs that need a release',
    'isLeftToOthers(state, queue, consumer, kind, isProbe, need)',
  ),
  without('ignores-need', 'a job reaches a worker of an earlier release', 'consumer.release, need =>', {
    replace: '[9, 9, 9, 9], need =>',
  }),
  without(
    'suspect-for-busy-worker',
    'a worker that has a suspect gets another one',
    '!failureRulesOf(state).isFreeForSuspect(consumer)',
  ),
  without('ignores-moved-groups', 'a job overtakes those of its group in the former shard', 'queue.isShut'),
  without('ignores-moved-consumers', 'a moved queue does not wait for its consumers', 'queue.waitsUntilMs > WAIT_OVER'),
  without(
    'ignores-moved-rate',
    'both shards of a moved queue deliver at its rate',
    'leftFor(state, queue, getter) > 0',
    {
      file: 'src/queue/rules/delivering/consumer-commands.ts',
    },
  ),
  without(
    'consumer-ignores-regrouping',
    'consumers get jobs while their queue lines up its groups',
    'queue.isRegrouping',
    {
      file: 'src/queue/rules/delivering/checkout.ts',
      // Jobs that need a release have no order at this time, so that the search for the first one would not end.
      replace: 'queue.isRegrouping && queue.messages.reserved > 0',
      also: [REGROUPING],
    },
  ),
  without(
    'getter-ignores-regrouping',
    'a worker that polls gets jobs while its queue lines up its groups',
    "if (queue.isRegrouping) return 'late';",
    {
      file: 'src/queue/rules/delivering/consumer-commands.ts',
      replace: '',
      also: [REGROUPING],
    },
  ),
  without(
    'ignores-busy-group',
    'a second job of a group is delivered',
    'queue.grouped !== undefined || queue.queuedIds !== undefined',
    {
      file: 'src/queue/rules/arriving/enqueue.ts',
    },
  ),
  without('ignores-pause', 'a paused queue delivers', 'queue.pausedMs !== undefined'),
  without('ignores-rate', 'a queue delivers above its rate', 'rateAllows(state, queue)', { replace: 'true' }),
  without('ignores-outage', 'a queue with an open circuit delivers', "kind === 'suspects');", {
    replace: "kind === 'suspects') && kind !== 'ready';",
  }),
  without('suspects-ignore-outage', 'a queue with an open circuit delivers its suspects', 'circuit?.isOpen === true', {
    file: 'src/queue/rules/failing/failure-rules.ts',
    replace: 'circuit?.isOpen === true && !areSuspects',
    also: [
      {
        file: 'src/queue/rules/failing/failure-rules.ts',
        find: 'holdsBack: ({ circuit })',
        replace: 'holdsBack: ({ circuit }, areSuspects)',
      },
    ],
  }),
  without('probes-without-pause', 'probes follow each other at once', 'circuit.nextProbeMs > state.timeMs'),
  without('consumer-needs-no-permit', 'consumers pass a shared limit', 'takePermit(state, queue)', { replace: 'true' }),
  without('getter-needs-no-permit', 'workers that poll pass a shared limit', 'takePermitForGet(state, queue)', {
    replace: 'true',
  }),
  without(
    'kept-jobs-not-paced',
    'suspects and jobs that need a release do not count for the rate',
    'queue.pace !== undefined',
  ),
  without(
    'probe-not-recorded',
    'a probe does not begin a pause',
    'failureRulesOf(state).probeDelivered(state, queue, consumer, position)',
  ),
  without(
    'share-not-recorded',
    'the jobs of a release do not count for its share',
    'countCanaryDelivery(queue.canary, consumer)',
  ),
];

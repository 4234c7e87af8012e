import type { Mutant } from './mutant.ts';

/** Why messages have failed. */
export const FAILURE_MUTANTS: readonly Mutant[] = [
  {
    name: 'failure-forgotten-in-checkpoint',
    breaks: 'after a restart a queue does not know any more why its messages have failed',
    file: 'src/queue/pages/reference-chunks.ts',
    find: '(storage.failures?.seconds[i] ? TurnField.failed : 0)',
    replace: '0',
    runsMax: 100,
  },
  {
    name: 'reason-of-others-forgotten',
    breaks: 'a reason is given up with the first message that leaves, though others have it',
    file: 'src/queue/state/queue-failures.ts',
    find: '    if (number !== NONE && --this.#uses[number - 1]! === 0) this.#used--;',
    replace: '    if (number !== NONE) this.#uses[number - 1] = 0;',
    runsMax: 100,
  },
  {
    name: 'suspect-stops-other-jobs',
    breaks: 'other jobs wait while a queue has suspects',
    file: 'src/queue/rules/delivering/checkout.ts',
    find: 'if (!consumer || isPaused) return true;',
    replace: 'if (!consumer || isPaused || queue.messages.suspects > 0) return true;',
    runsMax: 300,
  },
  {
    name: 'orderly-end-fails-all',
    breaks: 'a consumer that ends in an orderly manner fails all of its messages, not only a suspect',
    file: 'src/queue/rules/failing/isolation.ts',
    find: 'storage.isSuspect(i) || !maySuspect(consumer, storage, i)',
    replace: 'true',
    runsMax: 300,
  },
];

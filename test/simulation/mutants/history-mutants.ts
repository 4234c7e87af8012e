import type { Mutant } from './mutant.ts';

/** Histories that miss something of what came, or have something that never did. */
export const HISTORY_MUTANTS: readonly Mutant[] = [
  {
    name: 'message-missing-in-history',
    breaks: 'now and then a message is in a queue and not in its history',
    file: 'src/queue/rules/arriving/enqueue.ts',
    find: 'if (queue.history !== undefined) {',
    replace: 'if (queue.history !== undefined && length % 7 > 0) {',
    runsMax: 60,
  },
  {
    name: 'ended-history-goes-on',
    breaks: 'what comes after the end of a history is in it',
    file: 'src/queue/rules/remembering/history.ts',
    find: 'queue.history = undefined;',
    replace: 'queue.history = history;',
    runsMax: 400,
  },
  {
    name: 'history-not-found-after-restart',
    breaks: 'after a restart or a snapshot queues write into no history any more (R14)',
    file: 'src/queue/rules/restore.ts',
    find: 'if (queue.config.history !== undefined) queue.history =',
    replace: 'if (queue.config.history?.maxBytes !== undefined) queue.history =',
    runsMax: 100,
  },
];

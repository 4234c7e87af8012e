import type { Mutant } from './mutant.ts';

/** Queues that tell something wrong of a message. */
export const TRACKING_MUTANTS: readonly Mutant[] = [
  {
    name: 'tracked-id-forgotten-in-checkpoint',
    breaks: 'after a restart or a snapshot a message that waits is unknown',
    file: 'src/queue/pages/reference-chunks.ts',
    find: "storage.idColumn('tracked').set([from.u32(), from.u32(), from.u32()], i * 3);",
    replace: 'from.skip(12);',
    runsMax: 400,
  },
  {
    name: 'runtime-forgotten-in-checkpoint',
    breaks: 'after a restart or a snapshot, the time that an ended job took is unknown',
    file: 'src/queue/pages/end-page.ts',
    find: 'page.#runtimes[slot] = from.u32();',
    replace: 'from.skip(4);',
    runsMax: 600,
  },
  {
    name: 'returned-message-done',
    breaks: 'a message that its consumer has rejected is done',
    file: 'src/queue/rules/leaving/give-up.ts',
    find: 'trackEnd(state, queue, chunk, i, reason, attempt,',
    replace: "trackEnd(state, queue, chunk, i, 'done', attempt,",
    runsMax: 400,
  },
  {
    name: 'progress-not-delivered',
    breaks: 'a message comes without the progress that an earlier consumer has saved',
    file: 'src/cluster/shard/delivery-pipeline.ts',
    find: 'const notes = this.#notesOf(consumer, list.numbers[i]!);',
    replace: 'const notes = undefined;',
    runsMax: 300,
  },
  {
    name: 'result-of-an-earlier-message',
    breaks: 'a new message has the result of an earlier one with its id',
    file: 'src/queue/rules/remembering/results.ts',
    find: 'if (queue.config.track === undefined || state.histories.size === 0) return;',
    replace: 'if (queue.config.track !== undefined) return;',
    runsMax: 600,
  },
];

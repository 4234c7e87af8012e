import type { Mutant } from './mutant.ts';

/** Queues that take a message twice, or not at all. */
export const DEDUPLICATION_MUTANTS: readonly Mutant[] = [
  {
    name: 'ids-forgotten-in-checkpoint',
    breaks: 'after a restart or a snapshot a queue takes duplicates of the messages that it has (R14)',
    file: 'src/queue/pages/reference-chunks.ts',
    find: 'if ((flagged & IDENTIFIED) !== 0) storage.idColumn().set([from.u32(), from.u32(), from.u32()], i * 3);',
    replace: 'if ((flagged & IDENTIFIED) !== 0) from.skip(12);',
    runsMax: 400,
  },
  {
    name: 'acknowledged-id-known',
    breaks: 'a queue that may have only one job of a kind at a time takes none after the first',
    file: 'src/queue/rules/leaving/drop-reference.ts',
    find: 'if (ids !== undefined) forgetId(state, chunk, i);',
    replace: 'if (ids !== undefined && i > 0) forgetId(state, chunk, i);',
    runsMax: 400,
  },
  {
    name: 'last-change-not-awaited',
    breaks: 'two consumers have messages with the same id in a queue that keeps the last one',
    file: 'src/queue/rules/waiting/waiting.ts',
    find: 'if (queue.isFollower(chunk.positionAt(i))) return NEVER;',
    replace: '',
    runsMax: 400,
  },
  {
    name: 'last-change-forgotten',
    breaks: 'a change that comes while a consumer has the earlier one is never delivered',
    file: 'src/queue/rules/waiting/waiting.ts',
    find: 'if (follower !== undefined) takeTurnOf(state, queue!, follower);',
    replace: '',
    runsMax: 400,
  },
];

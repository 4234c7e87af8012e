import type { Mutant } from './mutant.ts';

/** Work that one entry leaves to the next (R21). */
export const LEFT_OVER_MUTANTS: readonly Mutant[] = [
  {
    name: 'left-over-settlement-overtaken',
    breaks: 'a consumer is closed before its settlements that were left over: what was settled comes again',
    file: 'src/queue/rules/settling/settlement.ts',
    find: 'state.pending.returns.push(work);',
    replace:
      "if (work.kind === 'close') state.pending.returns.unshift(work);\n  else state.pending.returns.push(work);",
    runsMax: 400,
  },
  {
    name: 'left-over-work-waits',
    breaks: 'work that was left over waits until a client sends another command',
    file: 'src/queue/shard-reader.ts',
    find: 'return !this.state.pending.isEmpty || isExpiryDue(this.state);',
    replace: 'return isExpiryDue(this.state);',
    runsMax: 300,
  },
  {
    name: 'left-over-work-forgotten-in-checkpoint',
    breaks: 'settlements that were left over are not part of a checkpoint',
    file: 'src/queue/rules/restore.ts',
    find: 'for (const work of this.#pending.returns) pending.returns.push(this.#returnWork(work, bySerial));',
    replace: '',
    runsMax: 200,
  },
];

import type { Mutant } from './mutant.ts';

/** Dead letters on their way from one shard to another. */
export const DEAD_LETTER_MUTANTS: readonly Mutant[] = [
  {
    name: 'dead-letter-enters-twice',
    breaks: 'a dead letter that another leader has sent before enters its queue once more (R29)',
    file: 'src/queue/rules/arriving/repeats.ts',
    find: 'if (!letters.has(repeatId.source, repeatId.number)) return undefined;',
    replace: 'if (repeatId.number > 0) return undefined;',
    runsMax: 300,
  },
  {
    name: 'dead-letter-dropped-untaken',
    breaks: 'a dead letter without a queue that would take it counts as delivered (R29)',
    file: 'src/cluster/shard/dead-letter-sender.ts',
    find: "if (result === 'delivered') return DeadLetterEnd.delivered;",
    replace: "if (result !== 'cycle') return DeadLetterEnd.delivered;",
    runsMax: 300,
  },
  {
    name: 'dead-letters-left-to-former-leader',
    breaks: 'a new leader sends only the last of the dead letters that an earlier one had under way (R29)',
    file: 'src/cluster/shard/dead-letter-sender.ts',
    find: 'tried: box.firstNumber - 1,',
    replace: 'tried: box.lastNumber - 1,',
    runsMax: 200,
  },
  {
    name: 'lost-message-uncounted',
    breaks: 'a queue does not count what it gives up without a dead-letter exchange',
    file: 'src/queue/rules/leaving/give-up.ts',
    find: 'totals.giveUp(reason);',
    replace: 'if (isKept) totals.giveUp(reason);',
    runsMax: 100,
  },
  {
    name: 'totals-forgotten-in-checkpoint',
    breaks: 'after a restart a queue counts the ends of its messages from 0',
    file: 'src/queue/state/queue-state.ts',
    find: 'if (this.totals?.isKept) this.totals.encode(out);',
    replace: 'if (this.totals?.isKept && this.id === 0) this.totals.encode(out);',
    runsMax: 100,
  },
  {
    name: 'aside-dead-letters-forgotten-in-checkpoint',
    breaks: 'dead letters that were set aside are gone after a restart (R14)',
    file: 'src/queue/state/shard-state.ts',
    find: 'yield* box.aside.pages();',
    replace: '',
    also: [
      {
        file: 'src/queue/state/dead-letters.ts',
        find: '    tracker.touch(page);\n    page.add(deadLetter);',
        replace: '    page.add(deadLetter);',
      },
    ],
    runsMax: 300,
  },
  {
    name: 'aside-dead-letters-never-tried',
    breaks: 'dead letters that were set aside stay where they are when there is a way for them (R29)',
    file: 'src/cluster/shard/dead-letter-sender.ts',
    find: 'if (nowMs < probe.retryMs || probe.numbers.size > 0) continue;',
    replace: 'if (nowMs < probe.retryMs || probe.passed >= 0) continue;',
    runsMax: 300,
  },
];

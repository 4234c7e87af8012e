import type { Mutant } from './mutant.ts';

/** Settings of queues: the priorities of their messages, and changes of settings. */
export const SETTINGS_MUTANTS: readonly Mutant[] = [
  {
    name: 'urgent-message-waits',
    breaks: 'a message with a higher priority than all others is handed out when these are gone',
    file: 'src/queue/state/message-list.ts',
    find: 'if (list.priority > this.#list.priority || this.#list.isEmpty) this.#list = list;',
    replace: 'if (this.#list.isEmpty) this.#list = list;',
    runsMax: 300,
  },
  {
    name: 'priority-forgotten-after-restart',
    breaks: 'a replica that restarts has forgotten the priorities of the messages that wait',
    file: 'src/queue/pages/reference-chunks.ts',
    find: 'const priority = (flagged & PRIORITIZED) === 0 ? 0 : from.u8();',
    replace: 'const priority = (flagged & PRIORITIZED) === 0 ? 0 : from.u8() * 0;',
    runsMax: 300,
  },
  {
    name: 'urgent-message-dropped',
    breaks: 'a queue that is too long drops a message of the highest priority',
    file: 'src/queue/rules/arriving/length-limit.ts',
    find: ': messages.leastWanted;',
    replace: ': messages.firstReady;',
    runsMax: 800,
  },
  {
    name: 'older-settings-win',
    breaks: 'settings that arrive late replace newer ones',
    file: 'src/queue/rules/managing/change-settings.ts',
    find: 'if (revision <= (config.revision ?? 0)) return;',
    replace: 'if (revision === (config.revision ?? 0)) return;',
    runsMax: 300,
  },
];

import type { Mutant } from './mutant.ts';

const ZEROS = {
  breaks: 'recovery gets zeros for the bytes that the disk cannot read, and does not know it (R11)',
  file: 'src/storage/journal/journal-recovery.ts',
  find: 'const reading = readJournal(files, options);',
  replace: `const disk = files;
  files = {
    list: () => disk.list(),
    read: (name, position, length) => {
      try {
        return disk.read(name, position, length);
      } catch {
        return new Uint8Array(Math.max(0, Math.min(length, disk.list().find(file => file.name === name)!.bytes - position)));
      }
    },
  };
  const reading = readJournal(files, options);`,
};

/** `test/standalone/simulate-journal.ts` must notice each of them. */
export const JOURNAL_MUTANTS: readonly Mutant[] = [{ name: 'read-errors-are-zeros-in-journal', ...ZEROS, runsMax: 50 }];

/** `test/standalone/simulate-read-errors.ts` must notice each of them. */
export const READ_ERROR_MUTANTS: readonly Mutant[] = [
  { name: 'read-errors-are-zeros-in-cluster', ...ZEROS, runsMax: 30 },
  {
    name: 'read-errors-damage-only-replica',
    breaks: 'a running node takes a read error in the only copy of a message for its loss (R11)',
    file: 'src/node/store/group-store.ts',
    find: 'if (readError === undefined) return false;',
    replace: 'if (readError === undefined || this.#isOnlyReplica(group)) return false;',
    runsMax: 60,
  },
];

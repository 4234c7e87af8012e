import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../../src/lib/ids.ts';
import { recoverJournal } from '../../../../src/storage/journal/journal-recovery.ts';
import { END_FILE, segmentFile } from '../../../../src/storage/journal/journal-work.ts';
import {
  A,
  appending,
  B,
  basing,
  disk,
  drain,
  entry,
  OPTIONS,
  open,
  recovered,
} from '../../../harness/storage/journal-fixture.ts';
import { recordsOf } from '../../../harness/storage/segment-records.ts';
import type { SimulatedFiles } from '../../../harness/storage/simulated-files.ts';

const PAGE_BYTES = 4096;
const LARGE = { ...OPTIONS, segmentBytesMax: 8 * PAGE_BYTES };
const [OLDER, NEWEST] = [segmentFile(1), segmentFile(2)];
const WHOLE = { from: 0, to: Number.POSITIVE_INFINITY };
const ENTRIES = 50;

/** A journal of two segments whose node has stopped in order. */
function stopped(): SimulatedFiles {
  const files = disk();
  const journal = open(files, LARGE);
  journal.append([basing(A, 0, 0), basing(B, 0, 0)]);
  journal.append([{ ...appending(A), hardState: { term: 7, vote: nodeId(2), commit: 0 } }]);
  for (let index = 1; index <= ENTRIES; index++) {
    journal.append([appending(A, entry(index, 900))]);
    drain(journal, files);
  }
  files.perform(journal.takeLastWork()!);
  return files;
}

function lastPage(files: SimulatedFiles, name: string) {
  const { position } = recordsOf(files, name).at(-1)!;
  const from = position - (position % PAGE_BYTES);
  return { from, to: from + PAGE_BYTES };
}

const FAULTS: [string, string, (files: SimulatedFiles) => typeof WHOLE][] = [
  ['the last page', NEWEST, files => lastPage(files, NEWEST)],
  ['the newest file', NEWEST, () => WHOLE],
  ['an older file', OLDER, () => WHOLE],
  ['the index of an older file', OLDER, files => lastPage(files, OLDER)],
  ['the file that notes the end', END_FILE, () => WHOLE],
];

describe.each(FAULTS)('a journal in which the disk cannot read %s', (_, name, place) => {
  const failing = (files: SimulatedFiles): SimulatedFiles => {
    files.failReads(name, place(files));
    return files;
  };

  it('is not recovered', () => {
    expect(() => recoverJournal(failing(stopped()), LARGE)).toThrow(`EIO: i/o error, read '${name}'`);
  });

  it('is whole when the disk works again', () => {
    const files = failing(stopped());
    expect(() => open(files, LARGE)).toThrow('EIO');
    files.endReadFaults();
    const { groups, report } = recovered(files, LARGE);
    expect([groups.find(({ group }) => group === A)!.log.at(-1)!.last, report.damages]).toEqual([ENTRIES, []]);
  });
});

it('never writes the last batch again with other bytes, whichever read fails', () => {
  const outcomes = new Set<string>();
  for (let after = 0; after < 12; after++) {
    const files = stopped();
    files.failReads(NEWEST, { ...lastPage(files, NEWEST), after });
    try {
      open(files, LARGE);
      outcomes.add('started');
    } catch (error) {
      outcomes.add((error as NodeJS.ErrnoException).code ?? String(error));
    }
    files.endReadFaults();
    const { groups, report } = recovered(files, LARGE);
    expect([groups.find(({ group }) => group === A)!.log.at(-1)!.last, report.damages]).toEqual([ENTRIES, []]);
  }
  expect([...outcomes]).toEqual(['EIO', 'started']);
});

it('does not take a journal of which it can read nothing for an unused one', () => {
  const files = stopped();
  files.remove(NEWEST);
  files.failReads(OLDER, WHOLE);
  expect(() => recoverJournal(files, LARGE)).toThrow('EIO');
});

it('deletes a dead segment with a read error, which would be a bad spare', () => {
  const files = stopped();
  const journal = open(files, LARGE);
  journal.space.readFailed(1);
  journal.append([basing(A, ENTRIES)]);
  drain(journal, files);
  expect(
    files
      .list()
      .map(({ name }) => name)
      .sort(),
  ).toEqual([NEWEST, END_FILE]);
});

import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../../src/lib/ids.ts';
import { SeededRandom } from '../../../../src/lib/random.ts';
import type { Journal } from '../../../../src/storage/journal/journal.ts';
import { recoverJournal } from '../../../../src/storage/journal/journal-recovery.ts';
import { segmentFile } from '../../../../src/storage/journal/journal-work.ts';
import { RecordType } from '../../../../src/storage/journal/record-codec.ts';
import {
  A,
  appending,
  B,
  basing,
  disk,
  drain,
  entry,
  fill,
  MEMBERSHIP,
  OPTIONS,
  open,
  recovered,
} from '../../../harness/storage/journal-fixture.ts';
import { recordsOf } from '../../../harness/storage/segment-records.ts';
import { SimulatedFiles } from '../../../harness/storage/simulated-files.ts';

describe('recovery of the journal', () => {
  it('finds hard state, base, membership and log of every group', () => {
    const files = disk();
    const journal = open(files);
    const hardState = { term: 4, vote: nodeId(3), commit: 2 };
    journal.append([{ ...appending(A, entry(1), entry(2), entry(3, 10, 4)), hardState }, appending(B, entry(1))]);
    journal.append([basing(A, 2)]);
    drain(journal, files);
    files.crash('power');
    const { groups, report } = recovered(files);
    expect(report.damages).toEqual([]);
    expect(groups.find(group => group.group === A)).toMatchObject({
      hardState,
      base: { last: { term: 1, index: 2 }, membership: MEMBERSHIP, generation: 0 },
      log: [{ term: 4, first: 3, last: 3 }],
      damaged: false,
    });
    expect(groups.find(group => group.group === B)?.log).toEqual([{ term: 1, first: 1, last: 1 }]);
  });

  it('makes durable what was only in the system memory before anything is said about it', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1))]);
    const work = journal.takeWork()!;
    files.perform({ ...work, operations: work.operations.filter(one => one.do === 'write') });
    files.crash('process');
    expect(recovered(files).groups[0]!.log).toHaveLength(1);
    open(files);
    files.crash('power');
    expect(recovered(files).groups[0]!.log).toHaveLength(1);
  });

  it.each(['failed', 'full'] as const)('writes again what a sync has not written: %s', outcome => {
    for (let seed = 1; seed <= 20; seed++) {
      const files = new SimulatedFiles(new SeededRandom(seed));
      const journal = open(files);
      journal.append([appending(A, entry(1))]);
      files.nextSync = outcome;
      expect(files.perform(journal.takeWork()!).outcome).toBe(outcome);
      const found = recovered(files).groups[0]!.log;
      open(files);
      files.crash('power');
      const { groups, report } = recovered(files);
      expect(groups[0]!.log, `seed ${seed}`).toEqual(found);
      expect(report.damages).toEqual([]);
    }
  });

  it('writes the last batch as it was', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2, 2000), entry(3, 0)), appending(B, entry(1, 7))]);
    drain(journal, files);
    const [{ name, bytes }] = files.list() as [{ name: string; bytes: number }];
    const before = files.read(name, 0, bytes);
    const { operations } = recovered(files).journal.takeWork()!;
    expect(operations[0]).toMatchObject({ do: 'write', file: name });
    files.perform({ number: 1, operations: operations.slice(0, 2) });
    expect(files.read(name, 0, bytes)).toEqual(before);
  });

  it('forgets bodies of a transfer that was not installed', () => {
    const files = disk();
    const journal = open(files);
    journal.appendBody(A, 1, entry(7, 30, 3));
    drain(journal, files);
    const { journal: again } = recovered(files);
    expect(again.locate(A, 7)).toBeUndefined();
  });

  it('finds bodies of the generation that was installed', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2))]);
    journal.appendBody(A, 1, entry(2, 30, 3));
    journal.appendBody(A, 1, entry(7, 31, 3));
    expect(journal.locate(A, 7)).toBeUndefined();
    const base = { last: { term: 3, index: 9 }, membership: MEMBERSHIP, generation: 1 };
    journal.append([{ group: A, hardState: undefined, entries: [entry(10, 10, 3)], base }]);
    drain(journal, files);
    const { journal: again, groups } = recovered(files);
    expect(groups[0]).toMatchObject({ base, log: [{ term: 3, first: 10, last: 10 }] });
    expect(again.locate(A, 2)).toMatchObject({ term: 3, length: 30 });
    expect(again.locate(A, 7)).toMatchObject({ term: 3, length: 31 });
  });

  it('takes a last batch that is not whole for torn, one before it for damaged', () => {
    const torn = disk();
    const first = open(torn);
    first.append([appending(A, entry(1))]);
    drain(first, torn);
    const end = torn.list()[0]!.bytes;
    torn.flipBit('000000000001.segment', end - 100, 0);
    expect(recovered(torn).report.damages).toEqual([]);

    const damaged = disk();
    const second = open(damaged);
    second.append([appending(A, entry(1))]);
    drain(second, damaged);
    const idle = second.takeIdleWork()!;
    damaged.perform(idle);
    for (const bit of [0, 1, 2]) damaged.flipBit('000000000001.segment', end - 100, bit);
    const { report, lost } = recovered(damaged);
    expect(report.damages).not.toEqual([]);
    expect(lost).toMatchObject([{ group: A, index: 1 }]);
  });

  it('remembers damage over restarts until the group has been filled again', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1))]);
    journal.setDamaged(A, true);
    drain(journal, files);
    const again = open(files);
    expect(again.group(A)?.damaged).toBe(true);
    again.setDamaged(A, false);
    drain(again, files);
    expect(recovered(files).groups[0]!.damaged).toBe(false);
  });

  it('notices a segment that is gone', () => {
    const files = disk();
    const journal = open(files);
    fill(journal, A, 1, 20);
    drain(journal, files);
    files.remove('000000000002.segment');
    const { groups, report } = recovered(files);
    expect(groups[0]!.damaged).toBe(true);
    expect(report.damages).toHaveLength(1);
  });

  describe('after an orderly stop', () => {
    const stop = (journal: Journal, files: SimulatedFiles): void => {
      for (const take of [() => journal.takeIdleWork(), () => journal.takeLastWork()]) {
        const work = take()!;
        files.perform(work);
        journal.workCompleted(work.number);
      }
    };
    const stopped = (): SimulatedFiles => {
      const files = disk();
      const journal = open(files);
      journal.append([basing(A, 0, 0), basing(B, 0, 0), appending(B, entry(1))]);
      drain(journal, files);
      for (let index = 1; index <= 5; index++) {
        journal.append([appending(A, entry(index))]);
        drain(journal, files);
      }
      stop(journal, files);
      return files;
    };
    const ends = (files: SimulatedFiles) =>
      recovered(files)
        .groups.toSorted((a, b) => a.group - b.group)
        .map(({ log, damaged }) => `${log.at(-1)?.last ?? 0}${damaged ? ' damaged' : ''}`);

    it('finds everything', () => {
      const files = stopped();
      expect(ends(files)).toEqual(['5', '1']);
      expect(recovered(files).report.damages).toEqual([]);
    });

    it('notices that the newest file was cut, and which groups have lost entries, at each start', () => {
      const records = recordsOf(stopped(), segmentFile(1));
      const first = records.find(({ type, group }) => type === RecordType.entry && group === A)!;
      for (let { position } = first; ends(cutAt(position))[0] !== '5'; position += 50) {
        const files = cutAt(position);
        expect(ends(files), `at ${position}`).toEqual([expect.stringMatching(/^[0-4] damaged$/), '1']);
        expect(recovered(files).report.damages.join()).toMatch(/group 1: entr.* (to )?5 (is|are) missing/);
        const journal = open(files);
        journal.append([appending(B, entry(2))]);
        drain(journal, files);
        const again = recovered(files);
        expect(again.report.damages).toEqual([]);
        expect(ends(files)).toEqual([expect.stringMatching(/damaged$/), '2']);
      }
    });

    const cutAt = (position: number): SimulatedFiles => {
      const files = stopped();
      files.cut(segmentFile(1), position);
      return files;
    };

    it('notices that the newest file is missing', () => {
      const files = stopped();
      const journal = open(files);
      fill(journal, A, 6, 20);
      drain(journal, files);
      stop(journal, files);
      const newest = files
        .list()
        .map(({ name }) => name)
        .filter(name => name.endsWith('.segment'))
        .sort()
        .at(-1)!;
      files.remove(newest);
      expect(ends(files)).toEqual([expect.stringMatching(/damaged$/), '1']);
      open(files);
      expect(recovered(files).report.damages).toEqual([]);
    });
  });

  it('refuses a directory in which no state of the groups is left', () => {
    const files = disk();
    const journal = open(files);
    fill(journal, A, 1, 3);
    drain(journal, files);
    fill(journal, A, 4, 5);
    drain(journal, files);
    for (const bit of [1, 2, 3]) files.flipBit('000000000001.segment', 4, bit);
    expect(recoverJournal(files, OPTIONS).ok).toBe(false);
  });
});

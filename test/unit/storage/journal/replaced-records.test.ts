import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../../src/lib/ids.ts';
import type { GroupWrite } from '../../../../src/raft/log-store.ts';
import { EntryKind } from '../../../../src/raft/messages.ts';
import type { Journal } from '../../../../src/storage/journal/journal.ts';
import { segmentFile } from '../../../../src/storage/journal/journal-work.ts';
import { RecordType } from '../../../../src/storage/journal/record-codec.ts';
import {
  damage,
  installed,
  isEntry,
  isIndex,
  rotate,
  state,
  withoutIndex,
} from '../../../harness/storage/journal-damage.ts';
import {
  A,
  appending,
  B,
  basing,
  disk,
  drain,
  entry,
  MEMBERSHIP,
  open,
  recovered,
} from '../../../harness/storage/journal-fixture.ts';
import type { SimulatedFiles } from '../../../harness/storage/simulated-files.ts';

describe('damage of the journal', () => {
  it('does not bring back an entry at or below the base whose successor is lost', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2, 100, 1))]);
    journal.append([appending(A, entry(2, 100, 2), entry(3, 100, 2)), appending(B, entry(1))]);
    rotate(journal, files);
    journal.append([basing(A, 3, 2)]);
    drain(journal, files);
    damage(files, 1, isEntry(A, 2, 2), isIndex);
    const { journal: again, groups } = recovered(files);
    const isDamaged = groups.find(({ group }) => group === A)!.damaged;
    expect(isDamaged || again.locate(A, 2)?.term !== 1).toBe(true);
  });

  it('does not bring back an entry in whose place a lost body of a snapshot stood', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2, 100, 1)), appending(B, entry(1))]);
    journal.appendBody(A, 1, entry(2, 100, 3));
    journal.append([installed(A, 1, 9, 3)]);
    rotate(journal, files);
    expect(journal.locate(A, 2)).toMatchObject({ term: 3 });
    damage(files, 1, ({ type }) => type === RecordType.body, isIndex);
    const { journal: again, groups } = recovered(files);
    const isDamaged = groups.find(({ group }) => group === A)!.damaged;
    expect(isDamaged || again.locate(A, 2)?.term !== 1).toBe(true);
  });

  it('ends the log before an entry that a body has replaced, if the installation of that snapshot is lost', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2), entry(3))]);
    rotate(journal, files);
    journal.appendBody(A, 1, entry(2, 100, 3));
    journal.append([installed(A, 1, 9, 3)]);
    drain(journal, files);
    files.perform(journal.takeIdleWork()!);
    damage(files, 2, ({ type }) => type === RecordType.base);
    for (let restart = 1; restart <= 3; restart++) {
      const { log, damaged } = recovered(files).groups.find(({ group }) => group === A)!;
      expect({ restart, log, damaged }).toEqual({ restart, log: [{ term: 1, first: 1, last: 1 }], damaged: true });
      rotate(open(files), files);
    }
  });

  /** Ends segment 2, whose messages have been moved, so that it goes; segment 1 stays for a message of B. */
  function cleanSecond(
    journal: Journal,
    files: SimulatedFiles,
    last: { term: number; index: number },
    generation: number,
  ): void {
    journal.space.accounted(A);
    journal.space.addLive(B, 1, 100);
    journal.space.addLive(A, last.index, 50);
    rotate(journal, files);
    journal.space.cleaned({ segment: 2, account: 0 });
    journal.append([
      { group: A, hardState: undefined, entries: [], base: { last, membership: MEMBERSHIP, generation } },
    ]);
    journal.space.checkpointed(A, last.index);
    drain(journal, files);
    rotate(journal, files);
    expect(files.list().some(({ name }) => name === segmentFile(2))).toBe(false);
    expect(files.list().some(({ name }) => name === segmentFile(1))).toBe(true);
    expect(journal.locate(A, last.index)).toBeUndefined();
  }

  it('does not bring back what was replaced by a record that is void itself', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2), entry(3), entry(4)), appending(B, entry(1))]);
    journal.append([appending(A, entry(2, 100, 2))]);
    rotate(journal, files);
    journal.append([appending(A, entry(2, 100, 3), entry(3, 100, 3), entry(4, 100, 3))]);
    cleanSecond(journal, files, { term: 3, index: 4 }, 0);
    expect(recovered(files).journal.locate(A, 4)).toBeUndefined();
    const again = withoutIndex(files);
    expect(again.locate(A, 4)).toBeUndefined();
  });

  it('does not bring back what a base had taken away', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2), entry(3), entry(4), entry(5)), appending(B, entry(1))]);
    journal.append([installed(A, 1, 3, 2)]);
    rotate(journal, files);
    journal.append([appending(A, entry(4, 100, 2), entry(5, 100, 2))]);
    cleanSecond(journal, files, { term: 2, index: 5 }, 1);
    expect(recovered(files).journal.locate(A, 5)).toBeUndefined();
    const again = withoutIndex(files);
    expect(again.locate(A, 5)).toBeUndefined();
  });

  it('does not bring back what a log had before it started again', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2), entry(3)), appending(B, entry(1))]);
    journal.append([basing(A, 1)]);
    // As `RefilledJournal` does; then a snapshot with message 2 among the stragglers: there is no record to hide them.
    journal.append([installed(A, 1, 0, 0)]);
    expect(journal.locate(A, 2)).toBeUndefined();
    journal.append([installed(A, 3, 9, 5)]);
    rotate(journal, files);
    expect(recovered(files).journal.locate(A, 2)).toBeUndefined();
    const again = withoutIndex(files);
    expect(again.locate(A, 2)).toBeUndefined();
  });

  it('of nothing: what a body has replaced does not come back when its segment has gone', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1, 100, 1)), appending(B, entry(1))]);
    rotate(journal, files);
    journal.appendBody(A, 1, entry(1, 100, 2));
    rotate(journal, files);
    journal.append([installed(A, 1, 3, 2)]);
    journal.space.accounted(A);
    journal.space.addLive(B, 1, 100);
    journal.space.addLive(A, 1, 100);
    expect(journal.locate(A, 1)).toMatchObject({ term: 2, segment: 2 });
    journal.space.cleaned({ segment: 2, account: 0 });
    drain(journal, files);
    expect(files.list().map(({ name }) => name)).not.toContain(segmentFile(2));
    expect(journal.locate(A, 1)).toBeUndefined();
    expect(recovered(files).journal.locate(A, 1)).toBeUndefined();
  });

  it('of nothing: bodies that were abandoned do not come back with a later generation', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2), entry(3))]);
    journal.appendBody(A, 2, { kind: EntryKind.empty, index: 3, term: 0, payload: new Uint8Array(0) });
    journal.abandonBodies(A, 2);
    journal.appendBody(A, 3, entry(7));
    journal.append([installed(A, 3, 9, 1)]);
    drain(journal, files);
    expect(journal.locate(A, 3)).toMatchObject({ length: 100 });
    expect(recovered(files).journal.locate(A, 3)).toMatchObject({ length: 100 });
  });
});

it('never says that entries are committed which were to be replaced, wherever a segment ends', () => {
  const write: GroupWrite = { ...appending(A, entry(3, 100, 2)), hardState: { term: 2, vote: nodeId(2), commit: 3 } };
  for (let before = 0; before < 70; before++) {
    for (let done = 0; ; done++) {
      const files = disk();
      const journal = open(files);
      journal.append([appending(A, entry(1), entry(2), entry(3), entry(4))]);
      for (let i = 0; i < before; i++) journal.append([state(B, 9, i)]);
      drain(journal, files);
      journal.append([write]);
      const work = journal.takeWork()!;
      // The power goes between two operations.
      files.perform({ ...work, operations: work.operations.slice(0, done) });
      const found = recovered(files).groups.find(({ group }) => group === A)!;
      if (found.hardState.commit >= 3) expect(found.log.at(-1)).toMatchObject({ term: 2, last: 3 });
      if (done === work.operations.length) break;
    }
  }
});

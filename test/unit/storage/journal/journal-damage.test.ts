import { describe, expect, it } from 'vitest';
import { type GroupId, groupId, nodeId } from '../../../../src/lib/ids.ts';
import { EntryKind } from '../../../../src/raft/messages.ts';
import { isGivenUp, markMissing } from '../../../../src/replication/replica/given-up.ts';
import { assessReplica, recoverReplica } from '../../../../src/replication/replica/replica-start.ts';
import type { Journal } from '../../../../src/storage/journal/journal.ts';
import { segmentFile } from '../../../../src/storage/journal/journal-work.ts';
import { type RecordHeader, RecordType } from '../../../../src/storage/journal/record-codec.ts';
import { expectToReach } from '../../../harness/expect-to-reach.ts';
import {
  C,
  damage,
  damagedOf,
  installed,
  isEntry,
  isIndex,
  rotate,
  SEALED,
  state,
  wreck,
} from '../../../harness/storage/journal-damage.ts';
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
import { StoreLife } from '../../../harness/storage/store-life.ts';

describe('damage of the journal', () => {
  it('is noticed where the index is lost, too: the entry that is lost may have replaced one that is there', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2, 100, 1))]);
    journal.append([appending(A, entry(2, 100, 2), entry(3, 100, 2)), appending(B, entry(1))]);
    rotate(journal, files);
    damage(files, 1, isIndex);
    expect(recovered(files).groups.find(({ group }) => group === A)!.log).toEqual([
      { term: 1, first: 1, last: 1 },
      { term: 2, first: 2, last: 3 },
    ]);
    damage(files, 1, isEntry(A, 2, 2));
    expect(damagedOf(files)).toEqual({ [A]: true, [B]: false });
  });

  it('does not void what is there when an index is rebuilt: the segment is whole at the second restart, too', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2, 100, 1))]);
    journal.append([appending(A, entry(2, 100, 2), entry(3, 100, 2)), appending(B, entry(1))]);
    rotate(journal, files);
    damage(files, 1, isIndex);
    const again = open(files);
    expect(recovered(files).report.damages).toEqual([]);
    rotate(again, files);
    expect(recovered(files).report.damages).toEqual([]);
    expect(damagedOf(files)).toEqual({ [A]: false, [B]: false });
  });

  it('of one group is none of another one, also some restarts later', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(B, entry(1), entry(2, 100, 1)), appending(A, entry(1), entry(2))]);
    journal.append([appending(B, entry(2, 100, 2), entry(3, 100, 2))]);
    drain(journal, files);
    files.perform(journal.takeIdleWork()!);
    damage(files, 1, isEntry(A, 2, 1));
    for (let restart = 1; restart <= 3; restart++) {
      expect({ restart, ...damagedOf(files) }).toEqual({ restart, [A]: true, [B]: false });
      rotate(open(files), files);
    }
  });

  it('is no loss of group 0 if it is the payload of an index, at any restart', () => {
    const Z = groupId(0);
    const files = disk();
    const journal = open(files);
    journal.append([appending(Z, entry(1), entry(2)), appending(B, entry(1))]);
    rotate(journal, files);
    damage(files, 1, isIndex);
    const again = open(files);
    expect(recovered(files).report.damages).toEqual([]);
    rotate(again, files);
    expect(damagedOf(files)).toEqual({ [Z]: false, [B]: false });
  });

  it('is no loss of anybody if it is the header of an index, at any restart', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2)), appending(B, entry(1))]);
    rotate(journal, files);
    const index = recordsOf(files, SEALED).find(isIndex)!;
    wreck(files, 1, index.position + 40);
    const again = open(files);
    expect(recovered(files).report.damages).toEqual([]);
    rotate(again, files);
    expect(damagedOf(files)).toEqual({ [A]: false, [B]: false });
  });

  it('makes a group whose first statement is lost a damaged one, not an unknown one', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1))]);
    drain(journal, files);
    journal.append([{ ...state(C, 7), entries: [entry(1)] }]);
    drain(journal, files);
    journal.append([appending(C, entry(2)), state(C, 8)]);
    drain(journal, files);
    files.perform(journal.takeIdleWork()!);
    damage(files, 1, ({ type, group }) => type === RecordType.groupState && group === C);
    const { groups, report } = recovered(files);
    expect(report.damages).not.toEqual([]);
    expect(
      assessReplica(
        groups.find(({ group }) => group === C),
        'none',
      ).from,
    ).toBe('a-leader');
  });

  it('has a replica wait for a leader when all records of its group are lost, however often the node starts', async () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1))]);
    drain(journal, files);
    journal.append([state(C, 7)]);
    drain(journal, files);
    journal.append([appending(A, entry(2))]);
    drain(journal, files);
    expect(recovered(files).journal.mayMissGroups).toBe(false);
    const isOf = (type: number) => (header: RecordHeader) => header.group === C && header.type === type;
    damage(files, 1, isOf(RecordType.groupState), isOf(RecordType.hardState));
    const logger = { info: () => {}, warn: () => {}, error: () => {} };
    const startOf = async (group: GroupId, isOnlyReplica: boolean, life: StoreLife) => {
      let from: string | undefined;
      void recoverReplica(group, { isOnlyReplica, take() {} }, { store: life.store, logger }).then(
        start => (from = start.from),
      );
      while (from === undefined) {
        await life.settle();
        await new Promise(resolve => setImmediate(resolve));
      }
      return from;
    };
    // These processes end before they know the shards of this node.
    for (let starts = 1; starts < 3; starts++) {
      const life = await StoreLife.begin(files);
      expect([...life.store.recovered.keys()]).not.toContain(C);
      expect(await startOf(C, true, life)).toBe('nowhere');
    }
    const [lost, elsewhere, later] = [C, groupId(4), groupId(5)];
    const life = await StoreLife.begin(files);
    markMissing(
      [A, lost, elsewhere].map(group => ({ group, isHeld: group !== elsewhere })),
      life.store,
    );
    expect([await startOf(lost, true, life), await startOf(later, true, life)]).toEqual(['nowhere', 'nothing']);
    const next = await StoreLife.begin(files);
    expect(next.store.mayMissGroups).toBe(false);
    expect([await startOf(lost, true, next), await startOf(lost, false, next)]).toEqual(['nowhere', 'a-leader']);
    expect([lost, elsewhere].map(group => isGivenUp(next.store.recovered.get(group)))).toEqual([false, true]);
  });

  it('nor makes it unknown one whose statement is lost from the newest head when its first one was reclaimed', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(B, entry(1))]);
    journal.space.addLive(B, 1, 100);
    rotate(journal, files);
    journal.append([{ ...state(C, 7), entries: [entry(1), entry(2)] }]);
    journal.append([basing(C, 2)]);
    rotate(journal, files);
    rotate(journal, files);
    files.perform(journal.takeIdleWork()!);
    const segments = files
      .list()
      .map(({ name }) => name)
      .filter(name => name.endsWith('.segment'))
      .sort();
    const newest = Number.parseInt(segments.at(-1)!, 10);
    expect(segments.slice(0, -1)).toEqual([segmentFile(1)]);
    expect(recovered(files).groups.map(({ group }) => group)).toContain(C);
    damage(files, newest, ({ type, group }) => type === RecordType.groupState && group === C);
    const { groups } = recovered(files);
    expect(
      assessReplica(
        groups.find(({ group }) => group === C),
        'none',
      ).from,
    ).toBe('a-leader');
  });

  it('is not forgotten because the newest segment states otherwise', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2, 100, 1))]);
    journal.append([appending(A, entry(2, 100, 2), entry(3, 100, 2)), appending(B, entry(1))]);
    rotate(journal, files);
    damage(files, 1, isEntry(A, 2, 2));
    damage(files, 2, ({ type, group }) => type === RecordType.groupState && group === B);
    const { groups, lost } = recovered(files);
    expect(groups.find(({ group }) => group === A)!.log).toEqual([
      { term: 1, first: 1, last: 1 },
      { term: 2, first: 2, last: 3 },
    ]);
    expect(lost).toMatchObject([{ group: A, index: 2, term: 2 }]);
  });

  it('of one entry leaves it its place in the log, and everybody else alone', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2), entry(3)), appending(B, entry(1))]);
    drain(journal, files);
    files.perform(journal.takeIdleWork()!);
    damage(files, 1, isEntry(A, 2, 1));
    for (let restart = 1; restart <= 3; restart++) {
      const { groups, lost } = recovered(files);
      expect(lost).toEqual([journal.locate(A, 2)]);
      expect(groups.map(({ damaged, log }) => ({ damaged, log }))).toEqual([
        { damaged: false, log: [{ term: 1, first: 1, last: 3 }] },
        { damaged: false, log: [{ term: 1, first: 1, last: 1 }] },
      ]);
      rotate(open(files), files);
    }
  });

  it('that is unreadable belongs to no other group, as far as a later statement proves it', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2)), appending(B, entry(1)), appending(C, entry(1))]);
    drain(journal, files);
    journal.append([appending(A, entry(3)), appending(C, entry(2))]);
    drain(journal, files);
    journal.append([appending(C, entry(3))]);
    drain(journal, files);
    // The first tells that the last write was synced, the second what every group has.
    for (let quiet = 0; quiet < 3; quiet++) {
      const idle = journal.takeIdleWork()!;
      files.perform(idle);
      journal.workCompleted(idle.number);
    }
    const { position } = recordsOf(files, segmentFile(1)).find(isEntry(A, 3, 1))!;
    for (let at = position; at < position + 120; at += 3) wreck(files, 1, at);
    for (let restart = 1; restart <= 3; restart++) {
      expect({ restart, ...damagedOf(files) }).toEqual({ restart, [A]: true, [B]: false, [C]: false });
      rotate(open(files), files);
    }
  });

  it('that is unreadable may have replaced what lies before it: an entry of another term behind it proves nothing', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2), entry(3))]);
    drain(journal, files);
    journal.append([appending(A, entry(2, 100, 2))]);
    drain(journal, files);
    journal.append([appending(A, entry(3, 100, 2))]);
    drain(journal, files);
    for (let quiet = 0; quiet < 3; quiet++) {
      const idle = journal.takeIdleWork()!;
      files.perform(idle);
      journal.workCompleted(idle.number);
    }
    const { position } = recordsOf(files, segmentFile(1)).find(isEntry(A, 2, 2))!;
    for (let at = position; at < position + 120; at += 3) wreck(files, 1, at);
    expect(damagedOf(files)).toEqual({ [A]: true });
  });

  it.each(['in a hole', 'at the missing end'])('is noticed if a group began %s, and only its state is left', where => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1))]);
    drain(journal, files);
    const from = recordsOf(files, SEALED).at(-1)!.position + 56;
    journal.appendBody(B, 1, entry(2));
    journal.append([installed(B, 1, 3, 1)]);
    drain(journal, files);
    const lost = recordsOf(files, SEALED).filter(({ position }) => position >= from);
    journal.append([state(C, 7)]);
    drain(journal, files);
    for (let quiet = 0; quiet < 3; quiet++) {
      const idle = journal.takeIdleWork()!;
      files.perform(idle);
      journal.workCompleted(idle.number);
    }
    files.perform(journal.takeLastWork()!);
    if (where === 'in a hole') for (const { position } of lost) wreck(files, 1, position + 40);
    else files.cut(SEALED, from);
    expect(damagedOf(files)).toEqual({ [A]: false, [B]: true, [C]: false });
  });

  it('is noticed if the end is missing, and concerns only the groups that have written there', () => {
    expectToReach('recovery.cut');
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1)), appending(B, entry(1))]);
    drain(journal, files);
    const kept = recordsOf(files, SEALED).length;
    journal.append([appending(B, entry(2))]);
    drain(journal, files);
    files.perform(journal.takeLastWork()!);
    files.cut(SEALED, recordsOf(files, SEALED)[kept]!.position);
    expect(recovered(files).report.damages).toContainEqual(
      expect.stringContaining('the end of the journal is missing'),
    );
    expect(damagedOf(files)).toEqual({ [A]: false, [B]: true });
  });

  it('is assumed in a copy of a running node for the groups that other nodes have, too, and is remembered', () => {
    expectToReach('recovery.outdated');
    const files = disk();
    const journal = open(files);
    const alone = { ...basing(B, 0, 0).base!, membership: { voters: [nodeId(1)], outgoing: [], learners: [] } };
    journal.append([basing(A, 0, 0), { ...basing(B, 0, 0), base: alone }]);
    journal.append([appending(A, entry(1)), appending(B, entry(1))]);
    drain(journal, files);
    expect(damagedOf(files)).toEqual({ [A]: false, [B]: false });
    const options = { ...OPTIONS, isOutdated: true };
    const copy = recovered(files, options);
    expect(copy.report.damages).toEqual([expect.stringContaining('a copy that was made while the node ran')]);
    expect(copy.groups).toMatchObject([
      { group: A, damaged: true },
      { group: B, damaged: false },
    ]);
    drain(copy.journal, files);
    expect(damagedOf(files)).toEqual({ [A]: true, [B]: false });
  });

  it('of one bit is undone wherever only this node has what it hit', () => {
    const files = disk();
    const journal = open(files);
    journal.append([{ ...state(A, 7, 1), entries: [entry(1)] }, appending(B, entry(1))]);
    drain(journal, files);
    files.perform(journal.takeIdleWork()!);
    const file = segmentFile(1);
    const before = recovered(files).groups;
    for (const { type, position, length } of recordsOf(files, file)) {
      const isReplicated = type === RecordType.entry;
      for (let at = position; at < position + 52 + (isReplicated ? 0 : length); at++) {
        const bit = at % 8;
        files.flipBit(file, at, bit);
        const { groups, lost } = recovered(files);
        expect({ at, groups, lost }).toEqual({ at, groups: before, lost: [] });
        files.flipBit(file, at, bit);
      }
    }
  });

  it('leaves the bodies of a snapshot that lies below the base of a damaged replica', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, ...Array.from({ length: 12 }, (_, i) => entry(i + 1)))]);
    journal.append([basing(A, 10)]);
    journal.setDamaged(A, true);
    journal.appendBody(A, 2, entry(5, 100, 3));
    journal.append([installed(A, 2, 8, 3)]);
    drain(journal, files);
    for (const one of [journal, recovered(files).journal]) expect(one.locate(A, 5)).toMatchObject({ term: 3 });
  });

  it('tells after a restart which generations were tried, so that none is taken twice', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2), entry(3))]);
    journal.appendBody(A, 2, { kind: EntryKind.empty, index: 3, term: 0, payload: new Uint8Array(0) });
    drain(journal, files);
    const second = open(files);
    const generation = second.group(A)!.lastGeneration + 1;
    expect(generation).toBe(3);
    second.appendBody(A, generation, entry(7));
    second.append([installed(A, generation, 9, 1)]);
    drain(second, files);
    expect(second.locate(A, 3)).toMatchObject({ length: 100 });
    expect(recovered(files).journal.locate(A, 3)).toMatchObject({ length: 100 });
  });

  it('is no loss of group 0 if it is the index of the last segment that has a head', () => {
    const Z = groupId(0);
    const files = disk();
    const journal = open(files);
    journal.append([appending(Z, entry(1)), appending(B, entry(1))]);
    drain(journal, files);
    // The crash comes when the next segment is there, but not its head.
    let work = undefined as ReturnType<Journal['takeWork']>;
    for (let i = 0; work === undefined || !work.operations.some(one => one.do === 'create'); i++) {
      if (work !== undefined) {
        files.perform(work);
        journal.workCompleted(work.number);
      }
      journal.append([state(B, 9, i)]);
      work = journal.takeWork()!;
    }
    const created = work.operations.findIndex(one => one.do === 'sync-directory');
    files.perform({ ...work, operations: work.operations.slice(0, created + 1) });
    files.crash('power');
    damage(files, 1, isIndex);
    expect(damagedOf(files)).toEqual({ [Z]: false, [B]: false });
  });

  it('at the end of a segment without a head is not taken for a torn write if another segment follows', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1))]);
    rotate(journal, files);
    // The second of these entries does not fit into segment 2, so the first is in one batch with the index.
    journal.append([appending(A, entry(2, OPTIONS.segmentBytesMax - 1_000), entry(3, 2_000))]);
    drain(journal, files);
    files.perform(journal.takeIdleWork()!);
    const end = recordsOf(files, segmentFile(2)).at(-1)!;
    expect(recordsOf(files, segmentFile(2)).find(isEntry(A, 2, 1))!.batch).toBe(end.batch);
    const isHead = ({ type }: RecordHeader): boolean => type === RecordType.segmentHead;
    damage(files, 2, isHead, isIndex, ({ position }) => position === end.position);
    damage(files, 3, isHead);
    for (let restart = 1; restart <= 3; restart++) {
      const later = open(files);
      expect({ restart, kept: later.locate(A, 2)?.segment }).toEqual({ restart, kept: 2 });
      rotate(later, files);
    }
  });

  it('in the newest segment leaves the records before it to the snapshot that has kept them, at any restart', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2), entry(3))]);
    drain(journal, files);
    files.perform(journal.takeIdleWork()!);
    wreck(files, 1, recordsOf(files, SEALED).find(isEntry(A, 3, 1))!.position + 40);
    const again = open(files);
    const kept = [{ term: 1, first: 1, last: 2 }];
    expect([again.group(A)!.damaged, again.recordsThrough(A, 2)]).toEqual([true, kept]);
    again.appendBody(A, 2, entry(3));
    again.append([installed(A, 2, 3, 1)]);
    again.setDamaged(A, false);
    drain(again, files);
    for (let restart = 1; restart <= 3; restart++) {
      files.crash('power');
      const { journal: later, report } = recovered(files);
      expect([later.group(A)!.damaged, later.recordsThrough(A, 2), report.damages]).toEqual([false, kept, []]);
      drain(later, files);
      rotate(later, files);
    }
  });

  it('is not forgotten wherever the start that has found it is cut off', () => {
    const damaged = disk();
    const journal = open(damaged);
    journal.append([appending(A, entry(1), entry(2), entry(3))]);
    drain(journal, damaged);
    damaged.perform(journal.takeIdleWork()!);
    wreck(damaged, 1, recordsOf(damaged, SEALED).find(isEntry(A, 3, 1))!.position + 40);
    for (let done = 0, isOver = false; !isOver; done++) {
      const files = damaged.copy();
      const work = recovered(files).journal.takeWork()!;
      files.perform({ ...work, operations: work.operations.slice(0, done) });
      files.crash('power');
      expect({ done, ...damagedOf(files) }).toEqual({ done, [A]: true });
      isOver = done === work.operations.length;
    }
  });

  it('has the living messages checked at each start, because bodies of a transfer may have been in the hole', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1))]);
    journal.appendBody(A, 2, entry(2));
    journal.setDamaged(A, false);
    journal.append([installed(A, 2, 3, 1)]);
    drain(journal, files);
    files.perform(journal.takeIdleWork()!);
    wreck(files, 1, recordsOf(files, SEALED).find(({ type }) => type === RecordType.body)!.position + 40);
    expect([open(files).lacksSegments, open(files).lacksSegments]).toEqual([true, true]);
  });

  it('does not hurt replicas that were filled again, at any restart', () => {
    const files = disk();
    const journal = open(files);
    journal.append([appending(A, entry(1), entry(2), entry(3)), appending(B, entry(1), entry(2), entry(3))]);
    journal.append([appending(A, entry(2, 100, 2)), appending(B, entry(2, 100, 2))]);
    rotate(journal, files);
    const lost = recordsOf(files, SEALED).find(isEntry(B, 2, 2))!;
    const index = recordsOf(files, SEALED).find(isIndex)!;
    for (const { position } of [lost, index]) wreck(files, 1, position + 40);
    expect(damagedOf(files)).toEqual({ [A]: true, [B]: true });
    const again = open(files);
    again.append([installed(A, 1, 0, 0), appending(A, entry(1, 100, 7), entry(2, 100, 7))]);
    again.append([installed(B, 2, 2, 7), appending(B, entry(3, 100, 7))]);
    again.setDamaged(A, false);
    again.setDamaged(B, false);
    drain(again, files);
    for (let restart = 1; restart <= 3; restart++) {
      expect({ restart, ...damagedOf(files) }).toEqual({ restart, [A]: false, [B]: false });
      rotate(open(files), files);
    }
  });
});

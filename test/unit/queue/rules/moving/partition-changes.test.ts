import { describe, expect, it } from 'vitest';
import { digestOf } from '../../../../../src/lib/digest.ts';
import { queueId } from '../../../../../src/lib/ids.ts';
import { SeededRandom } from '../../../../../src/lib/random.ts';
import { type CommandOf, writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { expectToReach } from '../../../../harness/expect-to-reach.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  dump,
  expectEqualPages,
  message,
  outcomes,
  PageStore,
  pagesOf,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const OLD = queueId(20);
const OTHER = queueId(8);
const PARTITION = { isPart: true, groupHeader: 'g' };
const NOTHING = { from: OLD, step: 1, entry: 5, partCount: 2, groups: [], repeats: new Uint8Array(0), ids: [] };

const told =
  (fields: Partial<CommandOf<'take-over'>>): Write =>
  out =>
    writeCommand(out, { kind: 'take-over', ...NOTHING, queue: QUEUE, ...fields });
const grouped =
  (body: string, number: number): Write =>
  out =>
    writeEnqueue(out, [QUEUE], { ...message(body), messageGroups: [{ header: 'g', number }] });
const marked =
  (number: number, queue = QUEUE): Write =>
  out =>
    writeEnqueue(out, [queue], { ...message('x'), producerSequence: { publisher: [7, 9], number, settledTo: 0 } });
const identified =
  (id: string): Write =>
  out =>
    writeEnqueue(out, [QUEUE], { ...message(id), ids: [{ header: 'id', digest: digestOf(id) }] });

const readyOf = (shard: ShardDriver, queue = QUEUE): number | undefined => shard.machine.queueCounts(queue)?.ready;
const bodies = (shard: ShardDriver, ...writes: Write[]): number => shard.run(ALICE, ...writes).deliveries.length;

describe('a partition that takes over messages from another one', () => {
  it('holds groups back until the other partition has none of their messages', () => {
    const shard = new ShardDriver();
    shard.run(ALICE, declare(QUEUE, PARTITION), told({ groups: [1, 2] }));
    expect(bodies(shard, consume(1), grouped('a', 1), grouped('b', 2), grouped('c', 3))).toBe(1);
    shard.restore();
    expect(shard.machine.parts.of(QUEUE).isHolding).toBe(true);
    // A late list, and one of an earlier change.
    expect(bodies(shard, told({ entry: 4, groups: [] }), told({ step: 0, entry: 9, groups: [] }))).toBe(0);
    expect(bodies(shard, told({ entry: 6, groups: [2] }))).toBe(1);
    expect(bodies(shard, told({ entry: 7, groups: [] }))).toBe(1);
    expect(shard.machine.parts.of(QUEUE).isHolding).toBe(false);
    expect([...shard.machine.parts.holders()]).toEqual([]);
    checkInvariants(shard.machine);
  });

  it('delivers nothing while any group may have messages in the other partition', () => {
    const shard = new ShardDriver();
    shard.run(ALICE, declare(QUEUE, PARTITION), told({ groups: undefined }));
    expect(bodies(shard, consume(1), grouped('a', 1), grouped('b', 2))).toBe(0);
    shard.restore();
    expect(bodies(shard, told({ entry: 6, groups: [2] }))).toBe(1);
    expect(bodies(shard, told({ entry: 7, groups: [] }))).toBe(1);
  });

  it('recognises what the other partition has had, and nothing that another queue of the shard has had', () => {
    expectToReach('shard.repeats-taken-over');
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    from.run(ALICE, declare(QUEUE, PARTITION), declare(OTHER), marked(1), marked(2, OTHER));
    const repeats = from.machine.parts.repeats(QUEUE);
    to.run(ALICE, declare(QUEUE, PARTITION), marked(3), told({ repeats }), marked(1), marked(2), marked(3));
    expect(readyOf(to)).toBe(2);
    to.restore();
    to.run(ALICE, marked(1), marked(2), marked(3), marked(4));
    expect(readyOf(to)).toBe(3);
  });

  it('knows the ids of the other partition for as long as that one would', () => {
    const deduplication = { header: 'id', window: { ms: 1_000, idsMax: 100 } };
    const config: Partial<QueueConfig> = { isPart: true, deduplication };
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    from.run(ALICE, declare(QUEUE, config), identified('a'));
    to.run(ALICE, declare(QUEUE, config));
    for (const shard of [from, to]) shard.waitedMs += 600;
    to.run(ALICE, identified('b'));
    expect(outcomes(to.run(ALICE, told({ ids: from.machine.parts.ids(QUEUE, 100)! })))).toEqual([]);
    to.run(ALICE, identified('a'), identified('b'));
    expect(readyOf(to)).toBe(1);
    to.waitedMs += 600;
    to.run(ALICE, identified('a'), identified('b'));
    expect(readyOf(to)).toBe(2);
  });

  it.each([
    ['ahead of', 0, 5_000],
    ['behind', 5_000, 0],
  ])('knows these ids for as long if its time is %s that of the other partition', (_, fromMs, toMs) => {
    const deduplication = { header: 'id', window: { ms: 1_000, idsMax: 100 } };
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    from.waitedMs = 2_000 + fromMs;
    to.waitedMs = 2_000 + toMs;
    from.run(ALICE, declare(QUEUE, { isPart: true, deduplication }), identified('a'));
    from.waitedMs += 600;
    from.run(ALICE, identified('b'));
    const { parts, timeMs } = from.machine;
    to.run(ALICE, declare(QUEUE, { isPart: true, deduplication }), told({ ids: parts.ids(QUEUE, 100)!, timeMs }));
    to.run(ALICE, identified('a'), identified('b'));
    expect(readyOf(to)).toBe(0);
    to.waitedMs += 600;
    to.run(ALICE, identified('a'), identified('b'));
    expect(readyOf(to)).toBe(1);
  });

  it('forgets no id because it is told others that it knows', () => {
    const shard = new ShardDriver();
    const deduplication = { header: 'id', window: { ms: 1_000, idsMax: 2 } };
    shard.run(ALICE, declare(QUEUE, { isPart: true, deduplication }), identified('a'));
    shard.waitedMs += 100;
    shard.run(ALICE, identified('b'));
    const ids = shard.machine.parts.ids(QUEUE, 100)!;
    shard.run(ALICE, told({ ids }), told({ ids }));
    expect(shard.machine.parts.ids(QUEUE, 100)).toEqual(ids);
    shard.run(ALICE, identified('a'), identified('b'));
    expect(readyOf(shard)).toBe(2);
  });

  it.each([
    ['that it knows', 'b', 200, ['b', 'c']],
    ['older than its full window', 'a', 100, ['b', 'c']],
    ['between its own', 'd', 250, ['d', 'c']],
    ['newer than its own', 'd', 400, ['c', 'd']],
  ])('does not rebuild its window for an id %s', (_, id, cameMs, expected) => {
    const shard = new ShardDriver();
    const deduplication = { header: 'id', window: { ms: 10_000, idsMax: 2 } };
    const known = (id: string, cameMs: number) => ({ digest: digestOf(id), cameMs });
    const keys = () => dump(shard.machine, shard.index).map(({ key }) => key);
    shard.waitedMs = 1_000;
    shard.run(
      ALICE,
      declare(QUEUE, { isPart: true, deduplication }),
      told({ ids: [known('b', 200), known('c', 300)] }),
    );
    const before = keys();
    shard.run(ALICE, told({ ids: [known(id, cameMs)] }));
    expect(shard.machine.parts.ids(QUEUE, 100)!.map(({ digest }) => digest)).toEqual(
      expected.map(one => digestOf(one)),
    );
    // A rebuilt window has new pages.
    expect(keys()).toEqual(before);
  });

  it.each([3, 5_000, 100_000])(
    'knows the newest %d ids of several partitions, and changes no open checkpoint',
    idsMax => {
      const random = new SeededRandom(idsMax);
      const shard = new ShardDriver();
      const window = { ms: 1_000_000, idsMax };
      shard.waitedMs = 500_000;
      shard.run(ALICE, declare(QUEUE, { isPart: true, deduplication: { header: 'id', window } }));
      let expected: { id: string; cameMs: number }[] = [];
      const known = (all: typeof expected) => all.map(({ id, cameMs }) => ({ digest: digestOf(id), cameMs }));
      for (let round = 0; round < 4; round++) {
        // Some ids come twice.
        const ids = Array.from({ length: 3_000 }, () => ({
          id: `${round}/${random.integer(0, 9_000)}`,
          cameMs: random.integer(1, 400_000),
        }));
        const before = dump(shard.machine, shard.index);
        const cut = shard.machine.cut('all', { term: 1, index: shard.index });
        shard.run(ALICE, told({ ids: known(ids) }));
        const bytesOf = (pages: typeof before) => pages.map(({ bytes }) => Buffer.from(bytes!).toString('hex')).sort();
        expect(bytesOf(pagesOf(cut))).toEqual(bytesOf(before));
        cut.completed();
        expected = [...ids, ...expected].sort((a, b) => a.cameMs - b.cameMs).slice(-idsMax);
        if (round === 1) shard.restore();
      }
      expect(shard.machine.parts.ids(QUEUE, idsMax)).toEqual(known(expected));
      shard.waitedMs = window.ms + 300_000;
      const lastMs = new Map(expected.map(({ id, cameMs }) => [id, cameMs]));
      const remembered = [...lastMs.keys()].filter(id => lastMs.get(id)! > 301_000);
      shard.run(ALICE, ...remembered.map(identified), identified('new'));
      expect(readyOf(shard)).toBe(1);
    },
  );

  it('knows an id once although the clock of the other partition is ahead', () => {
    const shard = new ShardDriver();
    const deduplication = { header: 'id', window: { ms: 1_000, idsMax: 100 } };
    shard.run(ALICE, declare(QUEUE, { isPart: true, deduplication }));
    const ids = [{ digest: digestOf('a'), cameMs: 50 }];
    shard.run(ALICE, told({ ids }));
    shard.waitedMs += 100;
    shard.run(ALICE, told({ ids }));
    expect(shard.machine.parts.ids(QUEUE, 100)).toHaveLength(1);
  });

  it('has the same pages when it is restored', () => {
    const shard = new ShardDriver();
    const store = new PageStore();
    shard.run(ALICE, declare(QUEUE, PARTITION), told({ groups: [1] }), marked(1), grouped('a', 1), consume(1));
    store.write(dump(shard.machine, shard.index));
    shard.run(ALICE, told({ entry: 8, groups: [] }), settle(Settlement.settle, 1, 1, 1), marked(2));
    const cut = shard.machine.cut('changes', { term: 1, index: shard.index });
    store.write(pagesOf(cut));
    cut.completed();
    expectEqualPages(store.sorted(), dump(shard.machine, shard.index));
  });

  it('adds the numbers of partitions that have ended to its own', () => {
    const [shard, other] = [new ShardDriver(), new ShardDriver()];
    other.run(ALICE, declare(QUEUE, PARTITION), consume(1), grouped('a', 1), grouped('b', 2));
    other.run(ALICE, settle(Settlement.settle, 1, 1, 2));
    const ended = other.machine.browser.partitionNumbers(QUEUE);
    shard.run(ALICE, declare(QUEUE, PARTITION), told({ ended }), told({ ended }));
    shard.restore();
    expect(shard.machine.parts.former(QUEUE)).toMatchObject({ published: 4, delivered: 4, settled: 4, ready: 0 });
    expect(shard.machine.queueTraffic(QUEUE)).toMatchObject({ published: 0 });
  });

  it('does not exist', () => {
    const shard = new ShardDriver();
    expect(outcomes(shard.run(ALICE, told({})))).toEqual([{ kind: 'no-such-queue' }]);
  });
});

it.each([{}, { groupConcurrency: 2 }])(
  'holds a group that a deferred message joins in the other partition (%o)',
  config => {
    const shard = new ShardDriver();
    shard.run(ALICE, declare(QUEUE, { ...PARTITION, ...config }), told({ groups: [1] }), grouped('b', 2));
    shard.run(ALICE, told({ groups: [1, 2], entry: 6 }));
    shard.restore();
    expect(shard.bodies(shard.run(ALICE, consume(1)))).toEqual([]);
    checkInvariants(shard.machine);
    expect(shard.bodies(shard.run(ALICE, told({ groups: [1], entry: 7 })))).toEqual(['b']);
  },
);

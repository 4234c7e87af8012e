import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { digestOf } from '../../src/lib/digest.ts';
import { VERSIONS } from '../../src/lib/versions.ts';
import { TRACKED_ID } from '../../src/message/message-block.ts';
import { writeCommand, writeContinue } from '../../src/queue/commands/command-table.ts';
import { Settlement } from '../../src/queue/commands/commands.ts';
import { checkBatch } from '../../src/queue/commands/entry-codec.ts';
import { STEP_SHARES, type StepShares } from '../../src/queue/commands/limits.ts';
import type { ShardMachine } from '../../src/queue/shard-machine.ts';
import type { Page } from '../../src/raft/checkpoint.ts';
import { checkInvariants } from '../harness/queue/invariants.ts';
import { type Action, nodeOf, Slots, type Step, writeOf } from '../harness/queue/shard-actions.ts';
import { crashesArb, stepArb } from '../harness/queue/shard-arbitraries.ts';
import {
  consume,
  declare,
  dump,
  enqueue,
  expectEqualPages,
  newMachine,
  PageStore,
  pagesOf,
  QUEUE,
  restoreMachine,
  ShardDriver,
  settle,
} from '../harness/queue/shard-driver.ts';
import { ShardRunner } from '../harness/queue/shard-runner.ts';
import { runs } from '../harness/runs.ts';

/** Small shares of a step leave work for the next ones. Undefined: the shares of a node. */
const sharesArb: fc.Arbitrary<StepShares | undefined> = fc
  .constantFrom(undefined, 1, 3, 10)
  .map(share => share && { ...STEP_SHARES, settlements: share, drops: share, deliveries: share, letters: share + 2 });
const historyOf = (step: fc.Arbitrary<Step>) => fc.array(step, { minLength: 1, maxLength: 30, size: 'max' });
const historyArb = fc.oneof(
  historyOf(stepArb),
  historyOf(stepArb.map(withIds)),
  historyOf(stepArb.map(withGroups)),
  crashesArb,
);

const entry = (...actions: object[]): Step => ({
  do: 'entry',
  batches: [{ node: 0, hasSeen: false, topology: 0, actions: actions as Action[] }],
});

describe('a shard under any history of commands', () => {
  it('does what a naive model does, and conserves messages after every command', async () => {
    await fc.assert(
      fc.property(historyArb, history => {
        runAll(history);
      }),
      { numRuns: runs(300) },
    );
  });

  it('does the same in small steps', async () => {
    await fc.assert(
      fc.property(historyArb, sharesArb, (history, shares) => {
        runAll(history, shares);
      }),
      { numRuns: runs(300) },
    );
  });

  it('gives equal bytes on two replicas', async () => {
    await fc.assert(
      fc.property(historyArb, sharesArb, (history, shares) => {
        const { driver } = runAll(history, shares);
        const other = newMachine(shares);
        for (const [index, payload] of driver.log) other.apply({ index, term: 1 }, payload);
        expectEqualPages(dump(other, driver.index), dump(driver.machine, driver.index));
      }),
      { numRuns: runs(60) },
    );
  });

  it('continues from a checkpoint at any entry as if it had never stopped', async () => {
    await fc.assert(
      fc.property(historyArb, sharesArb, (history, shares) => {
        const { driver } = runAll(history, shares);
        const straight = newMachine(shares);
        const restored: ShardMachine[] = [newMachine(shares)];
        for (const [index, payload] of driver.log) {
          straight.apply({ index, term: 1 }, payload);
          for (const machine of restored) machine.apply({ index, term: 1 }, payload);
          restored.push(restoreMachine(dump(straight, index), { term: 1, index }, shares));
        }
        const expected = dump(straight, driver.index);
        for (const machine of restored) {
          expectEqualPages(dump(machine, driver.index), expected);
          checkInvariants(machine);
        }
      }),
      { numRuns: runs(25) },
    );
  });

  it('keeps incremental checkpoints equal to the state at their cut, however slowly they are written', async () => {
    const pacesArb = fc.array(fc.record({ pages: fc.nat({ max: 3 }), isAbandoned: fc.nat({ max: 4 }) }), {
      minLength: 1,
    });
    await fc.assert(
      fc.property(historyArb, pacesArb, (history, paces) => {
        const { driver } = runAll(history);
        const machine = newMachine();
        const store = new PageStore();
        let cut = machine.cut('changes', { term: 1, index: 0 });
        let expected = dump(machine, 0);
        let written: Page[] = [];
        for (const [index, payload] of driver.log) {
          const pace = paces[index % paces.length]!;
          for (let i = 0; i < pace.pages; i++) written.push(...cut.nextPages(1));
          machine.apply({ index, term: 1 }, payload);
          if (pace.pages > 0) continue;
          if (pace.isAbandoned === 1) {
            cut.abandoned();
          } else {
            written.push(...pagesOf(cut));
            cut.completed();
            store.write(written);
            expectEqualPages(store.sorted(), expected);
          }
          cut = machine.cut('changes', { term: 1, index });
          expected = dump(machine, index);
          written = [];
        }
      }),
      { numRuns: runs(60) },
    );
  });
});

it('reports a history as cut by its limit, but not as cut when records were dropped for memory', () => {
  const job = { do: 'enqueue', slots: [0], bytes: 0, group: 0 };
  const declared = entry({ do: 'declare', slot: 0, history: { maxAgeMs: 1_000, maxMessages: 1 } });
  const dropped: Step[] = [declared, entry(job), { do: 'drop-records', slot: 0, areResults: false, backMs: 0 }];
  const historiesAfter = (...steps: Step[]) => [...runAll([...steps, { do: 'continue' }]).driver.machine.histories()];
  expect(historiesAfter(...dropped)).toMatchObject([{ messages: 0, isCut: false }]);
  expect(historiesAfter(...dropped, { do: 'wait', ms: 5 }, entry(job, job))).toMatchObject([
    { messages: 1, isCut: true },
  ]);
});

it('drops lost results, and the lost notes of messages and dead letters, as the model does', () => {
  const job = (id: string) => ({
    do: 'enqueue',
    slots: [0],
    bytes: 0,
    group: 0,
    ids: [{ header: TRACKED_ID, digest: digestOf(id) }],
  });
  const notes = (note?: string) =>
    [1, 2, 3].map(number => ({ do: 'note', slot: 0, consumer: 0, number, note, bytes: 0 }));
  const runner = runAll([
    entry(
      { do: 'declare', slot: 0, track: { ms: 1e6, idsMax: 9 }, deadLetter: { exchange: 'failed' } },
      ...['a', 'b', 'c'].map(job),
    ),
    entry({ do: 'consume', slot: 0, consumer: 0, priority: 0, prefetch: 0, through: 10, bytesThrough: 100_000 }),
    entry(...notes('progress'), ...notes()),
    entry({ do: 'settle', how: Settlement.discard, consumer: 0, ranges: [{ first: 3, count: 1 }], pauseMs: 0 }),
  ]);
  const bodyCount = (): number =>
    [...runner.driver.machine.liveReferences(0, 99)].flatMap(({ entries }) => [...entries]).length;
  expect(bodyCount()).toBe(9);
  for (const every of [2, 1]) runner.run({ do: 'drop-lost', every });
  runner.run({ do: 'restore' });
  expect(bodyCount()).toBe(3);
});

describe.each([
  ['in one entry', [entry({ do: 'enqueue', slots: [0], bytes: 0, group: 0 })]],
  [
    'in pieces',
    [entry({ do: 'piece', upload: 1, bytes: 0 }), entry({ do: 'assemble', upload: 1, slots: [0], bytes: 0, group: 0 })],
  ],
])('the lost body of a message %s', (_, publish) => {
  const credit = { prefetch: 0, through: 10, bytesThrough: 100_000 };
  const read = entry({ do: 'consume', slot: 0, consumer: 0, priority: 0, offset: { from: 'first' }, ...credit });
  const lose: Step = { do: 'drop-lost', every: 1 };

  it.each([
    ['while a reader of the stream holds it', [read, ...publish, lose]],
    ['before a reader of the stream begins', [...publish, lose, read]],
  ])('is released %s', (_, steps) => {
    const runner = runAll([entry({ do: 'declare', slot: 0, stream: {} }), ...steps, { do: 'restore' }]);
    expect([...runner.model.queues.values()].map(({ consumers }) => consumers[0]!.held.size)).toEqual([1]);
    expect([...runner.driver.machine.liveReferences(0, 99)].flatMap(({ entries }) => [...entries])).toEqual([]);
  });
});

describe('work in steps', () => {
  it('accepts progress from a closed consumer for a message that is not returned yet', () => {
    const job = { do: 'enqueue', slots: [0], bytes: 0, group: 0 };
    const credit = { prefetch: 0, through: 10, bytesThrough: 100_000 };
    const progress = (number: number) => ({ do: 'note', slot: 0, consumer: 0, number, note: 'progress', bytes: 0 });
    const { model } = runAll(
      [
        entry({ do: 'declare', slot: 0 }, job, job, { do: 'consume', slot: 0, consumer: 0, priority: 0, ...credit }),
        entry({ do: 'release', consumer: 0 }, progress(1), progress(2)),
        { do: 'continue' },
      ],
      { ...STEP_SHARES, settlements: 1 },
    );
    const { ready } = [...model.queues.values()][0]!;
    expect(ready.map(({ notes }) => notes.progress !== undefined)).toEqual([false, true]);
  });

  it('is found again by a replica that restarts in the midst of it', async () => {
    const endingArb = fc.constantFrom('release', 'fence', 'purge', 'delete', 'settle', 'return', 'double purge');
    await fc.assert(
      fc.property(endingArb, fc.integer({ min: 17_000, max: 25_000 }), (ending, count) => {
        const driver = new ShardDriver();
        fill(driver, count, ending);
        const copies: ShardMachine[] = [];
        let turns = 0;
        while (driver.machine.continuationWanted) {
          const at = { term: 1, index: driver.index };
          copies.push(restoreMachine(dump(driver.machine, driver.index), at));
          driver.lead(writeContinue);
          const payload = driver.log.get(driver.index)!;
          for (const copy of copies) copy.apply({ index: driver.index, term: 1 }, payload);
          checkInvariants(driver.machine);
          expect(++turns).toBeLessThan(100);
        }
        expect(turns).toBeGreaterThan(0);
        for (const copy of copies) expectEqualPages(dump(copy, driver.index), dump(driver.machine, driver.index));
      }),
      { numRuns: runs(12) },
    );
  });
});

describe('bytes from another node', () => {
  it('are refused as a value, or are a batch that the machine executes soundly', async () => {
    const damageArb = fc.array(fc.record({ at: fc.nat(), value: fc.nat({ max: 255 }) }), { maxLength: 4 });
    await fc.assert(
      fc.property(historyArb, damageArb, fc.nat({ max: 20 }), (history, damage, cutOff) => {
        const { driver } = runAll(history);
        const batch = driver.batch(nodeOf({ node: 0 }), [declare(), enqueue('a'), consume(9), settle(0, 9, 1, 1)]);
        const bytes = batch.slice(0, batch.length - (cutOff < 5 ? cutOff : 0));
        for (const { at, value } of damage) bytes[at % bytes.length] = value;
        const check = checkBatch(bytes);
        if (!check.ok) return;
        driver.apply(bytes);
        checkInvariants(driver.machine);
      }),
      { numRuns: runs(60) },
    );
  });

  it('that are arbitrary never throw at the gateway', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), bytes => {
        expect(typeof checkBatch(bytes).ok).toBe('boolean');
      }),
    );
  });
});

/** The same with queues that recognise duplicates, and with publishes that have ids. */
function withIds(step: Step): Step {
  if (step.do !== 'entry') return step;
  const batches = step.batches.map(batch => ({ ...batch, actions: batch.actions.map(actionWithIds) }));
  return { ...step, batches };
}

/** The same with queues that have groups, and few free messages. */
function withGroups(step: Step): Step {
  if (step.do !== 'entry') return step;
  const batches = step.batches.map(batch => ({ ...batch, actions: batch.actions.map(actionWithGroup) }));
  return { ...step, batches };
}

function actionWithGroup(action: Action): Action {
  if (action.do === 'declare') return { ...action, stream: undefined, maxPriority: undefined, isGrouped: true };
  return action.do === 'enqueue' || action.do === 'assemble' ? { ...action, group: Math.max(1, action.group) } : action;
}

function actionWithIds(action: Action): Action {
  if (action.do === 'declare') {
    return { ...action, stream: undefined, deduplication: action.deduplication ?? { header: 'order' } };
  }
  if (action.do !== 'enqueue' && action.do !== 'assemble') return action;
  return { ...action, ids: action.ids ?? [{ header: 'order', digest: [1, 0, 1] }] };
}

function runAll(history: readonly Step[], shares?: StepShares): ShardRunner {
  const runner = new ShardRunner(shares);
  for (const step of history) runner.run(step);
  return runner;
}

/** A queue of `count` messages, then something that concerns all of them. */
function fill(driver: ShardDriver, count: number, ending: string): void {
  const isHeld = ending !== 'purge' && ending !== 'delete';
  driver.run(nodeOf({ node: 0 }), declare(), ...(isHeld ? [consume(1)] : []));
  for (let sent = 0; sent < count; sent += 1_000) {
    driver.run(nodeOf({ node: 0 }), ...Array.from({ length: 1_000 }, (_, i) => enqueue(`${sent + i}`)));
  }
  const alice = nodeOf({ node: 0 });
  switch (ending) {
    case 'release':
      driver.run(alice, writeOf({ do: 'release', consumer: 0 }, new Slots(), 0));
      return;
    case 'fence':
      driver.lead(out =>
        writeCommand(out, { kind: 'fence', node: alice, incarnation: driver.sender(alice).incarnation }),
      );
      return;
    case 'settle':
      driver.run(alice, settle(Settlement.settle, 1, 1, count));
      return;
    case 'return':
      driver.run(alice, settle(Settlement.return, 1, 2, count));
      return;
    case 'double purge':
      driver.run(alice, writeOf({ do: 'release', consumer: 0 }, new Slots(), 0));
      driver.run(alice, purgeOf(), enqueue('between'), purgeOf());
      return;
    case 'delete':
      driver.run(alice, deleteOf());
      return;
    default:
      driver.run(alice, purgeOf());
  }
}

const slotsOfQueue = new (class extends Slots {
  override id() {
    return QUEUE;
  }
})();
const purgeOf = () => writeOf({ do: 'purge', slot: 0 }, slotsOfQueue, 0);
const deleteOf = () => writeOf({ do: 'delete', slot: 0, ifUnused: false, ifEmpty: false }, slotsOfQueue, 0);

const job = (priority: number, ttlMs = 0) => ({ do: 'enqueue', slots: [0], bytes: 0, group: 0, priority, ttlMs });
const consumer = {
  do: 'consume',
  slot: 0,
  consumer: 0,
  priority: 0,
  prefetch: 0,
  through: 10,
  bytesThrough: 100_000,
};
const heldIn = ({ model }: ShardRunner): number[] => [...[...model.queues.values()][0]!.consumers[0]!.held.keys()];

describe.each([VERSIONS.v76, VERSIONS.v1_1_0])('at version %i, while dead letters have no room', version => {
  const isCorrected = version >= VERSIONS.v1_1_0;
  /** Each entry takes a millisecond. */
  const deliveredAfter = (...steps: Step[]): number => {
    const runner = new ShardRunner({ ...STEP_SHARES, letters: 10 }, version);
    runner.run(
      entry({ do: 'declare', slot: 0, maxPriority: 1, deadLetter: { exchange: 'failed', atMostOnce: false } }),
    );
    for (const step of [entry(...Array.from({ length: 9 }, () => job(0))), ...steps]) runner.run(step);
    return heldIn(runner).length;
  };

  it('an urgent message with a TTL of 0 passes an expired one only since 1.1.0', () => {
    expect(deliveredAfter(entry(job(0)), entry(consumer, job(1)))).toBe(isCorrected ? 1 : 0);
  });

  it('an urgent message that has just expired is delivered beside a new one only before 1.1.0', () => {
    expect(deliveredAfter(entry(job(1, 1)), entry(consumer, job(0)))).toBe(isCorrected ? 0 : 2);
  });
});

it.each([VERSIONS.v76, VERSIONS.v1_1_0])(
  'at version %i, a message with a TTL of 0 is delivered beside an urgent one that returns just as it expires',
  version => {
    const runner = new ShardRunner(STEP_SHARES, version);
    runner.run(entry({ do: 'declare', slot: 0, maxPriority: 1 }));
    runner.run(entry(consumer, job(0, 60_000)));
    runner.run(entry(job(1, 1)));
    const ranges = [{ first: 2, count: 1 }];
    runner.run(entry({ do: 'settle', how: Settlement.return, consumer: 0, ranges, pauseMs: 0 }, job(0)));
    expect(heldIn(runner)).toEqual([1, 3, 4]);
  },
);

it('delivers a job in the entry that ends its retry delay', () => {
  const runner = new ShardRunner();
  runner.run(entry({ do: 'declare', slot: 0, retries: { type: 'all', minMs: 60_000, multiplier: 1 } }));
  runner.run(entry(consumer, job(0, 120_000)));
  runner.run(
    entry({ do: 'settle', how: Settlement.failed, consumer: 0, ranges: [{ first: 1, count: 1 }], pauseMs: 0 }),
  );
  expect(heldIn(runner)).toEqual([]);
  runner.run(entry({ do: 'retry', slot: 0, positions: [0], failures: 1 }));
  expect(heldIn(runner)).toEqual([2]);
});

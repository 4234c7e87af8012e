import { deepStrictEqual } from 'node:assert';
import { expect, it } from 'vitest';
import type { ShardData } from '../../src/admin/collect/ask-leader.ts';
import { streamOffsets } from '../../src/admin/collect/bundled-messages.ts';
import { MessageReader } from '../../src/admin/collect/message-reader.ts';
import { PastFinder } from '../../src/admin/collect/past-finder.ts';
import { BodyReader } from '../../src/cluster/shard/body-reader.ts';
import { Bundler } from '../../src/cluster/shard/bundler.ts';
import { digestOf } from '../../src/lib/digest.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { decodeMessageBlock, TRACKED_ID } from '../../src/message/message-block.ts';
import { encodeProperties } from '../../src/message/properties.ts';
import { writeCommand, writeContinue } from '../../src/queue/commands/command-table.ts';
import { writeAssembledEnqueue, writeEnqueue, writePiece } from '../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../src/queue/commands/commands.ts';
import type { ShardEffects } from '../../src/queue/commands/effects.ts';
import { historyId } from '../../src/queue/commands/histories.ts';
import { STEP_SHARES } from '../../src/queue/commands/limits.ts';
import type { QueuePosition } from '../../src/queue/views/browse.ts';
import { isAmong } from '../../src/replication/replica/living-bodies.ts';
import { TINY_BUNDLES } from '../harness/cluster/tiny-bundles.ts';
import { checkInvariants } from '../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  dump,
  encodeCommands,
  expectEqualPages,
  message,
  PageStore,
  pagesOf,
  QUEUE,
  restoreMachine,
  ShardDriver,
  settle,
  type Write,
} from '../harness/queue/shard-driver.ts';
import { seeds } from '../harness/runs.ts';

const STEPS = 500;
const HISTORY = historyId(QUEUE);
const SHARES = { ...STEP_SHARES, drops: 3, regroups: 1 };
const TRACK = { ms: 1e9, idsMax: 1e6 };
const READER = new MessageReader(() => ({ queueById: () => undefined }) as never, { monotonicMs: () => 0 });

/** A shard whose bodies are all stragglers, and are gone as soon as they are released. */
class Shard extends ShardDriver {
  readonly #pages = new PageStore();
  liveBytes = 0;
  readonly #bodies = new BodyReader(
    { cacheBytesMax: 2_000 },
    {
      inMemory: () => undefined,
      bytesInJournal: () => 0,
      fromJournal: () => expect.fail(),
      piecesFromJournal: () => expect.fail(),
      fromStragglers: async pieces =>
        pieces.map(piece =>
          isAmong(this.machine.liveReferences(piece.entry, piece.entry), piece)
            ? this.block({ ...piece, pieces: undefined }).slice()
            : undefined,
        ),
      isNeeded: () => false,
      lost: () => expect.fail(),
    },
  );

  get data(): ShardData {
    return { machine: this.machine, bodies: this.#bodies, isServing: true };
  }

  override applyPayload(payload: Uint8Array): ShardEffects {
    const effects = super.applyPayload(payload);
    this.liveBytes += sum(effects.bodiesAdded.bytes) - sum(effects.bodiesReleased.bytes);
    return effects;
  }

  /** Continues from a checkpoint of the changed pages. */
  override restore(): void {
    const at = { term: 1, index: this.index };
    const cut = this.machine.cut('changes', at);
    this.#pages.write(pagesOf(cut));
    cut.completed();
    expectEqualPages(this.#pages.sorted(), dump(this.machine, this.index));
    this.machine.become(restoreMachine(this.#pages.sorted(), at, SHARES));
    checkInvariants(this.machine);
    expect(sum([...this.machine.liveReferences(0, this.index)].flatMap(({ accounted }) => accounted))).toBe(
      this.liveBytes,
    );
  }

  /** The messages of the history from an offset on, as a search sees them. */
  async past(position = 0): Promise<unknown[]> {
    const found: unknown[] = [];
    for (let from: QueuePosition | undefined = { priority: 0, position }; from !== undefined;) {
      const page = await READER.read(this.data, { queue: HISTORY, from, countMax: 2, skip: 0, bytesMax: 650 });
      for (const row of page!.rows) {
        const past = await new PastFinder(this.data, HISTORY).of(decodeMessageBlock(row.block), row);
        found.push([row.position, row.cameMs, row.length, row.block, past]);
      }
      from = page!.next;
    }
    return found;
  }

  get counts(): unknown {
    const { machine } = this;
    return [machine.queueCounts(HISTORY), machine.queueEndings(HISTORY), machine.queueCounts(QUEUE)?.historySinceMs];
  }
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

function job(random: SeededRandom, step: number): Write[] {
  const messageId = `job-${random.integer(Math.max(0, step - 8), step)}`;
  const size = random.integer(0, 9) === 0 ? 600 : random.integer(0, 300);
  const fields = {
    ...message(new Uint8Array(size).fill(step)),
    properties: encodeProperties({ messageId }),
    ids: [{ header: TRACKED_ID, digest: digestOf(messageId) }],
    priority: random.integer(0, 2),
    isReplayed: random.integer(0, 19) === 0,
  };
  if (random.integer(0, 19) > 0) return [out => writeEnqueue(out, [QUEUE], fields)];
  return [
    out => writePiece(out, step, new Uint8Array(100).fill(step)),
    out => writeAssembledEnqueue(out, [QUEUE], step, fields),
  ];
}

it.each(seeds(5))(
  'a history with bundles equals one without, whatever happens to the commands (seed %i)',
  async seed => {
    const random = new SeededRandom(seed);
    const oneIn = (count: number): boolean => random.integer(1, count) === 1;
    const limit = (max: number): number | undefined => (oneIn(3) ? random.integer(1, max) : undefined);
    const [plain, bundled] = [new Shard(SHARES), new Shard(SHARES)];
    const proposed: Uint8Array[] = [];
    const earlier: Uint8Array[] = [];
    const bundler = new Bundler(TINY_BUNDLES, {
      ...bundled.data,
      propose: command => proposed.push(encodeCommands([out => writeCommand(out, command)])) > 0,
      isDiskShort: () => false,
      shouldWait: () => false,
      monotonicMs: () => bundled.index * 500,
    });
    const run = (...writes: Write[]): void => {
      plain.run(ALICE, ...writes);
      bundler.applied(bundled.run(ALICE, ...writes));
    };
    const lead = (command: Uint8Array): void => {
      plain.lead(writeContinue);
      bundler.applied(bundled.lead(out => out.bytes(command)));
    };
    const work = async (): Promise<void> => {
      bundler.reconcile();
      await new Promise(setImmediate);
    };
    /** Retention is exact when the machine has its tables. */
    const compare = async (): Promise<void> => {
      for (let round = 0; bundled.machine.streamView(HISTORY)!.closed.length > 0; round++) {
        expect(round).toBeLessThan(100);
        await work();
        for (const command of [...proposed.splice(0), encodeCommands([writeContinue])]) lead(command);
      }
      deepStrictEqual(bundled.counts, plain.counts);
      deepStrictEqual(await bundled.past(), await plain.past());
      const timesMs = Array.from({ length: 10 }, () => random.integer(0, plain.machine.timeMs));
      deepStrictEqual(
        await streamOffsets(bundled.data, HISTORY, timesMs),
        await streamOffsets(plain.data, HISTORY, timesMs),
      );
    };

    run(declare(QUEUE, { track: TRACK, history: {}, maxPriority: 2 }), consume(1));
    for (let step = 1; step <= STEPS; step++) {
      if (oneIn(80)) {
        await compare();
        const history = { maxAgeMs: limit(2_000), maxBytes: limit(30_000), maxMessages: limit(150) };
        if (oneIn(5)) run(declare(QUEUE, { track: TRACK, revision: 2 * step }));
        run(declare(QUEUE, { track: TRACK, history, revision: 2 * step + 1 }));
      }
      plain.waitedMs += random.integer(0, oneIn(100) ? 1_000 : 10);
      bundled.waitedMs = plain.waitedMs;
      run(...job(random, step));
      run(
        settle(
          oneIn(2) ? Settlement.settle : Settlement.discard,
          1,
          ...Array(2).fill(random.integer(Math.max(1, step - (oneIn(2) ? 1 : 40)), step)),
        ),
      );
      await work();
      if (oneIn(3)) {
        // A search that has begun must find the messages whose bodies move into bundles now.
        const { firstReference } = bundled.machine.streamView(HISTORY)!;
        const searches = Promise.all([bundled.past(firstReference), plain.past(firstReference)]);
        for (const command of proposed.splice(0)) if (earlier.push(command) > 0 && !oneIn(20)) lead(command);
        if (earlier.length > 0 && oneIn(5)) lead(earlier[random.integer(0, earlier.length - 1)]!);
        const [found, expected] = await searches;
        if (plain.machine.streamView(HISTORY)!.head <= firstReference) deepStrictEqual(found, expected);
      }
      expect(bundled.machine.streamView(HISTORY)!.head).toBeLessThanOrEqual(plain.machine.streamView(HISTORY)!.head);
      if (oneIn(20)) bundled.restore();
    }
    await compare();
    expect(earlier.length).toBeGreaterThan(0);
    run(out => writeCommand(out, { kind: 'delete-queue', queue: QUEUE, ifUnused: false, ifEmpty: false }));
    do {
      bundled.restore();
    } while (bundled.lead(writeContinue).continuationWanted);
    bundled.restore();
    expect(bundled.liveBytes).toBe(0);
  },
);

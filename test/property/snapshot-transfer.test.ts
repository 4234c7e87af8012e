import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { groupId, nodeId } from '../../src/lib/ids.ts';
import { type Random, SeededRandom } from '../../src/lib/random.ts';
import type { Page } from '../../src/raft/checkpoint.ts';
import type { Entry, EntryId, SnapshotMeta } from '../../src/raft/messages.ts';
import type { Raft } from '../../src/raft/raft.ts';
import {
  decodeChunk,
  decodeRequest,
  encodeChunkHead,
  encodeRequest,
  type SnapshotChunk,
} from '../../src/replication/replica/snapshot-codec.ts';
import { SnapshotSink } from '../../src/replication/replica/snapshot-sink.ts';
import { SnapshotSource } from '../../src/replication/replica/snapshot-source.ts';
import { TransferStore } from '../harness/cluster/transfer-store.ts';
import { runs } from '../harness/runs.ts';
import type { WholeCheckpoint } from '../harness/storage/whole-checkpoint.ts';

const group = groupId(3);
const LEADER = nodeId(1);
const FOLLOWER = nodeId(2);
const membership = { voters: [LEADER, FOLLOWER], outgoing: [], learners: [] };
const logger = { info: () => {}, warn: () => {}, error: () => {} };
const nextTurn = (): Promise<void> => new Promise(resolve => setImmediate(resolve));

interface Plan {
  readonly seed: number;
  readonly pages: number;
  readonly bodies: number;
  readonly stragglers: number;
  /** The share of the bodies that the follower has. */
  readonly heldShare: number;
  readonly lossShare: number;
  /** A record of another history lies where the leader has only stragglers. */
  readonly foreignRecords: boolean;
  /** One of the follower's records is damaged. */
  readonly damagedRecord: boolean;
  /** The patience of the leader. The follower then needs twice as long to build its machine. */
  readonly idleMs?: number;
}

/** A leader and a follower over a link that loses frames, with the parts of the core that matter to them. */
class Transfer {
  readonly random: Random;
  readonly leader = new TransferStore();
  readonly follower = new TransferStore();
  readonly pages: Page[];
  readonly source: SnapshotSource;
  readonly sink: SnapshotSink;
  readonly link: (() => void)[] = [];
  installed: WholeCheckpoint | undefined;
  keptLogThen = false;
  suspended = 0;
  bodiesSent = 0;
  keptBytesMax = 1;
  hasThrough = 0;
  #installing: { readonly from: typeof LEADER; readonly snapshot: SnapshotMeta } | undefined;
  #nowMs = 0;
  #cutsOpen = 0;
  #sent: SnapshotChunk | undefined;

  constructor(plan: Plan) {
    this.random = new SeededRandom(plan.seed);
    const { random } = this;
    const content = (): Uint8Array => new Uint8Array(random.integer(1, 60)).fill(random.integer(0, 255));
    this.pages = Array.from({ length: plan.pages }, (_, number) => ({
      key: { space: 0, kind: 1, number },
      bytes: content(),
    }));
    const entries: number[] = [];
    for (let i = 0; i < plan.bodies; i++) {
      const entry: Entry = { kind: 1, index: 10 + 2 * i, term: 1, payload: content() };
      this.leader.records.set(entry.index, entry);
      entries.push(entry.index);
      if (random.next() < plan.heldShare) this.follower.records.set(entry.index, entry);
    }
    for (let i = 0; i < plan.stragglers; i++) {
      const index = 11 + 2 * i;
      this.leader.stragglers.set(`${index}/0`, content());
      entries.push(index);
      const foreign = { kind: 1 as const, index, term: 9, payload: content() };
      if (plan.foreignRecords) this.follower.records.set(index, foreign);
    }
    const held = [...this.follower.records.keys()].find(index => index % 2 === 0);
    if (plan.damagedRecord && held !== undefined) {
      const entry = this.follower.records.get(held)!;
      this.follower.records.set(held, { ...entry, payload: new Uint8Array(entry.payload.length + 1) });
    }
    const self = this;
    const isLost = (): boolean => random.next() < plan.lossShare;
    this.source = new SnapshotSource(
      { group, chunkBytes: 64, pageBytes: 100, idleMs: plan.idleMs ?? 1_000_000 },
      {
        keptBytesMax: () => this.keptBytesMax,
        isStandby: () => false,
        driver: {
          applied: { term: 2, index: 500 },
          raft: {
            role: 'leader',
            durable: 500,
            commit: 500,
            base: { term: 2, index: 400 },
            membershipAt: () => membership,
            historyTo: () => [],
            status: () => ({ peers: [{ peer: FOLLOWER, match: self.installed ? 500 : 0, recentlyActive: true }] }),
            snapshotStarted: (_: unknown, snapshot: SnapshotMeta) => {
              if (self.#installing !== undefined) return;
              self.#installing = { from: LEADER, snapshot };
              self.sink.begin(self.#installing);
            },
          } as unknown as Raft,
        },
        machine: { cut: (_, at) => self.#cut(at) },
        liveReferences: (first, last) => {
          const wanted = entries.filter(entry => first <= entry && entry <= last);
          const lengths = wanted.map(() => 1);
          return [{ entries: wanted, positions: wanted.map(() => 0), lengths, accounted: lengths }];
        },
        store: this.leader,
        send: (_, chunk, parts) => {
          const frame = new Uint8Array(Buffer.concat([encodeChunkHead(chunk, parts !== undefined), ...(parts ?? [])]));
          this.#sent = decodeChunk(frame);
          if (!isLost()) this.link.push(() => this.sink.received(LEADER, decodeChunk(frame)));
        },
        wake: () => {},
        nextTurn,
        monotonicMs: () => this.#nowMs,
        random: random.fork('source'),
        logger,
      },
    );
    this.sink = new SnapshotSink(
      { group, chunksAhead: 3, repeatMs: 100 },
      {
        driver: {
          raft: {
            get installing() {
              return self.#installing;
            },
          } as unknown as Raft,
          switchTo: (_, generation, restore) => {
            this.follower.install(generation);
            // The answer to a request that was repeated: the leader knows that it was needed no more.
            setImmediate(() => this.sink.received(LEADER, { ...this.#sent!, bytes: undefined }));
            setImmediate(async () => (await restore())?.());
            return true;
          },
          snapshotFailed: () => {
            expect(this.follower.generationOf(), 'the switch had begun').toBe(0);
            this.#installing = undefined;
          },
        },
        checkpointer: {
          suspend: async () => void this.suspended++,
          resume: () => {
            this.suspended = 0;
          },
        },
        store: this.follower,
        committed: () => 300,
        hasThrough: () => this.hasThrough,
        restore: () => {
          const pages: Page[] = [];
          expect(this.follower.generationOf(), 'the old machine is needed until the switch').toBeGreaterThan(0);
          const prepare = async (at: EntryId) => {
            for (const endMs = this.#nowMs + 2 * (plan.idleMs ?? 0); this.#nowMs < endMs;) await nextTurn();
            this.keptLogThen = this.source.offered !== undefined;
            return () => {
              this.installed = { at, pages };
            };
          };
          return { take: page => pages.push(page), prepare };
        },
        send: (_, request) => {
          const frame = encodeRequest(request).slice();
          if (!isLost()) this.link.push(() => this.source.requested(FOLLOWER, decodeRequest(frame)));
        },
        pace: { taken: bytes => (bytes % 2 === 0 ? undefined : nextTurn()) },
        monotonicMs: () => this.#nowMs,
        logger,
      },
    );
  }

  giveUp(): void {
    this.sink.stop();
    this.#installing = undefined;
    setImmediate(() => {
      this.suspendedThen = this.suspended;
    });
  }
  /** How often checkpoints were suspended after that. */
  suspendedThen: number | undefined;

  get isOver(): boolean {
    return this.installed !== undefined && this.source.offered === undefined;
  }

  get cutsOpen(): number {
    return this.#cutsOpen;
  }

  async run(): Promise<void> {
    for (let turn = 0; turn < 20_000 && !this.isOver && this.follower.losses.length === 0; turn++) {
      if (this.#installing === undefined && this.installed === undefined) this.source.wanted([FOLLOWER]);
      for (const deliver of this.link.splice(0, this.random.integer(0, 4))) deliver();
      if (this.random.next() < 0.02) {
        this.link.length = 0;
        this.sink.connected(LEADER);
      }
      this.#nowMs += 20;
      this.source.tick();
      this.sink.tick();
      await nextTurn();
    }
  }

  #cut(at: { readonly term: number; readonly index: number }) {
    this.#cutsOpen++;
    let next = 0;
    const close = (): void => {
      this.#cutsOpen--;
    };
    return {
      at,
      nextPages: () => {
        next += 2;
        return this.pages.slice(next - 2, next);
      },
      completed: close,
      abandoned: close,
    };
  }
}

const plan: fc.Arbitrary<Plan> = fc.record({
  seed: fc.nat(),
  pages: fc.integer({ min: 0, max: 20 }),
  bodies: fc.integer({ min: 0, max: 30 }),
  stragglers: fc.integer({ min: 0, max: 10 }),
  heldShare: fc.constantFrom(0, 0.5, 1),
  lossShare: fc.constantFrom(0, 0.1, 0.4),
  foreignRecords: fc.boolean(),
  damagedRecord: fc.boolean(),
});

describe('a snapshot transfer over a link that loses frames and breaks', () => {
  it('ends with everything the leader has, and holds nothing afterwards', async () => {
    await fc.assert(
      fc.property(plan, async one => {
        const transfer = new Transfer(one);
        const { leader, follower } = transfer;
        await transfer.run();
        expect(transfer.installed?.pages).toEqual(transfer.pages);
        for (const [index, entry] of leader.records) expect(follower.records.get(index)).toEqual(entry);
        for (const [key, bytes] of leader.stragglers) {
          expect(follower.stragglers.get(key)).toEqual(bytes);
          expect(follower.hasRecord(group, Number(key.split('/')[0]))).toBe(false);
        }
        expect([leader.pins, follower.pins, transfer.cutsOpen, transfer.suspended]).toEqual([0, 0, 0, 0]);
      }),
      { numRuns: runs(60) },
    );
  });

  it('lets checkpoints go on if it is given up while the pages are checked', async () => {
    const whole = { pages: 5, bodies: 5, stragglers: 0, heldShare: 0, lossShare: 0 };
    const transfer = new Transfer({ seed: 1, ...whole, foreignRecords: false, damagedRecord: false });
    transfer.follower.duringLoads.push(() => transfer.giveUp());
    await transfer.run();
    expect(transfer.installed?.pages).toEqual(transfer.pages);
    expect(transfer.suspendedThen).toBe(0);
  });

  it('keeps the log of the leader while the follower builds its machine', async () => {
    const whole = { pages: 5, bodies: 5, stragglers: 0, heldShare: 0, lossShare: 0, idleMs: 2_000 };
    const transfer = new Transfer({ seed: 1, ...whole, foreignRecords: false, damagedRecord: false });
    await transfer.run();
    expect(transfer.keptLogThen).toBe(true);
  });

  it('reports a loss, and installs nothing, if the pages cannot be read after the switch', async () => {
    const whole = { pages: 5, bodies: 5, stragglers: 0, heldShare: 0, lossShare: 0 };
    const transfer = new Transfer({ seed: 1, ...whole, foreignRecords: false, damagedRecord: false });
    const { duringLoads, checkpoints, losses } = transfer.follower;
    duringLoads.push(() => checkpoints.clear());
    await transfer.run();
    expect([transfer.installed, losses]).toEqual([undefined, ['the pages of its snapshot cannot be read']]);
  });

  it.each([
    ['no bodies that the follower has', 13, [14], ['15/0']],
    ['all bodies if the follower finds damage meanwhile', 0, [10, 12, 14], ['11/0', '13/0', '15/0']],
  ])('sends %s', async (_, later, records, stragglers) => {
    const whole = { pages: 5, bodies: 3, stragglers: 3, heldShare: 0, lossShare: 0 };
    const transfer = new Transfer({ seed: 1, ...whole, foreignRecords: false, damagedRecord: false });
    transfer.hasThrough = 13;
    transfer.source.wanted([FOLLOWER]);
    transfer.hasThrough = later;
    await transfer.run();
    expect([...transfer.follower.records.keys()].sort()).toEqual(records);
    expect([...transfer.follower.stragglers.keys()].sort()).toEqual(stragglers);
  });

  it('waits while nothing may stay in the journal for the follower', async () => {
    const whole = { pages: 5, bodies: 5, stragglers: 0, heldShare: 0, lossShare: 0 };
    const transfer = new Transfer({ seed: 1, ...whole, foreignRecords: false, damagedRecord: false });
    transfer.keptBytesMax = 0;
    transfer.source.wanted([FOLLOWER]);
    expect([transfer.source.offered, transfer.leader.pins]).toEqual([undefined, 0]);
    transfer.keptBytesMax = 1;
    await transfer.run();
    expect(transfer.installed?.pages).toEqual(transfer.pages);
  });
});

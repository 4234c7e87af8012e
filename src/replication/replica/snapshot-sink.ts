import { Arena } from '../../lib/arena.ts';
import { asserted } from '../../lib/assert.ts';
import { crc32 } from '../../lib/crc32.ts';
import type { GroupId, LogIndex, NodeId } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Page } from '../../raft/checkpoint.ts';
import { type Entry, type EntryId, EntryKind } from '../../raft/messages.ts';
import type { SnapshotInstall } from '../../raft/ready.ts';
import type { Checkpointer } from './checkpointer.ts';
import type { GroupDriver } from './group-driver.ts';
import type { CheckpointWriter, NodeStore, SnapshotPin, SnapshotStore } from './node-store.ts';
import type { RefillPace } from './refill-pace.ts';
import { type SnapshotChunk, type SnapshotItem, SnapshotReader, type SnapshotRequest } from './snapshot-codec.ts';

/**
 * A follower that needs entries which the leader's log no longer has gets a snapshot: the pages of the leader's
 * machine, and the bodies of all living messages. That may be gigabytes, and either node may stop at any time. So the
 * follower stores it next to its present state, under a new generation (R17):
 *
 * 1. It requests chunks, a bounded number ahead of its disk. An intact follower gets no bodies of the entries that it
 *    has applied: a dead body never lives again, so those that live in the snapshot live here, too. It also names the
 *    other records that it has, and checks those against the leader's checksums.
 * 2. It stores pages in the key-value store, and bodies in the journal. A restart ignores them, and finds the old
 *    state.
 * 3. When all of them are durable, it reads the pages back, to check their checksums.
 * 4. One synced record in the journal switches to the new generation.
 * 5. It empties its machine, because the memory may not hold two, and builds the new one from the pages. Then the old
 *    generation is deleted.
 *
 * The leader keeps the segments that it reads, up to a bound; beyond the bound, the transfer starts again
 * (`snapshot-source.ts`). A node receives at most 64 MiB per second for all groups together, because publishers need
 * the same CPUs and disks (`refill-pace.ts`). This limit does not apply after the leader has given up a transfer.
 */

export interface SnapshotSinkOptions {
  readonly group: GroupId;
  /** The maximum number of chunks that may arrive before the first of them is stored. */
  readonly chunksAhead: number;
  /** The time after which the follower repeats its request if no chunk has arrived. */
  readonly repeatMs: number;
}

/** The state of a snapshot, while its pages are read back. */
export interface RestoredSnapshot {
  readonly take: (page: Page) => void;
  /** Called after the last page, if none is missing. The resulting function replaces the machine's state. */
  readonly prepare: (at: EntryId) => Promise<() => void>;
}

export interface SnapshotSinkDependencies {
  readonly driver: Pick<GroupDriver<unknown>, 'raft' | 'switchTo' | 'snapshotFailed'>;
  readonly checkpointer: Pick<Checkpointer, 'suspend' | 'resume'>;
  readonly store: Omit<SnapshotStore, 'setDamaged' | 'floorWithin' | 'resetLive' | 'writtenState' | 'liveBytesOf'> &
    Pick<NodeStore, 'beginCheckpoint' | 'loadCheckpoint' | 'putStragglers' | 'flush' | 'lost'>;
  /** Returns the last entry that is certainly committed. */
  readonly committed: () => LogIndex;
  /** Returns the last entry up to which this replica has all living bodies; 0 if it may have lost some. */
  readonly hasThrough: () => LogIndex;
  /** Called after the switch. It may empty the present machine, and begins the new one. */
  readonly restore: () => RestoredSnapshot;
  readonly send: (to: NodeId, request: SnapshotRequest) => void;
  readonly pace: Pick<RefillPace, 'taken'>;
  readonly monotonicMs: () => number;
  readonly logger: Logger;
}

/**
 * The maximum size of bodies that are not durable yet: confirms may wait for the same sync. Beyond it no more chunks are requested until half
 * of them are durable.
 */
const IN_FLIGHT_BYTES_MAX = 1024 * 1024;
/** More chunks are requested when this share of the room for chunks is free. */
const ASKED_SHARE = 1 / 4;
const UNPACED: SnapshotSinkDependencies['pace'] = { taken: () => undefined };

type Straggler = Extract<SnapshotItem, { kind: 'straggler' }>;
type KeptItem = Extract<SnapshotItem, { kind: 'kept' }>;

/** The follower's part of a snapshot transfer. */
export class SnapshotSink {
  readonly #options: SnapshotSinkOptions;
  readonly #deps: SnapshotSinkDependencies;
  #transfer: IncomingSnapshot | undefined;
  /** The generation of the last attempt. Attempts never share a generation, so their data is never mixed. */
  #lastGeneration = 0;
  /** Set to false when one of this node's own records did not match: the next attempt takes everything from the leader. */
  #isOwnTrusted = true;
  /** False after the leader ended a transfer because it kept too many dead bytes for it: the next attempt is not slowed down. */
  #isPaced = true;

  constructor(options: SnapshotSinkOptions, deps: SnapshotSinkDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  begin(install: SnapshotInstall): void {
    this.#drop();
    const { store } = this.#deps;
    const { group } = this.#options;
    // The generation after the present one may be used by a log that starts again in the meantime: see `RefilledJournal`.
    const generation = Math.max(this.#lastGeneration, store.lastGenerationOf(group), store.generationOf(group) + 1) + 1;
    this.#lastGeneration = generation;
    const own = this.#isOwnTrusted
      ? { held: store.heldRecords(group, this.#deps.committed()), hasThrough: this.#deps.hasThrough() }
      : { held: [], hasThrough: 0 };
    const deps = this.#isPaced ? this.#deps : { ...this.#deps, pace: UNPACED };
    this.#transfer = new IncomingSnapshot(install, generation, own, this.#options, deps, outcome =>
      this.#onTransferEnd(outcome),
    );
  }

  received(from: NodeId, chunk: SnapshotChunk): void {
    this.#transfer?.received(from, chunk);
  }

  /** Called when there is a new link to a node: chunks on the old one are lost. */
  connected(peer: NodeId): void {
    if (this.#transfer?.install.from === peer) this.#transfer.request(true);
  }

  tick(): void {
    const current = this.#transfer;
    if (current === undefined) return;
    if (this.#deps.driver.raft.installing?.snapshot !== current.install.snapshot && !current.isSwitching) this.#drop();
    else current.tick();
  }

  stop(): void {
    this.#drop();
  }

  #drop(): void {
    this.#transfer?.abandon();
    this.#transfer = undefined;
  }

  #onTransferEnd(outcome: TransferOutcome): void {
    const { group } = this.#options;
    const { logger, driver } = this.#deps;
    const about = { group, leader: this.#transfer?.install.from, index: this.#transfer?.install.snapshot.last.index };
    if (outcome.installed) {
      this.#isPaced = true;
      this.#transfer = undefined;
      logger.info({ ...about, ...outcome.counts }, 'installed a snapshot');
      return;
    }
    if (outcome.cause === 'own-record') this.#isOwnTrusted = false;
    if (outcome.cause === 'let-go') this.#isPaced = false;
    logger.warn({ ...about, reason: outcome.reason }, 'could not install a snapshot');
    this.#drop();
    driver.snapshotFailed();
  }
}

interface TransferCounts {
  pages: number;
  bodies: number;
  kept: number;
  stragglers: number;
}

type TransferOutcome =
  | { readonly installed: true; readonly counts: TransferCounts }
  | { readonly installed: false; readonly reason: string; readonly cause: FailureCause | undefined };

/** The cause of a failure that changes the next attempt. */
type FailureCause = 'own-record' | 'let-go';

/** The data that the leader need not send: see `SnapshotRequest`. */
interface OwnData extends Pick<SnapshotRequest, 'held'> {
  readonly hasThrough: LogIndex;
}

class IncomingSnapshot {
  readonly install: SnapshotInstall;
  readonly #generation: number;
  /** The generation of the log whose records the leader relies on. */
  readonly #ownGeneration: number;
  readonly #own: OwnData;
  readonly #options: SnapshotSinkOptions;
  readonly #deps: SnapshotSinkDependencies;
  readonly #onTransferEnd: (outcome: TransferOutcome) => void;
  readonly #reader = new SnapshotReader();
  readonly #counts: TransferCounts = { pages: 0, bodies: 0, kept: 0, stragglers: 0 };
  #writer: CheckpointWriter | undefined;
  /** The leader's number of this transfer; 0 until its first chunk has arrived. */
  #number = 0;
  /** Chunks that arrived in order and are not stored yet. */
  readonly #waiting: Uint8Array[] = [];
  /** The memory of the chunks, until the journal has written them. */
  readonly #arena = new Arena();
  #received = 0;
  #stored = 0;
  /** The number of stored chunks at the time of the last request. */
  #storedThen = 0;
  #isStoring = true;
  #isOver = false;
  isSwitching = false;
  #askedMs: number;
  /** Keeps own records that the leader relies on until they are part of the new state. */
  readonly #pin: SnapshotPin;
  #lastReplaced: LogIndex = 0;
  /** The number of bodies that are not durable yet, and the callback for the last one. */
  #bodiesInFlight = 0;
  #bodiesDurable: (() => void) | undefined;
  #bytesInFlight = 0;
  #diskFollows: (() => void) | undefined;

  constructor(
    install: SnapshotInstall,
    generation: number,
    own: OwnData,
    options: SnapshotSinkOptions,
    deps: SnapshotSinkDependencies,
    over: (outcome: TransferOutcome) => void,
  ) {
    this.install = install;
    this.#generation = generation;
    this.#ownGeneration = deps.store.generationOf(options.group);
    this.#own = own;
    this.#options = options;
    this.#deps = deps;
    this.#onTransferEnd = over;
    this.#askedMs = deps.monotonicMs();
    this.#pin = deps.store.pin(options.group);
    void this.#open();
  }

  received(from: NodeId, chunk: SnapshotChunk): void {
    const { last } = this.install.snapshot;
    // When the snapshot is complete, the leader may refuse a repeated request, because it has ended the transfer.
    if (this.#isOver || this.#reader.isEnded || from !== this.install.from) return;
    if (chunk.last.index !== last.index || chunk.last.term !== last.term) return;
    if (chunk.bytes === undefined) {
      if (chunk.transfer === this.#number) this.#fail('the leader does not have it any more', 'let-go');
      return;
    }
    if (chunk.number !== this.#received || (this.#number !== 0 && chunk.transfer !== this.#number)) return;
    this.#number = chunk.transfer;
    this.#received++;
    this.#askedMs = this.#deps.monotonicMs();
    this.#waiting.push(this.#arena.copy(chunk.bytes));
    if (!this.#isStoring) void this.#store();
  }

  /** After the last chunk, requests only keep the leader from giving up the log that follows the snapshot. */
  request(again: boolean): void {
    if (this.#isOver || this.#writer === undefined) return;
    this.#askedMs = this.#deps.monotonicMs();
    this.#storedThen = this.#stored;
    this.#deps.send(this.install.from, {
      transfer: this.#number,
      attempt: this.#generation,
      last: this.install.snapshot.last,
      from: this.#received,
      through: this.#stored + this.#options.chunksAhead - 1,
      again,
      held: this.#number === 0 ? this.#own.held : [],
      hasThrough: this.#own.hasThrough,
    });
  }

  tick(): void {
    if (this.#isStoring || this.#deps.monotonicMs() - this.#askedMs < this.#options.repeatMs) return;
    this.request(true);
  }

  /** Ends the transfer. Pages that were stored are deleted when the next attempt begins. */
  abandon(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    if (this.isSwitching) return;
    this.#pin.release();
    this.#deps.store.abandonBodies(this.#options.group, this.#generation);
    this.#deps.checkpointer.resume({ isReplaced: false });
  }

  /** Deletes the data of earlier attempts first. */
  async #open(): Promise<void> {
    const { store } = this.#deps;
    const { group } = this.#options;
    await store.keepGeneration(group, store.generationOf(group));
    if (this.#isOver) return;
    this.#writer = store.beginCheckpoint(group, this.#generation, this.install.snapshot.last);
    this.#isStoring = false;
    this.request(true);
  }

  async #store(): Promise<void> {
    this.#isStoring = true;
    while (this.#waiting.length > 0 && !this.#isOver) {
      const chunk = this.#waiting.shift()!;
      const items = this.#reader.add(chunk);
      if (items === undefined) {
        this.#fail('it is damaged');
        return;
      }
      const isWhole = await this.#storeItems(items);
      Arena.release(chunk);
      if (this.#isOver) return;
      if (!isWhole) {
        this.#fail("a record in this node's own journal does not match the snapshot", 'own-record');
        return;
      }
      this.#stored++;
      const pause = this.#deps.pace.taken(chunk.length);
      const isAhead = (): boolean => this.#bytesInFlight > IN_FLIGHT_BYTES_MAX;
      if (pause !== undefined || isAhead() || this.#waiting.length === 0) this.#deps.store.flush();
      await pause;
      if (isAhead()) {
        await new Promise<void>(resolve => {
          this.#diskFollows = resolve;
        });
      }
      if (this.#isOver) return;
      if (this.#stored - this.#storedThen >= this.#options.chunksAhead * ASKED_SHARE) this.request(false);
    }
    this.#isStoring = false;
    if (this.#reader.isEnded && !this.#isOver) await this.#finish();
  }

  /** Returns false if an own record that the leader relied on is missing or differs. */
  async #storeItems(items: readonly SnapshotItem[]): Promise<boolean> {
    const { store } = this.#deps;
    const { group } = this.#options;
    const pages = items.flatMap(item => (item.kind === 'page' ? [item.page] : []));
    const stragglers = items.filter((item): item is Straggler => item.kind === 'straggler');
    const kept = items.filter((item): item is KeptItem => item.kind === 'kept');
    this.#counts.pages += pages.length;
    this.#counts.stragglers += stragglers.length;
    this.#counts.kept += kept.length;
    for (const item of items) {
      if (item.kind === 'body') this.#appendBody(item.entry);
      else if (item.kind === 'straggler') this.#replaceRecord(item.piece.entry);
    }
    if (pages.length > 0) await asserted(this.#writer, 'pages are stored after the checkpoint has begun').add(pages);
    if (stragglers.length > 0) {
      await store.putStragglers(stragglers.map(({ piece, bytes }) => ({ group, ...piece, bytes })));
    }
    if (kept.length === 0) return true;
    const records = await store.readRecords(
      group,
      kept.map(({ id }) => id.index),
    );
    const areWhole = kept.every(({ id, checksum }, i) => {
      const record = records[i];
      return record !== undefined && record.term === id.term && crc32(record.payload) === checksum;
    });
    for (const record of records) if (record !== undefined) Arena.release(record.payload);
    return areWhole;
  }

  /** The payload may be part of the chunk; the journal holds it until it is durable. */
  #appendBody(entry: Entry): void {
    this.#counts.bodies++;
    const { length } = entry.payload;
    this.#bodiesInFlight++;
    this.#bytesInFlight += length;
    this.#deps.store.appendBody(this.#options.group, this.#generation, entry, () => {
      this.#bodiesInFlight--;
      this.#bytesInFlight -= length;
      if (this.#bytesInFlight <= IN_FLIGHT_BYTES_MAX / 2) this.#diskFollows?.();
      if (this.#bodiesInFlight === 0) this.#bodiesDurable?.();
    });
  }

  /**
   * Replaces the record of an entry of which only stragglers are left: a record in this journal may belong to another history, and must not
   * hide them.
   */
  #replaceRecord(entry: LogIndex): void {
    const { store } = this.#deps;
    if (entry === this.#lastReplaced || !store.hasRecord(this.#options.group, entry)) return;
    this.#lastReplaced = entry;
    this.#appendBody({ term: 0, index: entry, kind: EntryKind.empty, payload: new Uint8Array(0) });
  }

  async #finish(): Promise<void> {
    const { store, checkpointer, driver } = this.#deps;
    const { group } = this.#options;
    await asserted(this.#writer, 'a checkpoint ends after it has begun').finish();
    if (this.#bodiesInFlight > 0) {
      await new Promise<void>(resolve => {
        this.#bodiesDurable = resolve;
      });
    }
    if (this.#isOver) return;
    const loaded = await store.loadCheckpoint(group, this.#generation, () => {});
    // `abandon` has resumed the checkpoints already.
    if (this.#isOver) return;
    if (loaded === 'none' || loaded === 'damaged') {
      this.#fail('its pages cannot be read back');
      return;
    }
    await checkpointer.suspend();
    if (this.#isOver) return;
    if (store.generationOf(group) !== this.#ownGeneration) {
      this.#fail('the log was restarted meanwhile, and records that the snapshot needs are gone');
      return;
    }
    if (this.#deps.hasThrough() < this.#own.hasThrough) {
      this.#fail('damage was found meanwhile, and the snapshot lacks the bodies that this node had');
      return;
    }
    this.isSwitching = driver.switchTo(this.install.snapshot, this.#generation, () => this.#restore());
    if (!this.isSwitching) this.abandon();
  }

  /** Builds the machine from the disk, so that the replica continues with exactly the state that a restart would find. */
  async #restore(): Promise<(() => void) | undefined> {
    const { store, checkpointer, restore } = this.#deps;
    const { group } = this.#options;
    const restored = restore();
    // From the switch on, the journal keeps all records of the group until the new machine has accounted for them.
    this.#pin.release();
    const loaded = await store.loadCheckpoint(group, this.#generation, restored.take);
    if (this.#isOver) return undefined;
    if (loaded === 'none' || loaded === 'damaged') {
      store.lost(group, 'the pages of its snapshot cannot be read');
      return undefined;
    }
    const replace = await restored.prepare(loaded);
    return () => {
      replace();
      this.#isOver = true;
      checkpointer.resume({ isReplaced: true });
      this.#onTransferEnd({ installed: true, counts: this.#counts });
      void store.keepGeneration(group, this.#generation);
    };
  }

  #fail(reason: string, cause?: FailureCause): void {
    if (this.#isOver) return;
    this.#onTransferEnd({ installed: false, reason, cause });
  }
}

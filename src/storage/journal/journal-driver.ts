import { assert } from '../../lib/assert.ts';
import type { GroupId, LogIndex } from '../../lib/ids.ts';
import { Waits } from '../../lib/waits.ts';
import type { GroupWrite } from '../../raft/log-store.ts';
import type { Entry } from '../../raft/messages.ts';
import type { Allocate } from './batch-writer.ts';
import type { Location } from './group-log.ts';
import type { Journal } from './journal.ts';
import { bytesAt, decodeEntryAt } from './journal-recovery.ts';
import type { Pin } from './journal-space.ts';
import { type DiskReply, type DiskRequest, type JournalWork, segmentFile } from './journal-work.ts';
import { spansOf } from './record-spans.ts';

/** One of the two threads that do the journal's file operations. */
export interface JournalThread {
  post(request: DiskRequest): void;
  close(): Promise<void>;
}

export interface JournalDriverOptions {
  /** The delay before the driver repeats a work that found no room (R18), or a read that the system refused. */
  readonly retryMs: number;
}

export interface JournalDriverDependencies {
  readonly thread: (role: 'write' | 'read', replied: (reply: DiskReply) => void) => JournalThread;
  readonly after: (delayMs: number, callback: () => void) => () => void;
  /** Runs the callback in a later turn of the event loop. */
  readonly defer: (callback: () => void) => void;
  /** Called when the disk has failed. Unacknowledged data must not be trusted, and the node must stop (R18). */
  readonly failed: (reason: string) => void;
}

/** Some bytes of a record, possibly with bytes after it. */
export interface RecordPiece {
  readonly location: Location;
  /** The start of the piece, relative to the start of the record. */
  readonly offset: number;
  readonly length: number;
  /** Memory for the piece. Undefined: new memory is allocated. */
  readonly into?: Uint8Array | undefined;
}

type OnEntries = (entries: (Entry | undefined)[], readError: string | undefined) => void;

interface PendingRead {
  readonly pieces: readonly RecordPiece[];
  /** All records in the pieces. */
  readonly locations: readonly Location[];
  readonly pin: Pin;
  /** `readError`: the system's error, if the disk could not read some of the records that are undefined. */
  readonly done: (records: readonly (Uint8Array | undefined)[], readError: string | undefined) => void;
}

/** A read that the disk fails can take seconds, so it is repeated less often than one that the system refuses. */
const RETRIES_PER_ATTEMPT = 4;

/** Good disks have single slow syncs, which commits do not wait for. So a disk is late only if such syncs fill much of a second. */
const LATE_SYNCS_MS = 1_000;

/** Connects the pure core of the journal to the two threads that write and read for it. */
export class JournalDriver {
  readonly #options: JournalDriverOptions;
  readonly #deps: JournalDriverDependencies;
  readonly core: Journal;
  /** The times of the works that sync, and delete no file. */
  readonly syncs = new Waits(LATE_SYNCS_MS);
  readonly #writer: JournalThread;
  readonly #reader: JournalThread;
  /** Callbacks of appends that are not durable yet, by the number that `durableThrough` has to reach. */
  #waiting: { readonly number: number; readonly durable: () => void }[] = [];
  readonly #reads = new Map<number, PendingRead>();
  /** Reads of records that are not on disk yet. */
  #earlyReads: PendingRead[] = [];
  /** Files that the current work removes. The reader must close them, so that their blocks are freed. */
  readonly #leavingFiles = new Set<string>();
  #lastRead = 0;
  #isFull = false;
  /** Cancels the timer of a work that waits for room (R18). Nothing else is started while it runs. */
  #cancelRetry: (() => void) | undefined;
  #unfinishedWork: number | undefined;
  #isClosed = false;
  /** Called when the current work is done, if the driver is being closed. */
  #written: (() => void) | undefined;

  constructor(options: JournalDriverOptions, core: Journal, deps: JournalDriverDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.core = core;
    this.#writer = deps.thread('write', reply => this.#onReply(reply));
    this.#reader = deps.thread('read', reply => this.#onReply(reply));
  }

  /** Calls back when the recovered data is durable. Until then, it must not be reported. */
  whenSettled(settled: () => void): void {
    // Recovery always leaves a first work, which makes the recovered data durable.
    this.#waiting.push({ number: this.core.durableThrough + 1, durable: settled });
    this.flush();
  }

  /** Whether the last write found no room. Writes wait until there is some. */
  get isFull(): boolean {
    return this.#isFull;
  }

  /** The number of the work that the writing thread has. */
  get unfinishedWork(): number | undefined {
    return this.#unfinishedWork;
  }

  append(write: GroupWrite, durable: () => void): void {
    this.#whenDurable(this.core.append([write]), durable);
  }

  /** Stores a body of a snapshot transfer, see `Journal.appendBody`. */
  appendBody(group: GroupId, generation: number, entry: Entry, durable: () => void): void {
    this.#whenDurable(this.core.appendBody(group, generation, entry), durable);
  }

  /** Remembers whether a group lost acknowledged data, see `Journal.setDamaged`. */
  setDamaged(group: GroupId, damaged: boolean, durable: () => void): void {
    this.#whenDurable(this.core.setDamaged(group, damaged), durable);
  }

  /** Repairs a record in its place, see `Journal.rewrite`. */
  rewrite(location: Location, record: Uint8Array, durable: () => void): void {
    this.#whenDurable(this.core.rewrite(location, record), durable);
    this.flush();
  }

  #whenDurable(number: number, durable: () => void): void {
    if (number > this.core.durableThrough) {
      this.#waiting.push({ number, durable });
      return;
    }
    this.#deps.defer(() => {
      if (!this.#isClosed) durable();
    });
  }

  /** Tells the journal whether there is little room on the file system (R18). */
  diskShort(isShort: boolean): void {
    this.core.diskShort(isShort);
  }

  /** Passes appended data to the writing thread. If that is busy or waits for room, the data is part of the next work. */
  flush(): void {
    // This is called in every turn of the event loop, and the journal would return a work without room again at once.
    if (this.#isClosed || this.#cancelRetry !== undefined) return;
    this.#start(this.core.takeWork());
  }

  /**
   * Starts work that proves the end of the log on disk, see `Journal.takeIdleWork`. For a moment without appends (R11).
   */
  idle(): void {
    if (this.#isClosed) return;
    this.#start(this.core.takeIdleWork());
  }

  /**
   * Reads records when they are on disk. Their segments are kept until then, so an undefined entry is damaged, unreadable or was already
   * gone. With `allocate`, the payloads are in the memory that it returns, which must be shared. Without it, neighbours are read
   * together, and their payloads are views of one buffer.
   */
  read(locations: readonly Location[], done: OnEntries, allocate?: Allocate): void {
    const spans = allocate === undefined ? spansOf(locations) : undefined;
    if (spans === undefined || spans.length === locations.length) {
      this.#readEach(locations, done, allocate);
      return;
    }
    const pieces = spans.map(({ records, length }) => ({ location: records[0]!, offset: 0, length }));
    this.#read(pieces, locations, found => {
      // A bad sector or a short file fails a whole span, although most of its records may be intact (R11).
      if (found.includes(undefined)) return this.#readEach(locations, done);
      const entries = spans.flatMap(({ records }, i) =>
        records.map(location => {
          const start = location.position - records[0]!.position;
          return decodeEntryAt(location, found[i]!.subarray(start, start + bytesAt(location)));
        }),
      );
      done(entries, undefined);
    });
  }

  #readEach(locations: readonly Location[], done: OnEntries, allocate?: Allocate): void {
    const pieces = locations.map(location => {
      const length = bytesAt(location);
      return { location, offset: 0, length, into: allocate?.(length) };
    });
    this.readPieces(pieces, (records, readError) => {
      const entries = records.map((bytes, i) =>
        bytes === undefined ? undefined : decodeEntryAt(locations[i]!, bytes),
      );
      done(entries, readError);
    });
  }

  /** Calls back when a read that the disk has failed is worth another attempt. */
  beforeNextAttempt(callback: () => void): void {
    this.#deps.after(this.#options.retryMs * RETRIES_PER_ATTEMPT, () => {
      if (!this.#isClosed) callback();
    });
  }

  /** Reads parts of records. */
  readPieces(pieces: readonly RecordPiece[], done: PendingRead['done']): void {
    const locations = pieces.map(({ location }) => location);
    this.#read(pieces, locations, done);
  }

  #read(pieces: readonly RecordPiece[], locations: readonly Location[], done: PendingRead['done']): void {
    const read = { pieces, locations, pin: this.core.space.pinLocations(locations), done };
    if (this.#isOnDisk(read)) this.#startRead(read);
    else this.#earlyReads.push(read);
  }

  #isOnDisk({ locations }: PendingRead): boolean {
    return locations.every(location => this.core.isDurable(location));
  }

  locate(group: GroupId, index: LogIndex): Location | undefined {
    return this.core.locate(group, index);
  }

  /**
   * Ends the journal. Callbacks are no longer called. A write proves that the last batch was synced, as in an idle moment, so the next start
   * can tell damage to it from a torn tail (R11). The last one notes where the journal ends.
   */
  async close(): Promise<void> {
    const mayWrite = !this.#isClosed && this.#cancelRetry === undefined;
    this.#isClosed = true;
    this.#cancelRetry?.();
    if (mayWrite) {
      await this.#whenWritten();
      this.#start(this.core.takeWork());
      await this.#whenWritten();
      this.#start(this.core.takeIdleWork());
      await this.#whenWritten();
      this.#start(this.core.takeLastWork());
      await this.#whenWritten();
    }
    await Promise.all([this.#writer.close(), this.#reader.close()]);
  }

  async #whenWritten(): Promise<void> {
    if (this.#unfinishedWork === undefined) return;
    await new Promise<void>(resolve => {
      this.#written = resolve;
    });
  }

  #onReply(reply: DiskReply): void {
    if (reply.did === 'work') {
      this.#unfinishedWork = undefined;
      if (reply.tookMs !== undefined) this.syncs.add(reply.tookMs);
      if (this.#isClosed) this.#onLastWorkReply(reply);
      else this.#onWorkReply(reply);
      return;
    }
    if (this.#isClosed) return;
    if (reply.did === 'read') this.#readDone(reply);
    else this.#onReadRefused(reply);
  }

  #start(work: JournalWork | undefined): void {
    if (work === undefined) return;
    for (const operation of work.operations) {
      if (operation.do === 'delete') this.#leavingFiles.add(operation.file);
      else if (operation.do === 'rename') this.#leavingFiles.add(operation.from);
    }
    this.#unfinishedWork = work.number;
    this.#writer.post({ do: 'work', number: work.number, operations: work.operations });
  }

  #startRead(read: PendingRead): void {
    const number = ++this.#lastRead;
    this.#reads.set(number, read);
    const pieces = read.pieces.map(({ location, offset, length, into }) => ({
      file: segmentFile(location.segment),
      position: location.position + offset,
      length,
      into,
    }));
    this.#reader.post({ do: 'read', number, pieces });
  }

  #onWorkReply(reply: Extract<DiskReply, { did: 'work' }>): void {
    if (reply.outcome === 'failed') {
      this.#deps.failed(`the journal could not be written: ${reply.reason}`);
      return;
    }
    if (reply.outcome === 'full') {
      this.#isFull = true;
      const mayGoOn = this.core.workFull(reply.number, reply.at);
      if (mayGoOn) this.flush();
      else this.#waitForRoom();
      return;
    }
    this.#isFull = false;
    this.core.workCompleted(reply.number);
    if (this.#leavingFiles.size > 0) this.#reader.post({ do: 'forget', files: [...this.#leavingFiles] });
    this.#leavingFiles.clear();
    this.flush();
    if (this.#earlyReads.length > 0) this.#startEarlyReads();
    const through = this.core.durableThrough;
    let done = 0;
    const waiting = this.#waiting;
    while (done < waiting.length && waiting[done]!.number <= through) done++;
    this.#waiting = waiting.slice(done);
    for (let i = 0; i < done; i++) waiting[i]!.durable();
  }

  /** A failed work stays in progress, so the journal returns no further one. */
  #onLastWorkReply({ number, outcome }: Extract<DiskReply, { did: 'work' }>): void {
    if (outcome === 'done') this.core.workCompleted(number);
    this.#written?.();
  }

  #waitForRoom(): void {
    this.#cancelRetry = this.#deps.after(this.#options.retryMs, () => {
      this.#cancelRetry = undefined;
      this.flush();
    });
  }

  #startEarlyReads(): void {
    const reads = this.#earlyReads;
    this.#earlyReads = [];
    for (const read of reads) {
      if (this.#isOnDisk(read)) this.#startRead(read);
      else this.#earlyReads.push(read);
    }
  }

  /** A refusal of the system is no damage. The read is repeated, or the node stops with the reason. */
  #onReadRefused({ number, reason, mayPass }: Extract<DiskReply, { did: 'not-read' }>): void {
    const read = this.#reads.get(number);
    assert(read !== undefined, () => `read ${number} is not under way`);
    this.#reads.delete(number);
    if (!mayPass) {
      this.#deps.failed(`the journal could not be read: ${reason}`);
      return;
    }
    this.#deps.after(this.#options.retryMs, () => {
      if (!this.#isClosed) this.#startRead(read);
    });
  }

  #readDone(reply: Extract<DiskReply, { did: 'read' }>): void {
    const read = this.#reads.get(reply.number);
    assert(read !== undefined, () => `read ${reply.number} is not under way`);
    this.#reads.delete(reply.number);
    let readError: string | undefined;
    const records = reply.pieces.map((piece, i) => {
      // After its way to the thread and back, a view is another object on the same memory.
      if (piece === 'filled') return read.pieces[i]!.into;
      if (piece === undefined || piece instanceof Uint8Array) return piece;
      readError ??= piece.error;
      this.core.space.readFailed(read.pieces[i]!.location.segment);
      return undefined;
    });
    this.core.space.unpin(read.pin);
    read.done(records, readError);
  }
}

import type { Random } from '../../../src/lib/random.ts';
import { GroupStore } from '../../../src/node/store/group-store.ts';
import type { KeyRange, KeyValueOperation, KeyValueStore } from '../../../src/storage/checkpoints/key-value-store.ts';
import { JournalDriver } from '../../../src/storage/journal/journal-driver.ts';
import { recoverJournal } from '../../../src/storage/journal/journal-recovery.ts';
import type { DiskReply, DiskRequest, JournalOptions, JournalWork } from '../../../src/storage/journal/journal-work.ts';
import { FilesThread } from '../../harness/storage/files-thread.ts';
import { SimulatedFiles } from '../../harness/storage/simulated-files.ts';
import { SimulatedStore } from '../../harness/storage/simulated-store.ts';

/** Small segments: a run of seconds fills some, and they are recycled. */
const JOURNAL: Omit<JournalOptions, 'deadBytesReserve'> = {
  segmentBytesMax: 1024 * 1024,
  sparesMax: 2,
  sparesMin: 0,
  growthBytes: 0,
};
const RESERVE_SEGMENTS = 4;
const RETRY_MS = 500;

/** The disk of one node over all lives of its process. */
export class ShellDisk {
  readonly directoryId: string;
  readonly files: SimulatedFiles;
  readonly values: SimulatedStore;
  formation: Uint8Array | undefined;
  superseded: string | undefined;
  /** Whether this is a copy that no node has used yet. Real nodes tell that by the file `owner` in the journal. */
  isOutdated = false;
  /** Whether replicas on this disk may still wait for what a copy lacks. */
  isBehind = false;
  /** The size of the segments that are begun from the next start on. */
  segmentBytesMax = JOURNAL.segmentBytesMax;

  constructor(directoryId: string, random: Random, from?: ShellDisk) {
    this.directoryId = directoryId;
    this.files = from?.files.copy() ?? new SimulatedFiles(random.fork('files'));
    this.values = from?.values.copy() ?? new SimulatedStore(random.fork('values'));
  }

  /** A copy that is made now, while the node runs. */
  copy(random: Random): ShellDisk {
    const { formation, superseded } = this;
    return Object.assign(new ShellDisk(this.directoryId, random, this), {
      formation,
      superseded,
      isOutdated: true,
      isBehind: true,
    });
  }
}

export interface ShellStoreDependencies {
  readonly disk: ShellDisk;
  /** Calls back after the time that the disk takes, in order; never once the process is gone. */
  readonly later: (callback: () => void) => void;
  readonly monotonicMs?: () => number;
  readonly after: (delayMs: number, callback: () => void) => () => void;
  readonly defer: (callback: () => void) => void;
  readonly log: (text: string) => void;
  /** Called when the disk has failed. The process must end. */
  readonly failed: (reason: string) => void;
}

/** The writing thread, which may be in the middle of something when the process ends. */
class Writer extends FilesThread {
  readonly #underWay: JournalWork[] = [];
  readonly #monotonicMs: () => number;
  #postedMs = 0;

  constructor({ disk, later, monotonicMs = () => 0 }: ShellStoreDependencies, replied: (reply: DiskReply) => void) {
    super(disk.files, later, reply => {
      this.#underWay.shift();
      replied(reply.did === 'work' ? { ...reply, tookMs: monotonicMs() - this.#postedMs } : reply);
    });
    this.#monotonicMs = monotonicMs;
  }

  override post(request: DiskRequest): void {
    if (request.do === 'work') this.#underWay.push(request);
    this.#postedMs = this.#monotonicMs();
    super.post(request);
  }

  get underWay(): JournalWork | undefined {
    return this.#underWay[0];
  }
}

/** One life of a node's disk: the real store on simulated files. */
export class ShellStore extends GroupStore {
  readonly #deps: ShellStoreDependencies;
  readonly #writer: () => Writer;
  /** Resolves when what recovery found is durable: nothing may be said about it before. */
  readonly settled: Promise<void>;
  isShortOfSpace = false;
  isSpaceTight = false;

  constructor(deps: ShellStoreDependencies) {
    const { disk, later, after, defer, log, failed } = deps;
    const { isOutdated, segmentBytesMax } = disk;
    const deadBytesReserve = RESERVE_SEGMENTS * segmentBytesMax;
    const options = { ...JOURNAL, segmentBytesMax, deadBytesReserve, isOutdated };
    const recovery = recoverJournal(disk.files, options);
    if (!recovery.ok) throw new Error(recovery.error);
    const threads: Writer[] = [];
    const journal = new JournalDriver({ retryMs: RETRY_MS }, recovery.value.journal, {
      thread: (_, replied) => {
        const thread = new Writer(deps, replied);
        threads.push(thread);
        return thread;
      },
      after,
      defer,
      failed,
    });
    const write = (fields: object, text: string): void => log(`${text} ${JSON.stringify(fields)}`);
    super({
      journal,
      level: new SlowValues(disk.values, later),
      groups: recovery.value.groups,
      lost: recovery.value.lost,
      logger: { info: write, warn: write, error: write },
      failed,
    });
    this.#deps = deps;
    this.#writer = () => threads[0]!;
    this.settled = new Promise(resolve =>
      journal.whenSettled(() => {
        disk.isOutdated = false;
        resolve();
      }),
    );
  }

  get directoryId(): string {
    return this.#deps.disk.directoryId;
  }
  get formation(): Uint8Array | undefined {
    return this.#deps.disk.formation;
  }

  async saveFormation(bytes: Uint8Array): Promise<void> {
    await new Promise<void>(resolve => this.#deps.later(resolve));
    this.#deps.disk.formation = bytes.slice();
  }

  async close(): Promise<void> {}

  /** The process is gone, somewhere within what it was writing; or the machine with it, and what was not synced. */
  crash(loss: 'process' | 'power'): void {
    const { files, values } = this.#deps.disk;
    const { underWay } = this.#writer();
    if (underWay !== undefined) files.performPartly(underWay);
    files.crash(loss);
    values.crash(loss);
  }
}

/** A key-value store that takes its time. */
class SlowValues implements KeyValueStore {
  readonly #values: KeyValueStore;
  readonly #later: (callback: () => void) => void;

  constructor(values: KeyValueStore, later: (callback: () => void) => void) {
    this.#values = values;
    this.#later = later;
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    await this.#turn();
    return this.#values.getMany(keys);
  }
  async batch(operations: readonly KeyValueOperation[], options: { readonly sync: boolean }): Promise<void> {
    await this.#turn();
    return this.#values.batch(operations, options);
  }
  async *iterate(range: KeyRange): AsyncIterable<readonly [key: Uint8Array, value: Uint8Array]> {
    await this.#turn();
    yield* this.#values.iterate(range);
  }
  async keys(range: KeyRange, countMax: number): Promise<readonly Uint8Array[]> {
    await this.#turn();
    return this.#values.keys(range, countMax);
  }
  compact(): Promise<void> {
    return this.#turn();
  }
  async close(): Promise<void> {}

  #turn(): Promise<void> {
    return new Promise(resolve => this.#later(resolve));
  }
}

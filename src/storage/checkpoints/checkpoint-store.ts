import type { GroupId, LogIndex } from '../../lib/ids.ts';
import type { StragglerRun } from '../../raft/bodies.ts';
import type { Page, PageKey } from '../../raft/checkpoint.ts';
import type { EntryId } from '../../raft/messages.ts';
import {
  CheckpointReader,
  type KnownPage,
  type Manifest,
  manifestOperation,
  openValue,
  pageChecksum,
  pageName,
  pageOperation,
  readManifest,
  sealValue,
} from './checkpoint-codec.ts';
import type { KeyValueOperation, KeyValueStore, ReadOptions } from './key-value-store.ts';
import {
  manifestKey,
  otherCheckpoints,
  pageKey,
  pagesOf,
  readStragglerKey,
  stragglerKey,
  stragglersFrom,
} from './keyspace.ts';

/** A message that was moved out of the journal, by its place in a group's log. */
export interface StragglerId {
  readonly entry: LogIndex;
  readonly position: number;
}

/** The latest complete checkpoint of one group, so that the next one can be an increment. */
interface GroupState {
  readonly generation: number;
  manifest: Manifest;
  readonly pages: Map<string, KnownPage>;
  /** Pages that are stored for the next checkpoint, including those of abandoned writers. Pages that it does not use must be deleted. */
  readonly stored: Map<string, PageKey>;
}

/** A generation may have tens of thousands of pages, which would hold up the event loop (R10). */
const DELETED_AT_ONCE = 1_000;
/** The size of a straggler's key and checksum, with the overhead of a table. */
const STRAGGLER_OVERHEAD_BYTES = 24;
const NO_CHECKPOINT: Manifest = { number: 0, predecessor: 0, at: { term: 0, index: 0 }, pageCount: 0, pageSum: 0 };
const stateKey = (group: GroupId, generation: number): string => `${group}/${generation}`;

/** Checkpoints and stragglers of all groups of a node, over a key-value store (R13, R14, R16). */
export class CheckpointStore {
  readonly #store: KeyValueStore;
  /** States by group and generation. While a snapshot is being received, the state that it will replace still gets checkpoints. */
  readonly #states = new Map<string, GroupState>();
  /** The latest call of `keepGeneration` for each group. */
  readonly #forgetting = new Map<GroupId, Promise<void>>();

  constructor(store: KeyValueStore) {
    this.#store = store;
  }

  /**
   * Reads the latest complete checkpoint, page by page, and returns its last entry. With any other result, the pages that `take` got must
   * be discarded. Must be called before the first `begin` of a group that may have a checkpoint.
   */
  async load(group: GroupId, generation: number, take: (page: Page) => void): Promise<EntryId | 'none' | 'damaged'> {
    const key = manifestKey(group, generation);
    const [sealed] = await this.#store.getMany([key]);
    const manifest = sealed === undefined ? NO_CHECKPOINT : readManifest(key, sealed);
    if (manifest === undefined) return 'damaged';
    const found = new CheckpointReader(manifest, take);
    for await (const [key, value] of this.#store.iterate(pagesOf(group, generation))) {
      if (!found.read(key, value)) return 'damaged';
    }
    if (!found.isWhole) return 'damaged';
    const { pages } = found;
    this.#states.set(stateKey(group, generation), { generation, manifest, pages, stored: new Map() });
    // Deleted with a sync: the next checkpoint has the same number, and these pages must not return under it.
    await this.#delete(found.leftovers, { sync: true });
    return manifest.number === 0 ? 'none' : manifest.at;
  }

  begin(group: GroupId, generation: number, at: EntryId): CheckpointWriter {
    const create = () => ({ generation, manifest: NO_CHECKPOINT, pages: new Map(), stored: new Map() });
    const state = this.#states.getOrInsertComputed(stateKey(group, generation), create);
    return new CheckpointWriter(this.#store, group, state, at);
  }

  /** Stores messages that leave the journal. They are durable when the promise resolves. */
  async putStragglers(
    stragglers: readonly { group: GroupId; entry: LogIndex; position: number; bytes: Uint8Array }[],
  ): Promise<void> {
    await this.#store.batch(
      stragglers.map(({ group, entry, position, bytes }) => {
        const key = stragglerKey(group, entry, position);
        return { type: 'put', key, value: sealValue(key, bytes) };
      }),
      { sync: true },
    );
  }

  /** Reads messages. Undefined for those that are missing or damaged. */
  async getStragglers(
    group: GroupId,
    ids: readonly StragglerId[],
    options?: ReadOptions,
  ): Promise<(Uint8Array | undefined)[]> {
    const keys = ids.map(({ entry, position }) => stragglerKey(group, entry, position));
    const sealed = await this.#store.getMany(keys, options);
    return sealed.map((value, i) => value && openValue(keys[i]!, value));
  }

  /** The group's stragglers from one on, at most `countMax`. */
  async listStragglers(group: GroupId, from: StragglerId, countMax: number): Promise<StragglerId[]> {
    const keys = await this.#store.keys(stragglersFrom(group, from), countMax);
    return keys.map(key => {
      const { index, position } = readStragglerKey(key);
      return { entry: index, position };
    });
  }

  /** Deletes messages without a sync: a message that returns after a crash is found dead again. */
  deleteStragglers(group: GroupId, stragglers: readonly StragglerId[]): Promise<void> {
    return this.#delete(
      stragglers.map(({ entry, position }) => stragglerKey(group, entry, position)),
      { sync: false },
    );
  }

  /** Frees the disk space of deleted messages. */
  compactStragglers(group: GroupId, { first, last, liveCount, liveBytes }: StragglerRun): Promise<void> {
    const from = stragglerKey(group, first.entry, first.position);
    const to = stragglerKey(group, last.entry, last.position + 1);
    return this.#store.compact({ from, to }, liveBytes + liveCount * STRAGGLER_OVERHEAD_BYTES);
  }

  /**
   * Deletes the checkpoints of all other generations of a group: those that an installed snapshot has replaced, and those of abandoned
   * transfers (R17). Undefined: of all generations. They are durably deleted when the promise resolves. Calls run one after the other,
   * because a slow call must not delete a generation that begins after a later call.
   */
  keepGeneration(group: GroupId, generation: number | undefined): Promise<void> {
    const before = this.#forgetting.get(group) ?? Promise.resolve();
    const done = before.then(() => this.#forgetOthers(group, generation));
    this.#forgetting.set(group, done);
    return done;
  }

  async #forgetOthers(group: GroupId, generation: number | undefined): Promise<void> {
    const kept = generation === undefined ? undefined : stateKey(group, generation);
    for (const key of this.#states.keys()) {
      if (key.startsWith(`${group}/`) && key !== kept) this.#states.delete(key);
    }
    for (const range of otherCheckpoints(group, generation)) {
      for (let keys = await this.#store.keys(range, DELETED_AT_ONCE); keys.length > 0;) {
        await this.#delete(keys, { sync: true });
        keys = await this.#store.keys(range, DELETED_AT_ONCE);
      }
    }
  }

  async #delete(keys: readonly Uint8Array[], options: { readonly sync: boolean }): Promise<void> {
    for (let at = 0; at < keys.length; at += DELETED_AT_ONCE) {
      const operations = keys.slice(at, at + DELETED_AT_ONCE).map(key => ({ type: 'del', key }) as const);
      await this.#store.batch(operations, options);
    }
  }
}

/** Writes one checkpoint: its pages in portions, and then the manifest that makes them count. */
export class CheckpointWriter {
  readonly #store: KeyValueStore;
  readonly #group: GroupId;
  readonly #state: GroupState;
  readonly #at: EntryId;
  readonly #number: number;
  /** The checksums of the written pages; undefined for removed ones. */
  readonly #written = new Map<string, number | undefined>();
  /** Deletes the versions of these pages in the last checkpoint. */
  readonly #replaced: KeyValueOperation[] = [];
  #pageCount: number;
  #pageSum: number;

  constructor(store: KeyValueStore, group: GroupId, state: GroupState, at: EntryId) {
    this.#store = store;
    this.#group = group;
    this.#state = state;
    this.#at = at;
    this.#number = state.manifest.number + 1;
    this.#pageCount = state.manifest.pageCount;
    this.#pageSum = state.manifest.pageSum;
  }

  /** Writes pages. They are durable when the promise resolves, but do not count yet. */
  async add(pages: readonly Page[]): Promise<void> {
    const operations: KeyValueOperation[] = [];
    for (const { key, bytes } of pages) {
      const name = pageName(key);
      this.#replace(name, key);
      if (bytes === undefined) {
        this.#written.set(name, undefined);
        continue;
      }
      const page = { key, bytes };
      const checksum = pageChecksum(page);
      operations.push(pageOperation(this.#group, this.#state.generation, this.#number, page));
      this.#written.set(name, checksum);
      this.#count(checksum, 1);
      this.#state.stored.set(name, key);
    }
    if (operations.length > 0) await this.#store.batch(operations, { sync: true });
  }

  /** Removes the page's former version from the count and the sum, and notes that it must be deleted. */
  #replace(name: string, key: PageKey): void {
    const { generation, pages } = this.#state;
    const known = pages.get(name);
    const former = this.#written.has(name) ? this.#written.get(name) : known?.checksum;
    if (former !== undefined) this.#count(former, -1);
    if (known !== undefined && !this.#written.has(name))
      this.#replaced.push({ type: 'del', key: pageKey(this.#group, generation, key, known.checkpoint) });
  }

  #count(checksum: number, by: 1 | -1): void {
    this.#pageCount += by;
    this.#pageSum = (this.#pageSum + by * checksum) >>> 0;
  }

  /** Writes the manifest. When the promise resolves, this checkpoint has replaced its predecessor. */
  async finish(): Promise<void> {
    const { generation, manifest: predecessor, pages, stored } = this.#state;
    for (const [name, key] of stored) {
      if (this.#written.get(name) !== undefined) continue;
      this.#replaced.push({ type: 'del', key: pageKey(this.#group, generation, key, this.#number) });
    }
    const [pageCount, pageSum] = [this.#pageCount, this.#pageSum];
    const manifest = { number: this.#number, predecessor: predecessor.number, at: this.#at, pageCount, pageSum };
    const operations = [manifestOperation(this.#group, generation, manifest), ...this.#replaced];
    await this.#store.batch(operations, { sync: true });
    this.#state.manifest = manifest;
    stored.clear();
    for (const [name, checksum] of this.#written) {
      if (checksum === undefined) pages.delete(name);
      else pages.set(name, { checkpoint: this.#number, checksum });
    }
  }
}

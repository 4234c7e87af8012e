import { Arena } from '../../../src/lib/arena.ts';
import type { GroupId, LogIndex } from '../../../src/lib/ids.ts';
import type { Page } from '../../../src/raft/checkpoint.ts';
import type { Entry, EntryId } from '../../../src/raft/messages.ts';
import type { TermRun } from '../../../src/raft/ready.ts';
import type {
  CheckpointWriter,
  LoadedCheckpoint,
  Straggler,
  StragglerId,
} from '../../../src/replication/replica/node-store.ts';
import type { SnapshotSinkDependencies } from '../../../src/replication/replica/snapshot-sink.ts';
import type { SnapshotSourceDependencies } from '../../../src/replication/replica/snapshot-source.ts';
import type { WholeCheckpoint } from '../storage/whole-checkpoint.ts';

/** The data of one group on one replica's disk, in memory: both ends of a snapshot transfer use it. */
export class TransferStore
  implements Pick<SnapshotSourceDependencies, 'store'>, Pick<SnapshotSinkDependencies, 'store'>
{
  readonly store = this;
  readonly records = new Map<LogIndex, Entry>();
  readonly stragglers = new Map<string, Uint8Array>();
  /** What happens at the end of the next reads of a checkpoint. */
  readonly duringLoads: (() => void)[] = [];
  readonly checkpoints = new Map<number, WholeCheckpoint>();
  readonly bodies = new Map<number, Map<LogIndex, Entry>>();
  generation = 0;
  pins = 0;
  /** The losses that this replica has found. */
  readonly losses: string[] = [];

  generationOf(): number {
    return this.generation;
  }

  lastGenerationOf(): number {
    return this.generationOf();
  }

  /** As the journal does when a base of a new generation is written. */
  install(generation: number): void {
    this.generation = generation;
    for (const [index, entry] of this.bodies.get(generation) ?? []) this.records.set(index, entry);
  }

  pin(): { deadBytes: () => number; release: () => void } {
    this.pins++;
    return { deadBytes: () => 0, release: () => void this.pins-- };
  }

  lost(_: GroupId, what: string): void {
    this.losses.push(what);
  }

  hasRecord(group: GroupId, index: LogIndex): boolean {
    return this.recordBytes(group, index) > 0;
  }

  recordBytes(_: GroupId, index: LogIndex): number {
    return this.records.get(index)?.payload.length ?? 0;
  }

  heldRecords(_: GroupId, through: LogIndex): TermRun[] {
    return [...this.records.values()]
      .filter(({ index, payload }) => index <= through && payload.length > 0)
      .map(({ index, term }) => ({ term, first: index, last: index }));
  }

  readRecords(_: GroupId, indexes: readonly LogIndex[]): Promise<(Entry | undefined)[]> {
    return Promise.resolve(indexes.map(index => this.records.get(index)));
  }

  readStragglers(_: GroupId, stragglers: readonly StragglerId[]): Promise<(Uint8Array | undefined)[]> {
    return Promise.resolve(stragglers.map(({ entry, position }) => this.stragglers.get(`${entry}/${position}`)));
  }

  appendBody(_: GroupId, generation: number, entry: Entry, durable: () => void): void {
    const bodies = this.bodies.get(generation) ?? new Map<LogIndex, Entry>();
    this.bodies.set(generation, bodies);
    const last = Math.max(0, ...bodies.keys());
    if (entry.index <= last) throw new Error(`body ${entry.index} after ${last}`);
    bodies.set(entry.index, entry);
    // As the journal does: it holds the payload until it has written it.
    Arena.hold(entry.payload);
    setImmediate(() => {
      bodies.set(entry.index, { ...entry, payload: entry.payload.slice() });
      Arena.release(entry.payload);
      durable();
    });
  }

  abandonBodies(_: GroupId, generation: number): void {
    this.bodies.delete(generation);
  }

  async putStragglers(stragglers: readonly Straggler[]): Promise<void> {
    for (const { entry, position, bytes } of stragglers) this.stragglers.set(`${entry}/${position}`, bytes.slice());
  }

  async keepGeneration(_: GroupId, generation: number | undefined): Promise<void> {
    for (const key of this.checkpoints.keys()) if (key !== generation) this.checkpoints.delete(key);
  }

  beginCheckpoint(_: GroupId, generation: number, at: EntryId): CheckpointWriter {
    const pages: Page[] = [];
    return {
      add: async more => void pages.push(...more.map(({ key, bytes }) => ({ key, bytes: bytes?.slice() }))),
      finish: async () => void this.checkpoints.set(generation, { at, pages }),
    };
  }

  async loadCheckpoint(_: GroupId, generation: number, take: (page: Page) => void): Promise<LoadedCheckpoint> {
    const found = this.checkpoints.get(generation);
    for (const page of found?.pages ?? []) take(page);
    this.duringLoads.shift()?.();
    return found?.at ?? 'none';
  }

  flush(): void {}
}

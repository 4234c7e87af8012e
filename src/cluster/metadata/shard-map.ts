import { assert } from '../../lib/assert.ts';
import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type GroupId, groupId, type NodeId } from '../../lib/ids.ts';
import { type Layout, list, map, number, record, type ValueOf } from '../../lib/layout.ts';

/** A shard and the nodes that should hold it. Raft's own configuration follows it. */
export interface ShardRecord {
  readonly group: GroupId;
  /** Ascending, without duplicates. */
  readonly replicas: readonly NodeId[];
  /** The replica that should lead if possible. */
  readonly preferredLeader: NodeId;
}

const nodes = list('u8', number<NodeId>('u32'));
export const shardLayout: Layout<ShardRecord> = record({
  group: number<GroupId>('u32'),
  preferredLeader: number<NodeId>('u32'),
  replicas: nodes,
});

const shards = list('u32', shardLayout);

/** The last recovery of a shard: its new epoch, the node that begins it, and the last entry that this node had. */
export const recoveryFields = { epoch: number('u32'), survivor: number<NodeId>('u32'), lastIndex: number('u48') };
const recovery = record(recoveryFields);
const recoveries = map('u32', number<GroupId>('u32'), recovery);
type Recovery = ValueOf<typeof recovery>;
const fences = map('u32', number<GroupId>('u32'), number<NodeId>('u32'));

/** Marks the end of a list; no shard has this number. */
const END_OF_LIST = 0;

export type ShardMapView = Omit<ShardMap, 'set' | 'replace' | 'fence' | 'lift' | 'recover' | 'restore'>;

/** The shards and their nodes. Shards are added, but never removed. */
export class ShardMap {
  #version = 0;
  readonly #shards = new Map<GroupId, ShardRecord>();
  #groups: readonly GroupId[] = [];
  /** The first replicas of shards whose replicas have changed since. */
  readonly #founders = new Map<GroupId, readonly NodeId[]>();
  /** Shards that were created after the cluster was formed, each with the lowest id of the exchanges declared after it. */
  readonly #youngerExchanges = new Map<GroupId, number>();
  readonly #recoveries = new Map<GroupId, Recovery>();
  readonly #fences = new Map<GroupId, NodeId>();

  /** The number of changes. */
  get version(): number {
    return this.#version;
  }

  get count(): number {
    return this.#shards.size;
  }

  get(group: GroupId): ShardRecord | undefined {
    return this.#shards.get(group);
  }

  /** In ascending order. */
  get groups(): readonly GroupId[] {
    return this.#groups;
  }

  get recoveries(): ReadonlyMap<GroupId, Recovery> {
    return this.#recoveries;
  }

  /** The shards that no node may use, each with the node that is choosing its survivor (R37). */
  get fences(): ReadonlyMap<GroupId, NodeId> {
    return this.#fences;
  }

  /** Returns 0 for a shard that was never recovered. */
  epochOf(group: GroupId): number {
    return this.#recoveries.get(group)?.epoch ?? 0;
  }

  /** The highest epoch of all shards. A recovery exceeds it, because queues take the numbers of their dead letters to other shards. */
  get lastEpoch(): number {
    return Math.max(0, ...[...this.#recoveries.values()].map(({ epoch }) => epoch));
  }

  /** Returns all shards, ascending by group. */
  list(): ShardRecord[] {
    return [...this.#shards.values()].sort((a, b) => a.group - b.group);
  }

  /** Returns the shards of which the node should hold a replica. */
  heldBy(node: NodeId): ShardRecord[] {
    return this.list().filter(shard => shard.replicas.includes(node));
  }

  /** Returns the voters before the first entry of the shard's log: only they may vote without having heard from a leader (R9). */
  foundersOf(group: GroupId): readonly NodeId[] {
    return this.#founders.get(group) ?? this.#shards.get(group)?.replicas ?? [];
  }

  /**
   * Returns the shards that are older than the exchange, ascending. They stay the same when the cluster grows, so that repeated and later
   * messages find their shard (R23).
   */
  groupsFor(exchange: number): readonly GroupId[] {
    const isYounger = (group: GroupId): boolean => (this.#youngerExchanges.get(group) ?? 0) > exchange;
    const last = this.#groups.at(-1);
    return last === undefined || !isYounger(last) ? this.#groups : this.#groups.filter(group => !isYounger(group));
  }

  /** Exchanges with ids below `nextExchange` are older than the shard, if it is new. */
  set(shard: ShardRecord, nextExchange = 0): void {
    const { group, preferredLeader } = shard;
    assert(shard.replicas.includes(preferredLeader), () => `shard ${group} prefers a leader without a replica`);
    const replicas = [...shard.replicas].sort((a, b) => a - b);
    const before = this.#shards.get(group)?.replicas;
    const isFounded = before !== undefined && !this.#founders.has(group);
    if (isFounded && before.join() !== replicas.join()) this.#founders.set(group, before);
    this.#shards.set(group, { group, preferredLeader, replicas });
    if (before === undefined) {
      this.#groups = [...this.#groups, group].sort((a, b) => a - b);
      if (nextExchange > 0) this.#youngerExchanges.set(group, nextExchange);
    }
    this.#version++;
  }

  /** Replaces the node `from` by `to` in every shard. */
  replace(from: NodeId, to: NodeId): void {
    const replaced = (node: NodeId): NodeId => (node === from ? to : node);
    for (const { group, preferredLeader, replicas } of this.heldBy(from)) {
      this.set({ group, preferredLeader: replaced(preferredLeader), replicas: replicas.map(replaced) });
    }
  }

  fence(group: GroupId, by: NodeId): void {
    this.#fences.set(group, by);
  }

  lift(group: GroupId): void {
    this.#fences.delete(group);
  }

  /** Makes the survivor the only replica. The new epoch replaces the fence. */
  recover(group: GroupId, { epoch, survivor, lastIndex }: Recovery): void {
    this.lift(group);
    this.#recoveries.set(group, { epoch, survivor, lastIndex });
    this.set({ group, replicas: [survivor], preferredLeader: survivor });
  }

  encode(out: ByteWriter): void {
    out.u48(this.#version);
    shards.write(out, this.list());
    for (const [group, founders] of this.#founders) {
      out.u32(group);
      nodes.write(out, founders);
    }
    if (this.#youngerExchanges.size + this.#recoveries.size + this.#fences.size === 0) return;
    out.u32(END_OF_LIST);
    for (const [group, exchange] of this.#youngerExchanges) {
      out.u32(group);
      out.u48(exchange);
    }
    if (this.#recoveries.size + this.#fences.size === 0) return;
    out.u32(END_OF_LIST);
    recoveries.write(out, this.#recoveries);
    if (this.#fences.size > 0) fences.write(out, this.#fences);
  }

  restore(reader: ByteReader): void {
    const version = reader.u48();
    for (const shard of shards.read(reader)) this.set(shard);
    while (reader.remaining > 0) {
      const group = reader.u32();
      if (group === END_OF_LIST) break;
      this.#founders.set(groupId(group), nodes.read(reader));
    }
    while (reader.remaining > 0) {
      const group = reader.u32();
      if (group === END_OF_LIST) break;
      this.#youngerExchanges.set(groupId(group), reader.u48());
    }
    if (reader.remaining > 0) for (const [group, last] of recoveries.read(reader)) this.#recoveries.set(group, last);
    if (reader.remaining > 0) for (const [group, by] of fences.read(reader)) this.fence(group, by);
    this.#version = version;
  }
}

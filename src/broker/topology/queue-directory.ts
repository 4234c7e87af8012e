import { assert } from '../../lib/assert.ts';
import type { QueueId } from '../../lib/ids.ts';
import { isClaim } from '../internal/claim-names.ts';
import { REPLY_QUEUE_PREFIX } from '../port/names.ts';
import {
  arePartitionsChanging,
  type BindingRecord,
  type NodeStart,
  type QueueRecord,
} from '../records/topology-records.ts';

/** A queue with its bindings. */
export interface QueueEntry {
  readonly record: QueueRecord;
  /** The route of the default exchange to this queue. */
  readonly route: readonly QueueRecord[];
  readonly bindings: Set<BindingRecord>;
}

/** Queues by id and by name. Volatile queues also by the incarnation and connection with which they end. */
export class QueueDirectory {
  readonly #byId = new Map<QueueId, QueueEntry>();
  /** The further partitions of queues with `x-parts`, which only their ids find (R34). */
  readonly #siblings = new Map<QueueId, QueueRecord>();
  /** Queues whose number of partitions is changing (R34). */
  readonly changing = new Set<QueueId>();
  readonly #byName = new Map<string, Map<string, QueueEntry>>();
  /** The number of queues in each virtual host that only reserve work for a node. */
  readonly #claims = new Map<string, number>();
  /** The number of queues for direct replies in each virtual host. */
  readonly #replies = new Map<string, number>();
  readonly #byHost = new Map<string, Map<number, Set<QueueEntry>>>();

  countIn(vhost: string): number {
    return this.#byName.get(vhost)?.size ?? 0;
  }

  /** The number of queues without the claims of nodes. */
  shownIn(vhost: string): number {
    return this.countIn(vhost) - (this.#claims.get(vhost) ?? 0);
  }

  /** The number of claims and of queues for direct replies. */
  exemptIn(vhost: string): number {
    return (this.#claims.get(vhost) ?? 0) + (this.#replies.get(vhost) ?? 0);
  }

  get(id: QueueId): QueueEntry | undefined {
    return this.#byId.get(id);
  }

  /** The record of a queue, or of a partition. */
  record(id: QueueId): QueueRecord | undefined {
    return this.#byId.get(id)?.record ?? this.#siblings.get(id);
  }

  named(vhost: string, name: string): QueueEntry | undefined {
    return this.#byName.get(vhost)?.get(name);
  }

  withPrefix(vhost: string, prefix: string): string[] {
    const names: string[] = [];
    for (const name of this.#byName.get(vhost)?.keys() ?? []) if (name.startsWith(prefix)) names.push(name);
    return names;
  }

  /** The queues of a virtual host, or of all, in the order of their ids. */
  list(vhost: string | undefined): QueueRecord[] {
    if (vhost === undefined) return [...this.#byId.values()].map(entry => entry.record);
    return [...(this.#byName.get(vhost)?.values() ?? [])].map(entry => entry.record);
  }

  /** All queues in the order of their ids, without a copy. Includes queues that are added before the last step. */
  *each(): Generator<QueueRecord> {
    for (const { record } of this.#byId.values()) yield record;
  }

  /** Queues in the memory of a node, or only those of one connection, in the order of their ids. */
  hostedBy(start: NodeStart, connection: number | undefined): QueueRecord[] {
    const byConnection = this.#byHost.get(hostKey(start));
    if (byConnection === undefined) return [];
    const sets = connection === undefined ? [...byConnection.values()] : [byConnection.get(connection) ?? []];
    const records = sets.flatMap(entries => [...entries].map(entry => entry.record));
    return records.sort((a, b) => a.id - b.id);
  }

  /** Node starts with volatile queues. */
  hosts(): NodeStart[] {
    return [...this.#byHost.values()].map(byConnection => {
      const [entries] = byConnection.values();
      const [entry] = entries!;
      const { home } = entry!.record;
      assert(home.kind === 'volatile', 'a queue of a shard is listed as volatile');
      return { node: home.node, incarnation: home.incarnation };
    });
  }

  /** Replaces the record of a queue and keeps its bindings. */
  replace(record: QueueRecord): void {
    const { bindings, record: before } = this.#byId.get(record.id)!;
    const entry = { record, route: [record], bindings };
    this.#byId.set(record.id, entry);
    this.#forgetPartitions(before);
    this.#addPartitions(record);
    this.#byName.get(record.vhost)!.set(record.name, entry);
  }

  add(record: QueueRecord): void {
    const entry: QueueEntry = { record, route: [record], bindings: new Set() };
    this.#byId.set(record.id, entry);
    this.#addPartitions(record);
    this.#count(record, 1);
    this.#byName.getOrInsertComputed(record.vhost, () => new Map<string, QueueEntry>()).set(record.name, entry);
    if (record.home.kind !== 'volatile') return;
    const byConnection = this.#byHost.getOrInsertComputed(
      hostKey(record.home),
      () => new Map<number, Set<QueueEntry>>(),
    );
    byConnection.getOrInsertComputed(connectionOf(record), () => new Set<QueueEntry>()).add(entry);
  }

  #addPartitions(record: QueueRecord): void {
    for (const partition of record.siblings ?? []) this.#siblings.set(partition.id, partition);
    if (arePartitionsChanging(record)) this.changing.add(record.id);
  }

  #forgetPartitions({ id, siblings = [] }: QueueRecord): void {
    for (const partition of siblings) this.#siblings.delete(partition.id);
    this.changing.delete(id);
  }

  clear(): void {
    this.#byId.clear();
    this.changing.clear();
    this.#siblings.clear();
    this.#byName.clear();
    this.#claims.clear();
    this.#replies.clear();
    this.#byHost.clear();
  }

  remove(id: QueueId): void {
    const entry = this.#byId.get(id);
    if (entry === undefined) return;
    const { record } = entry;
    this.#byId.delete(id);
    this.#forgetPartitions(record);
    this.#count(record, -1);
    this.#byName.get(record.vhost)!.delete(record.name);
    if (record.home.kind !== 'volatile') return;
    const byConnection = this.#byHost.get(hostKey(record.home))!;
    const entries = byConnection.get(connectionOf(record))!;
    entries.delete(entry);
    if (entries.size === 0) byConnection.delete(connectionOf(record));
    if (byConnection.size === 0) this.#byHost.delete(hostKey(record.home));
  }

  #count(record: QueueRecord, change: 1 | -1): void {
    if (isClaim(record)) this.#claims.set(record.vhost, (this.#claims.get(record.vhost) ?? 0) + change);
    if (record.name.startsWith(REPLY_QUEUE_PREFIX))
      this.#replies.set(record.vhost, (this.#replies.get(record.vhost) ?? 0) + change);
  }
}

const hostKey = (start: NodeStart): string => `${start.node}/${start.incarnation}`;
/** Connections count from 1. 0 stands for queues that outlive their connection. */
const connectionOf = (record: QueueRecord): number => record.exclusiveOwner?.connection ?? 0;

import { EMPTY_TABLE } from '../../../../src/message/field-table.ts';
import { int, table } from '../../../harness/broker/metadata.ts';
import type { ShellCluster } from '../shell-cluster.ts';

/** The queue with two consumers. */
export const SHARED = 'd0';

/** A queue with several partitions that stores each id once, in half of the runs. */
export const KNOWING = 'i0';

/** Queues with several partitions, in half of the runs. */
const DIVIDED: ReadonlySet<string> = new Set([SHARED, 'd1', 'c0', KNOWING]);
/** One of them gets its partitions while it is in use. */
const WHOLE_AT_FIRST = 'd2';

const PARTITIONS = { 'x-parts': int(3) };
/** Ids are known until the end of a run, although the time of a shard jumps by a day when most clocks do (R28). */
const KNOWN_MS = 7 * 24 * 3_600_000;
const KNOWN = { 'x-message-deduplication': { type: 'boolean', value: true } as const, 'x-cache-ttl': int(KNOWN_MS) };

export type SlotKind = 'durable' | 'churning' | 'auto-delete' | 'volatile';

/** A queue's name, and what is known of the queue that has it. */
export class Slot {
  readonly name: string;
  readonly kind: SlotKind;
  /** A client was told that the queue is declared, and nothing has begun since that may delete it: every publish must find it. */
  isSure = false;
  /** Raised whenever something begins or ends that may take messages away: purge, delete, trouble of its host. */
  epoch = 0;
  /** Purges and deletions whose end is not known: messages may go at any time. */
  ending = 0;
  /** Keys of the workload's exchange by which messages come; false: perhaps. */
  readonly bindings = new Map<string, boolean>();
  /** Unbinds without an answer. Each may follow a bind that began later and was answered first. */
  readonly unbinding = new Set<{ readonly routingKey: string }>();
  /** When the queue began to leave its shard, as long as it has not arrived in the next one. */
  movesSinceMs: number | undefined;
  /** The node of a volatile queue. */
  host: string | undefined;
  /** Whether the queue has several partitions. */
  readonly isDivided: boolean;

  constructor(name: string, kind: SlotKind, isDivided = false) {
    this.name = name;
    this.kind = kind;
    this.isDivided = isDivided;
  }

  /**
   * Two clients consume from it. Messages that a node kept ready for its client and returned may reach the other client unmarked behind
   * later ones (`src/broker/session/credit/read-ahead.ts`). A queue with several partitions has no order.
   */
  get hasRivals(): boolean {
    return this.name === SHARED || this.isDivided;
  }

  get isDurable(): boolean {
    return this.kind !== 'volatile';
  }

  get declaration() {
    const { kind, isDurable, isDivided } = this;
    const hasPartitions = isDivided && this.name !== WHOLE_AT_FIRST;
    const more = hasPartitions ? table({ ...PARTITIONS, ...(this.name === KNOWING && KNOWN) }) : EMPTY_TABLE;
    return { durable: isDurable, exclusive: false, autoDelete: kind === 'auto-delete', arguments: more };
  }

  /** Something may take its messages, or itself, from now on. */
  unsettle({ endsQueue }: { readonly endsQueue: boolean }): void {
    this.epoch++;
    if (!endsQueue) return;
    this.isSure = false;
    for (const key of this.bindings.keys()) this.bindings.set(key, false);
  }

  isBoundFor(key: string): boolean {
    return this.isSure && this.bindings.get(key) === true;
  }
}

/** All queues of a run, and which nodes are in trouble: volatile queues of those promise nothing. */
export class Slots {
  readonly all: readonly Slot[];
  readonly #byName: ReadonlyMap<string, Slot>;
  readonly #troubled = new Set<string>();
  readonly #cluster: ShellCluster;

  constructor(cluster: ShellCluster) {
    this.#cluster = cluster;
    const named = (kind: SlotKind, prefix: string, count: number) =>
      Array.from({ length: count }, (_, i) => {
        const name = `${prefix}${i}`;
        return new Slot(name, kind, DIVIDED.has(name) || name === WHOLE_AT_FIRST);
      });
    this.all = [
      ...named('durable', 'd', 4),
      ...named('churning', 'c', 3),
      ...named('auto-delete', 'a', 1),
      ...named('volatile', 'v', 3),
      ...named('durable', 'i', 1),
    ];
    this.#byName = new Map(this.all.map(slot => [slot.name, slot]));
  }

  /** Whether all nodes have been without trouble for some seconds. */
  get areCalm(): boolean {
    return this.#troubled.size === 0;
  }

  get(name: string): Slot {
    return this.#byName.get(name)!;
  }

  of(...kinds: readonly SlotKind[]): Slot[] {
    return this.all.filter(({ kind }) => kinds.includes(kind));
  }

  /** A client was told that the queue is there. */
  declared(slot: Slot): void {
    if (slot.kind === 'auto-delete' || slot.ending > 0) return;
    if (slot.kind === 'volatile') {
      slot.host = this.#hostOf(slot);
      if (slot.host === undefined || this.#troubled.has(slot.host)) return;
    }
    slot.isSure = true;
  }

  bound(slot: Slot, key: string): void {
    const isContested = [...slot.unbinding].some(({ routingKey }) => routingKey === key);
    if (slot.isSure && !isContested) slot.bindings.set(key, true);
  }

  /** These nodes may lose their incarnations; with two of them at once, no node can keep its own. */
  trouble(names: readonly string[]): void {
    for (const name of names) this.#troubled.add(name);
    const all = this.#troubled.size > 1;
    for (const slot of this.of('volatile')) {
      if (all || slot.host === undefined || this.#troubled.has(slot.host)) slot.unsettle({ endsQueue: true });
    }
  }

  calm(names: readonly string[]): void {
    for (const name of names) this.#troubled.delete(name);
  }

  #hostOf({ name }: Slot): string | undefined {
    for (const node of this.#cluster.running()) {
      const queue = node.cluster?.replicas.metadata.machine.topology.queue('/', name);
      if (queue?.home.kind !== 'volatile') continue;
      const { home } = queue;
      return this.#cluster.running().find(({ cluster }) => cluster?.self === home.node)?.name;
    }
    return undefined;
  }
}

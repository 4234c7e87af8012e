import { InvariantError } from '../../lib/assert.ts';
import type { ByteWriter } from '../../lib/bytes.ts';
import type { QueueId } from '../../lib/ids.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { type CommandOf, writeCommand } from '../../queue/commands/command-table.ts';
import type { DepartureRefusal, ShardEffects } from '../../queue/commands/effects.ts';
import type { ShardMachine } from '../../queue/shard-machine.ts';
import type { Departure, LeftPartition } from '../../queue/state/departures.ts';

/** Since `topologyIndex` of group 0's log, no node needs the partition that a queue has left in this shard. */
export interface PartitionEnd {
  readonly topologyIndex: number;
  readonly isDeleted: boolean;
}

export interface ShardDeparturesDependencies {
  readonly machine: Pick<ShardMachine, 'departures' | 'isDeparting' | 'isSealed' | 'leftPartitions' | 'version'>;
  /** Whether the shard has continued from one replica after the loss of its majority. */
  readonly isRecovered: () => boolean;
  readonly propose: (write: (out: ByteWriter) => void) => boolean;
  /** Moves the queue to the other shard, and has group 0 tell all nodes. Resolves with the index of group 0's log at which they know. */
  readonly bring: (departure: Departure) => Promise<number>;
  /**
   * Has group 0 tell all nodes that no message of the queue is left here. Resolves with undefined if the queue exists and something of it is
   * still here, or this node does not know of its move yet.
   */
  readonly endPartition: (partition: LeftPartition) => Promise<PartitionEnd | undefined>;
}

/** What the shard stores when group 0 has answered. */
type Step = Omit<CommandOf<'departed' | 'end-part' | 'drop-part'>, 'queue'>;

/** The leader's part in moving queues to other shards (R33). */
export class ShardDepartures {
  readonly #deps: ShardDeparturesDependencies;
  /** While this is false, proposals are dropped without an answer. */
  #isLeading = false;
  /** By queue: the request that moves it to its new shard, or ends its partition here. */
  readonly #bringing = new Map<QueueId, Promise<Step | undefined>>();
  /** The callers that asked for a queue to leave. */
  readonly #asked = new Map<QueueId, (refusal: DepartureRefusal | undefined) => void>();

  constructor(deps: ShardDeparturesDependencies) {
    this.#deps = deps;
  }

  /** Resolves with the reason that keeps the queue here; undefined if it has left. */
  leave(command: CommandOf<'depart' | 'divide'>): Promise<DepartureRefusal | undefined> {
    if (!this.#isLeading) return Promise.resolve('publishes');
    return new Promise(resolve => {
      this.#asked.get(command.queue)?.('publishes');
      this.#asked.set(command.queue, resolve);
      if (!this.#deps.propose(out => writeCommand(out, command))) this.#answer(command.queue, 'publishes');
    });
  }

  /** Whether the queue has left, or may be about to. */
  isLeaving(queue: QueueId): boolean {
    const { machine } = this.#deps;
    return this.#asked.has(queue) || machine.isDeparting(queue) || machine.isSealed(queue);
  }

  applied({ departures }: Pick<ShardEffects, 'departures'>): void {
    for (const { queue, obstacle } of departures) this.#answer(queue, obstacle);
    if (departures.length > 0) this.reconcile();
  }

  /** Called only while this node leads. Continues all moves that the state lists, also those that a former leader began. */
  reconcile(): void {
    this.#isLeading = true;
    const { machine } = this.#deps;
    for (const departure of machine.departures()) this.#askAndPropose(departure.queue, () => this.#bring(departure));
    for (const partition of machine.leftPartitions()) {
      if (!machine.isDeparting(partition.queue))
        this.#askAndPropose(partition.queue, () => this.#endPartition(partition));
    }
  }

  /** Called regularly for a partition that group 0 has, and that this shard may have forgotten in a recovery. */
  continueLost(partition: LeftPartition): void {
    if (!this.isLeaving(partition.queue)) this.#askAndPropose(partition.queue, () => this.#endPartition(partition));
  }

  async #bring(departure: Departure): Promise<Step> {
    return { kind: 'departed', topologyIndex: await this.#deps.bring(departure) };
  }

  async #endPartition(partition: LeftPartition): Promise<Step | undefined> {
    const end = await this.#deps.endPartition(partition);
    if (end === undefined) return undefined;
    // A recovery can bring back messages that had left the partition. No consumer would take them, and the queue could never return here.
    const hasReturned = partition.left === 'messages' && this.#deps.isRecovered();
    const isDropped = (end.isDeleted || hasReturned) && this.#deps.machine.version >= VERSIONS.v72;
    return { kind: isDropped ? 'drop-part' : 'end-part', topologyIndex: end.topologyIndex };
  }

  #askAndPropose(queue: QueueId, ask: () => Promise<Step | undefined>): void {
    if (this.#bringing.has(queue)) return;
    const asked = ask();
    this.#bringing.set(queue, asked);
    const end = (step?: Step): void => {
      // After another leader, the answer may concern an earlier move of the queue.
      if (this.#bringing.get(queue) !== asked) return;
      if (step !== undefined) this.#deps.propose(out => writeCommand(out, { ...step, queue }));
      this.#bringing.delete(queue);
    };
    // The next check repeats a step that has failed, but a broken invariant stops the node.
    void asked.then(end, error => {
      if (error instanceof InvariantError) throw error;
      end();
    });
  }

  stop(): void {
    this.#isLeading = false;
    this.#bringing.clear();
    for (const queue of [...this.#asked.keys()]) this.#answer(queue, 'publishes');
  }

  #answer(queue: QueueId, refusal: DepartureRefusal | undefined): void {
    this.#asked.get(queue)?.(refusal);
    this.#asked.delete(queue);
  }
}

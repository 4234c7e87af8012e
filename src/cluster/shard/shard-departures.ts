import type { ByteWriter } from '../../lib/bytes.ts';
import type { QueueId } from '../../lib/ids.ts';
import { type CommandOf, writeCommand } from '../../queue/commands/command-table.ts';
import type { MoveObstacle, ShardEffects } from '../../queue/commands/effects.ts';
import type { ShardMachine } from '../../queue/shard-machine.ts';
import type { Departure, LeftPart } from '../../queue/state/departures.ts';

export interface ShardDeparturesDependencies {
  readonly machine: Pick<ShardMachine, 'departures' | 'isDeparting' | 'isSealed' | 'leftParts'>;
  readonly propose: (write: (out: ByteWriter) => void) => boolean;
  /** Moves the queue to the other shard, and has group 0 tell all nodes. Resolves with the index of group 0's log at which they know. */
  readonly bring: (departure: Departure) => Promise<number>;
  /**
   * Has group 0 tell all nodes that no message of the queue is left here. Resolves like `bring`, or with undefined if the queue exists and
   * something of it is still here, or this node does not know of its move yet.
   */
  readonly endPart: (part: LeftPart) => Promise<number | undefined>;
}

/** The leader's part in moving queues to other shards (R33). */
export class ShardDepartures {
  readonly #deps: ShardDeparturesDependencies;
  /** While this is false, proposals are dropped without an answer. */
  #isLeading = false;
  /** By queue: the request that moves it to its new shard, or ends its part here. */
  readonly #bringing = new Map<QueueId, Promise<number | undefined>>();
  /** The callers that asked for a queue to leave. */
  readonly #asked = new Map<QueueId, (obstacle: MoveObstacle | undefined) => void>();

  constructor(deps: ShardDeparturesDependencies) {
    this.#deps = deps;
  }

  /** Resolves with the obstacle that keeps the queue here; undefined if it has left. */
  leave(command: CommandOf<'depart' | 'divide'>): Promise<MoveObstacle | undefined> {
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
    const { machine, bring, endPart } = this.#deps;
    for (const departure of machine.departures()) this.#tell(departure.queue, () => bring(departure), 'departed');
    for (const part of machine.leftParts()) {
      if (!machine.isDeparting(part.queue)) this.#tell(part.queue, () => endPart(part), 'end-part');
    }
  }

  #tell(queue: QueueId, ask: () => Promise<number | undefined>, kind: 'departed' | 'end-part'): void {
    if (this.#bringing.has(queue)) return;
    const asked = ask();
    this.#bringing.set(queue, asked);
    const end = (topologyIndex?: number): void => {
      // After another leader, the answer may concern an earlier move of the queue.
      if (this.#bringing.get(queue) !== asked) return;
      if (topologyIndex !== undefined) this.#deps.propose(out => writeCommand(out, { kind, queue, topologyIndex }));
      this.#bringing.delete(queue);
    };
    asked.then(end, () => end());
  }

  stop(): void {
    this.#isLeading = false;
    this.#bringing.clear();
    for (const queue of [...this.#asked.keys()]) this.#answer(queue, 'publishes');
  }

  #answer(queue: QueueId, obstacle: MoveObstacle | undefined): void {
    this.#asked.get(queue)?.(obstacle);
    this.#asked.delete(queue);
  }
}

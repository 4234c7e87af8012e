import type { Digest } from '../../../lib/digest.ts';
import type { ConsumerId } from '../../../lib/ids.ts';
import { ask } from '../../gateway/ask-home.ts';
import type { Home } from '../../gateway/gateway.ts';
import type { QueueRecord } from '../../records/topology-records.ts';
import { returnUnbegun } from './renewal.ts';

interface ShardConsumer {
  readonly id: ConsumerId;
  readonly queue: QueueRecord;
  readonly home: Home;
}

/** The lease of a consumer while it belongs to its node (R41). */
export class ConsumerLease {
  readonly #consumer: ShardConsumer;
  readonly #key: Digest;
  #isGranted = false;

  constructor(consumer: ShardConsumer, key: Digest) {
    this.#consumer = consumer;
    this.#key = key;
  }

  get isGranted(): boolean {
    return this.#isGranted;
  }

  /** Gives the key to the shard. Returns whether it is accepted. */
  async request(): Promise<boolean> {
    const { home, id } = this.#consumer;
    this.#isGranted = (await ask(home, { kind: 'set-lease-key', consumer: id, key: this.#key })) === undefined;
    return this.#isGranted;
  }

  /** The shard ignores all later commands of this node for the consumer. `delivered`: the last delivery that was sent to the client. */
  start(forMs: number, delivered: number): void {
    const { home, queue } = this.#consumer;
    if (this.#isGranted) void returnUnbegun(home, { queue: queue.id, key: this.#key, forMs }, delivered);
  }
}

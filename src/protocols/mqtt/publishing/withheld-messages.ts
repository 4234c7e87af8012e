import type { ProducerSequence } from '../../../message/message-block.ts';
import type { PublishNumbers } from '../../../message/publish-numbers.ts';
import type { CopyMemory } from '../messages/copy-memory.ts';
import type { MqttPublish } from './mqtt-publish.ts';

/** The first and the longest delay before refused messages are published again. */
const PAUSE_MIN_MS = 1_000;
const PAUSE_MAX_MS = 8_000;
/** Memory of a copy in addition to its payload. */
const COPY_COST_BYTES = 500;

export interface WithheldDependencies {
  readonly countMax: number;
  readonly memory: CopyMemory;
  readonly numbers: PublishNumbers;
  readonly wait: (delayMs: number) => Promise<void>;
  /** Publishes the message again. Its result comes as for the first time. */
  readonly publish: (publish: MqttPublish) => void;
}

interface Kept {
  readonly publish: MqttPublish;
  isInFlight: boolean;
}

/**
 * The messages of a client that cannot be told of a refusal. The node publishes a refused message again until all of its queues have stored
 * it, and later messages with the same topic wait for it. The client gets no answer in the meantime.
 */
export class WithheldMessages {
  readonly #deps: WithheldDependencies;
  /** All messages that a queue may refuse, by their numbers in the session. */
  readonly #kept = new Map<number, Kept>();
  /** Refused messages and those after them, by routing key, in their order. */
  readonly #lines = new Map<string, Kept[]>();
  #pauseMs = PAUSE_MIN_MS;
  #isWaiting = false;
  #isPublishing = false;
  #isClosed = false;

  constructor(deps: WithheldDependencies) {
    this.#deps = deps;
  }

  /** Whether the client should send no more messages. */
  get isFull(): boolean {
    return this.#kept.size >= this.#deps.countMax;
  }

  /** Keeps a copy of a message that may be refused. Undefined: there is no memory for it. */
  keep(publish: MqttPublish): ProducerSequence | undefined {
    if (!this.#deps.memory.take(costOf(publish))) return undefined;
    const copy = publish.copy();
    copy.producerSequence = this.#deps.numbers.next();
    this.#kept.set(publish.sequence, { publish: copy, isInFlight: true });
    return copy.producerSequence;
  }

  /** Whether the message waits for earlier ones with its topic. It must not be published then. */
  joins(publish: MqttPublish): boolean {
    const line = this.#lines.get(publish.routingKey);
    if (line === undefined || this.keep(publish) === undefined) return false;
    const kept = this.#kept.get(publish.sequence)!;
    kept.isInFlight = false;
    line.push(kept);
    return true;
  }

  /** Returns whether the refused message is published again. */
  refused(sequence: number): boolean {
    const kept = this.#kept.get(sequence);
    if (kept === undefined) return false;
    kept.isInFlight = false;
    const { routingKey } = kept.publish;
    const line = this.#lines.getOrInsertComputed(routingKey, () => []);
    if (!line.includes(kept)) {
      const at = line.findIndex(({ publish }) => publish.sequence > sequence);
      line.splice(at === -1 ? line.length : at, 0, kept);
    }
    void this.#retry();
    return true;
  }

  /** Called when the message has its answer. */
  over(sequence: number): void {
    const kept = this.#kept.get(sequence);
    if (kept === undefined) return;
    this.#kept.delete(sequence);
    this.#free(kept);
    const { routingKey } = kept.publish;
    const line = this.#lines.get(routingKey);
    const at = line?.indexOf(kept) ?? -1;
    if (line === undefined || at === -1) return;
    this.#pauseMs = PAUSE_MIN_MS;
    line.splice(at, 1);
    if (line.length === 0) this.#lines.delete(routingKey);
    else this.#publishFirst(line);
  }

  /** Forgets all messages, because the client sends them again. */
  close(): void {
    this.#isClosed = true;
    for (const kept of this.#kept.values()) this.#free(kept);
    this.#kept.clear();
    this.#lines.clear();
  }

  async #retry(): Promise<void> {
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    await this.#deps.wait(this.#pauseMs);
    this.#isWaiting = false;
    if (this.#isClosed) return;
    this.#pauseMs = Math.min(this.#pauseMs * 2, PAUSE_MAX_MS);
    for (const line of [...this.#lines.values()]) this.#publishFirst(line);
  }

  #publishFirst(line: readonly Kept[]): void {
    if (this.#isPublishing) return;
    this.#isPublishing = true;
    // Without a queue, a message has its result at once, and the next one is the first.
    let last: Kept | undefined;
    for (let [first] = line; first !== undefined && first !== last && !first.isInFlight; [first] = line) {
      last = first;
      first.isInFlight = true;
      this.#deps.publish(first.publish);
    }
    this.#isPublishing = false;
  }

  #free({ publish }: Kept): void {
    this.#deps.memory.giveBack(costOf(publish));
    this.#deps.numbers.over(publish.producerSequence!);
  }
}

const costOf = ({ bodyBytes }: MqttPublish): number => bodyBytes + COPY_COST_BYTES;

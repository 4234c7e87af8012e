import type { QueueId } from '../../../src/lib/ids.ts';
import type { ShardMachine } from '../../../src/queue/shard-machine.ts';
import { isExempt, isHalfOpen, pauseAfter } from './model/model-circuits.ts';
import { available } from './model/model-message-groups.ts';
import type { ModelConsumer, ModelMessage, ModelQueue } from './model/model-state.ts';
import { canTake } from './model/model-turns.ts';
import type { ShardModel } from './model/shard-model.ts';

interface OpenCircuit {
  /** Shard time since which a consumer waits for a ready message. */
  waitsSinceMs: number | undefined;
  /** Messages whose failures have all counted and happened since the last success. */
  readonly failed: Set<ModelMessage>;
}

/**
 * The documented promises of circuit breakers: a probe follows within its pause, and no message is
 * given up because of an outage.
 */
export class CircuitAuditor {
  readonly #queues = new Map<QueueId, OpenCircuit>();
  /** How often messages had failed when they came back last. */
  readonly #failures = new WeakMap<ModelMessage, number>();
  readonly #fail: (message: string) => void;

  constructor(fail: (message: string) => void) {
    this.#fail = fail;
  }

  handedOut({ queue }: ModelMessage): void {
    const found = this.#queues.get(queue);
    if (found !== undefined) found.waitsSinceMs = undefined;
  }

  returned(message: ModelMessage, consumer: ModelConsumer): void {
    const failures = message.attempts - message.pardons;
    const isFirst = failures > 0 && (this.#failures.get(message) ?? 0) === 0;
    this.#failures.set(message, failures);
    // Circuit breakers ignore a job whose consumer stopped or disconnected.
    if (isFirst && !message.wasLost && !isExempt(consumer)) this.#queues.get(message.queue)?.failed.add(message);
  }

  succeeded(message: ModelMessage, consumer: ModelConsumer): void {
    const queue = this.#queues.get(message.queue);
    if (queue === undefined || isExempt(consumer)) return;
    queue.failed.clear();
  }

  /** Why the message must not be given up because of its failures; undefined: it may. */
  objection(message: ModelMessage): string | undefined {
    const failed = this.#queues.get(message.queue)?.failed;
    if (failed === undefined || message.wasLost || !failed.has(message)) return undefined;
    return failed.size > 1
      ? `${failed.size} messages have failed and none has succeeded since its first failure`
      : undefined;
  }

  /** Called after each entry. */
  followed({ queues, timeMs, isLeftOver }: ShardModel, { continuationWanted, nextDeadlineMs }: ShardMachine): void {
    for (const queue of queues.values()) {
      if (queue.circuit === undefined) continue;
      // An outage can begin while the shard is still busy with other work.
      if (!this.#queues.has(queue.id)) this.#queues.set(queue.id, { waitsSinceMs: undefined, failed: new Set() });
      if (!isLeftOver && !continuationWanted) this.#check(queue, timeMs, Math.max(timeMs, nextDeadlineMs));
    }
  }

  /** `nextMs`: the time until which nothing happens if no client does anything. */
  #check(queue: ModelQueue, timeMs: number, nextMs: number): void {
    const found = this.#queues.get(queue.id)!;
    const isWaiting = queue.consumers.some(
      one => canTake(one) && (queue.circuit!.openSinceMs !== undefined || !isHalfOpen(queue, one)),
    );
    // An expired message without room among the dead letters holds up all others.
    const [next] = available(queue, timeMs);
    if (queue.isPaused || !isWaiting || next === undefined || next.expiryMs <= timeMs) {
      found.waitsSinceMs = undefined;
      return;
    }
    found.waitsSinceMs ??= timeMs;
    const openMs = nextMs - found.waitsSinceMs;
    const pauseMs = pauseAfter(found.waitsSinceMs - (queue.circuit!.openSinceMs ?? found.waitsSinceMs));
    if (openMs > pauseMs) this.#fail(`queue ${queue.id} rests for ${openMs} ms, and may for ${pauseMs} ms`);
  }
}

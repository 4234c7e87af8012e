import type { QueueId } from '../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { DeathReason } from '../../../../src/message/death-headers.ts';
import type { CommandOf } from '../../../../src/queue/commands/command-table.ts';
import { DeadLetterEnd } from '../../../../src/queue/commands/commands.ts';
import type { MessageCounters } from '../../../../src/queue/state/shard-state.ts';
import type { ModelListener, ModelMessage, ModelQueue } from './model-state.ts';
import type { ModelTotals } from './model-totals.ts';

export interface ModelDeadLetter {
  readonly message: ModelMessage;
  readonly reason: DeathReason;
  readonly timeMs: number;
  /** It takes no room. */
  isAside: boolean;
}

export interface ModelBox {
  last: number;
  readonly letters: Map<number, ModelDeadLetter>;
}

/** A minute: then the first dead letter has not found its way, and the queue stops waiting for room. */
const STUCK_MS = 60_000;
const MOVING_MS = 15_000;
/** A dead letter that leaves a full box counts for this time only. */
const EACH_MS = 50;

/** Dead letters of queues until they have reached their target, and messages that came from other queues. */
export class ModelDeadLetters {
  readonly boxes = new Map<QueueId, ModelBox>();
  readonly known = new Set<string>();
  readonly #max: number;
  /** By queue: when the last dead letter left, or the first one came. */
  readonly #movedMs = new Map<QueueId, number>();
  readonly #shard: { readonly timeMs: number; readonly version: number };

  constructor(max: number, shard: { readonly timeMs: number; readonly version: number }) {
    this.#shard = shard;
    this.#max = max;
  }

  add({ id }: ModelQueue, message: ModelMessage, reason: DeathReason, timeMs: number): void {
    const box = this.boxes.get(id) ?? { last: 0, letters: new Map() };
    this.boxes.set(id, box);
    if (this.#inRoom(id).length === 0) this.#moved(id);
    box.letters.set(++box.last, { message, reason, timeMs, isAside: false });
  }

  waiting(queue: QueueId): number {
    return this.boxes.get(queue)?.letters.size ?? 0;
  }

  setAside({ queue, numbers }: CommandOf<'letters-aside'>): void {
    for (const number of numbers) {
      const deadLetter = this.boxes.get(queue)?.letters.get(number);
      if (deadLetter !== undefined) deadLetter.isAside = true;
      this.#moved(queue);
    }
  }

  #inRoom(queue: QueueId): ModelDeadLetter[] {
    return [...(this.boxes.get(queue)?.letters.values() ?? [])].filter(({ isAside }) => !isAside);
  }

  /** The queue is gone: what it has given up still has to arrive. */
  queueDeleted(queue: QueueId): void {
    if (this.boxes.get(queue)?.letters.size === 0) this.boxes.delete(queue);
  }

  /** Whether the queue may lose what it gives up: it has nowhere to send it, or its owner would rather lose it than wait. */
  mayLose({ id, config }: ModelQueue, timeMs: number): boolean {
    return config.deadLetter === undefined || (config.deadLetter.atMostOnce && this.isFull(id, timeMs));
  }

  #moved(queue: QueueId): void {
    const { version, timeMs } = this.#shard;
    const earnedMs = Math.max(this.#movedMs.get(queue) ?? -MOVING_MS, timeMs - MOVING_MS) + EACH_MS;
    const isFull = this.#inRoom(queue).length >= this.#max;
    if (version >= VERSIONS.v74) this.#movedMs.set(queue, isFull ? Math.min(earnedMs, timeMs) : timeMs);
  }

  areMoving(id: QueueId): boolean {
    return this.#movedMs.has(id) && this.#shard.timeMs < this.#movedMs.get(id)! + MOVING_MS;
  }

  /** Whether consumers wait instead of publishers. */
  holdsBack({ id, config }: ModelQueue): boolean {
    return config.deadLetter?.atMostOnce === false && this.areMoving(id) && this.#inRoom(id).length >= this.#max;
  }

  refuses({ id, config }: ModelQueue, timeMs: number): boolean {
    return config.deadLetter?.atMostOnce === false && this.isFull(id, timeMs);
  }

  isFull(id: QueueId, timeMs: number): boolean {
    const deadLetters = this.#inRoom(id);
    if (deadLetters.length >= this.#max) return true;
    return !this.#hasCapacityForExpired(id) && timeMs - deadLetters[0]!.timeMs >= STUCK_MS;
  }

  /** Whether what has expired may leave its queue now. */
  mayExpire({ id, config }: ModelQueue): boolean {
    return config.deadLetter === undefined || config.deadLetter.atMostOnce || this.#hasCapacityForExpired(id);
  }

  #hasCapacityForExpired(id: QueueId): boolean {
    return this.#inRoom(id).length < this.#max * 0.9;
  }

  done(
    { queue, how, numbers }: CommandOf<'letters-done'>,
    counters: MessageCounters,
    totals: ModelTotals | undefined,
    { deadLetterDelivered }: Pick<ModelListener, 'deadLetterDelivered'>,
  ): void {
    const deadLetters = this.boxes.get(queue)?.letters;
    for (const number of numbers) {
      if (deadLetters?.delete(number) !== true) continue;
      counters.dead--;
      this.#moved(queue);
      if (how === DeadLetterEnd.delivered) deadLetterDelivered(queue, number);
      counters[
        how === DeadLetterEnd.delivered ? 'deadLettered' : how === DeadLetterEnd.cycle ? 'cycled' : 'discarded'
      ]++;
      if (totals !== undefined)
        totals[how === DeadLetterEnd.delivered ? 'deadLettered' : how === DeadLetterEnd.cycle ? 'cycled' : 'dropped']++;
    }
  }
}

/** Whether the queue would exceed its limits with this many more messages and bytes. */
/** The number and size of the waiting messages above the limit. */
export function surplusOf(queue: ModelQueue): ModelQueue['surplus'] {
  const { maxMessages = Number.POSITIVE_INFINITY, maxBytes = Number.POSITIVE_INFINITY } = queue.config.length ?? {};
  const waiting = countedIn(queue);
  const waitingBytes = waiting.reduce((sum, message) => sum + message.bytes - (message.uncounted ?? 0), 0);
  return { messages: Math.max(0, waiting.length - maxMessages), bytes: Math.max(0, waitingBytes - maxBytes) };
}

export function isOver(queue: ModelQueue, messages: number, bytes: number): boolean {
  const { maxMessages = Number.POSITIVE_INFINITY, maxBytes = Number.POSITIVE_INFINITY } = queue.config.length ?? {};
  const waiting = countedIn(queue);
  const waitingBytes = waiting.reduce((sum, message) => sum + message.bytes - (message.uncounted ?? 0), 0);
  return waiting.length + messages > maxMessages || waitingBytes + bytes > maxBytes;
}

/** A queue that drops its oldest messages ignores deferred ones. */
const countedIn = ({ config, ready, delayed, suspects }: ModelQueue): ModelMessage[] => [
  ...ready,
  ...delayed.filter(({ deferral }) => deferral === undefined || config.length?.overflow !== 'drop-head'),
  ...suspects,
];

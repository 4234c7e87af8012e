import { printable } from '../../lib/printable.ts';
import {
  BARRIER_HEADER,
  BATCH_HEADER,
  type BatchRecord,
  PARENT_QUEUE_HEADER,
  PARTS_HEADER,
  PARTS_MAX,
  partIdOf,
  type RecordKind,
} from '../../message/batch.ts';
import type { MessageState } from '../job-state/message-state.ts';
import { WarrenError } from '../values/errors.ts';
import type { Value } from '../values/fields.ts';
import { PermanentError } from '../values/permanent-error.ts';

/**
 * Publishes a batch (`message/batch.ts`) from the handler of its parent, which can die at any point.
 *
 * The parts are published in rounds, and the final job in a round of its own, after all parts are confirmed. Before each round, the parent
 * saves how far it has come. So its next attempt is in doubt about one round only, and asks the queue for the states of those jobs. If the
 * queue may have forgotten them by then, the parent fails, because it could only guess.
 *
 * A cancellation takes the parts that the record counts, and that are in the queue. So the parent stores the record before each round, and
 * repeats a cancellation that has come during the round.
 */

/** The number of parts that are published together, and so the most that the parent has in memory. */
const ROUND_PARTS = 1_000;

type KnownState = Pick<MessageState, 'state' | 'time' | 'trackedSince' | 'isCancelled'>;

/** The calls of a job queue that a batch needs. */
export interface PartQueue<Input = unknown> {
  readonly queue: { readonly name: string; status(id: string): Promise<KnownState> };
  publish(data: Input, options?: Outgoing['options']): Promise<unknown>;
}

interface Outgoing {
  readonly data: unknown;
  readonly options: { readonly id: string; readonly name?: string; readonly headers: Readonly<Record<string, Value>> };
}

/** How far the parent has come. */
export interface SavedBatch {
  /** A replay of the parent has another id, and can have the steps of the original. */
  readonly parent: string;
  readonly id: string;
  /** The number of parts that are confirmed. */
  readonly count: number;
  /** The next round may have been sent, but not before this time of the cluster. Undefined: it was not sent. */
  readonly sentMs?: number | undefined;
  readonly isComplete?: boolean;
}

/** The running attempt of the parent, and what it can do in its own queue. */
export interface ParentCalls {
  readonly id: string;
  readonly queue: string;
  readonly rootId: Value;
  /** What earlier attempts have saved. */
  readonly saved: SavedBatch | undefined;
  newBatchId(): string;
  /** Rejects unless this attempt still has the job. */
  save(state: SavedBatch): Promise<unknown>;
  status(): Promise<KnownState>;
  record(kind: RecordKind, record: BatchRecord): Promise<unknown>;
  cancel(): Promise<unknown>;
}

export class BatchPublisher {
  readonly #parent: ParentCalls;
  readonly #parts: PartQueue;
  readonly #headers: Readonly<Record<string, Value>>;
  #state: SavedBatch;
  /** A time of the cluster before all publishes of this attempt. */
  #beganMs = 0;

  constructor(parent: ParentCalls, parts: PartQueue) {
    const { id, saved, rootId } = parent;
    this.#parent = parent;
    this.#parts = parts;
    this.#state = saved?.parent === id ? saved : { parent: id, id: parent.newBatchId(), count: 0 };
    this.#headers = { [BATCH_HEADER]: this.#state.id, root_id: rootId, parent_id: id };
  }

  async publish(items: Iterable<unknown> | AsyncIterable<unknown>, name: string, data: unknown): Promise<void> {
    const { id, count: total, isComplete } = this.#state;
    // The record of an earlier attempt would expire before the state of this one.
    if (isComplete) return void (await this.#parent.record('whole', { queue: this.#parts.queue.name, id, total }));
    const [own, final] = await Promise.all([this.#parent.status(), this.#parts.queue.status(id)]);
    // A queue that is newer than this attempt has forgotten nothing, although it remembers less.
    this.#beganMs = Math.max(own.time?.getTime() ?? 0, final.trackedSince?.getTime() ?? 0);
    try {
      await this.#publishParts(items);
    } catch (error) {
      // An error of the items leaves no doubt. If this save fails, the earlier one holds.
      await this.#parent.save(this.#state).catch(() => {});
      throw error;
    }
    const ofFinal = {
      [BARRIER_HEADER]: true,
      [PARTS_HEADER]: this.#state.count,
      [PARENT_QUEUE_HEADER]: this.#parent.queue,
    };
    await this.#send([{ data, options: { id, name, headers: { ...this.#headers, ...ofFinal } } }], 0);
    this.#state = { ...this.#state, isComplete: true };
    await this.#parent.save(this.#state);
  }

  async #publishParts(items: Iterable<unknown> | AsyncIterable<unknown>): Promise<void> {
    const { id, count: confirmed } = this.#state;
    let round: Outgoing[] = [];
    let index = 0;
    for await (const data of items) {
      if (index === PARTS_MAX) throw new PermanentError(`a batch has at most ${PARTS_MAX} parts`);
      if (index >= confirmed) round.push({ data, options: { id: partIdOf(id, index), headers: this.#headers } });
      index++;
      if (round.length < ROUND_PARTS) continue;
      await this.#send(round);
      round = [];
    }
    if (index < confirmed)
      throw new PermanentError(`the batch has ${index} items, but an earlier attempt has published ${confirmed}`);
    if (round.length > 0) await this.#send(round);
  }

  /** Publishes a round, in which `parts` jobs are parts. */
  async #send(round: readonly Outgoing[], parts = round.length): Promise<void> {
    const { count, sentMs } = this.#state;
    const unsent = sentMs === undefined ? round : await this.#unsentOf(round, sentMs);
    const next = { ...this.#state, sentMs: sentMs ?? this.#beganMs };
    const record = { queue: this.#parts.queue.name, id: next.id, total: count + parts };
    await Promise.all([
      this.#parent.save(next),
      this.#parent.record(parts === 0 ? 'whole' : 'partial', record),
      this.#stopIfCancelled(),
    ]);
    this.#state = next;
    const outcomes = await Promise.allSettled(unsent.map(({ data, options }) => this.#parts.publish(data, options)));
    const failure = outcomes.find(outcome => outcome.status === 'rejected');
    if (failure === undefined) this.#state = { ...next, count: count + parts, sentMs: undefined };
    await this.#stopIfCancelled();
    if (failure !== undefined) throw failure.reason;
  }

  async #unsentOf(round: readonly Outgoing[], sentMs: number): Promise<readonly Outgoing[]> {
    const { queue } = this.#parts;
    const states = await Promise.all(round.map(({ options }) => queue.status(options.id)));
    return round.filter(({ options }, i) => {
      const { state, trackedSince } = states[i]!;
      if (state !== 'unknown') return false;
      if (trackedSince !== undefined && trackedSince.getTime() <= sentMs) return true;
      throw new PermanentError(
        `an earlier attempt has ended while it published job '${options.id}' of its batch, and queue '${queue.name}' no longer knows whether that job has run`,
      );
    });
  }

  async #stopIfCancelled(): Promise<void> {
    const { isCancelled, state } = await this.#parent.status();
    if (!isCancelled && state !== 'cancelled') return;
    await this.#parent.cancel();
    throw new WarrenError('CANCELLED', `job '${printable(this.#parent.id)}' was cancelled, and so is its batch`);
  }
}

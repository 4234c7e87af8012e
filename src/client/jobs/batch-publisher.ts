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
 * The parts are published in rounds, two of which overlap, and the final job in a round of its own, after all parts are confirmed. Before
 * each round, the parent saves how far it has come. So its next attempt is in doubt about two rounds only, and asks the queue for the states
 * of those jobs. If the queue may have forgotten them by then, the parent fails, because it could only guess.
 *
 * A cancellation takes the parts that the record counts, and that are in the queue. So the parent stores the record before each round, and
 * repeats a cancellation that has come during the round.
 *
 * A promoted standby may lack confirmed parts, and refuses the saves of an attempt from before the promotion. So the final job is sent only
 * over a stream that was open before the last save.
 */

/** The number of parts that are published together. The parent has at most two rounds in memory. */
const ROUND_PARTS = 1_000;

type KnownState = Pick<MessageState, 'state' | 'time' | 'trackedSince' | 'isCancelled'>;

/** The calls of a job queue that a batch needs. */
export interface PartQueue<Input = unknown> {
  readonly queue: { readonly name: string; status(id: string): Promise<KnownState> };
  publish(data: Input, options?: Outgoing['options'] & { readonly signal?: AbortSignal }): Promise<unknown>;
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
  /** The number of jobs that may have been sent, the final job last. */
  readonly sent: number;
  /** A time of the cluster before the unconfirmed ones among them were sent. */
  readonly sentMs: number;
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
  /** Returns a signal that keeps a publish to `#parts` from any stream that is opened later. */
  readonly #untilNextStream: () => AbortSignal;
  readonly #headers: Readonly<Record<string, Value>>;
  /** Where this attempt has begun. */
  readonly #resumed: SavedBatch;
  #state: SavedBatch;
  /** Resolves when all rounds that were sent are confirmed. Rejects with the first error, when all have ended. */
  #confirmed: Promise<void> = Promise.resolve();
  /** A time of the cluster before all publishes of this attempt. */
  #beganMs = 0;

  constructor(parent: ParentCalls, parts: PartQueue, untilNextStream: () => AbortSignal) {
    const { id, saved, rootId } = parent;
    this.#parent = parent;
    this.#parts = parts;
    this.#untilNextStream = untilNextStream;
    this.#resumed =
      saved?.parent === id ? saved : { parent: id, id: parent.newBatchId(), count: 0, sent: 0, sentMs: 0 };
    this.#state = this.#resumed;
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
      await this.#confirmed;
      const { count } = this.#state;
      const ofFinal = { [BARRIER_HEADER]: true, [PARTS_HEADER]: count, [PARENT_QUEUE_HEADER]: this.#parent.queue };
      await this.#send(
        [{ data, options: { id, name, headers: { ...this.#headers, ...ofFinal } } }],
        count + 1,
        'whole',
      );
      await this.#confirmed;
    } catch (error) {
      await Promise.allSettled([this.#confirmed]);
      // An error of the items leaves no doubt. If this save fails, the earlier one holds.
      await this.#parent.save(this.#state).catch(() => {});
      await this.#stopIfCancelled();
      throw error;
    }
    await this.#stopIfCancelled();
    await this.#parent.save({ ...this.#state, isComplete: true });
  }

  async #publishParts(items: Iterable<unknown> | AsyncIterable<unknown>): Promise<void> {
    const { id, count: confirmed } = this.#resumed;
    let round: Outgoing[] = [];
    let index = 0;
    for await (const data of items) {
      if (index === PARTS_MAX) throw new PermanentError(`a batch has at most ${PARTS_MAX} parts`);
      if (index >= confirmed) round.push({ data, options: { id: partIdOf(id, index), headers: this.#headers } });
      index++;
      if (round.length < ROUND_PARTS) continue;
      await this.#send(round, index, 'partial');
      round = [];
    }
    if (index < confirmed)
      throw new PermanentError(`the batch has ${index} items, but an earlier attempt has published ${confirmed}`);
    if (round.length > 0) await this.#send(round, index, 'partial');
  }

  /** Sends the round that ends before the job with the index `end`. Resolves when the round before it is confirmed. */
  async #send(round: readonly Outgoing[], end: number, kind: RecordKind): Promise<void> {
    const { id, sent: sentBefore, sentMs: beforeMs } = this.#resumed;
    const doubted = Math.max(0, sentBefore - (end - round.length));
    const unsent = [...(await this.#unsentOf(round.slice(0, doubted), beforeMs)), ...round.slice(doubted)];
    const doubt = {
      sent: Math.max(end, sentBefore),
      sentMs: this.#state.count < sentBefore ? beforeMs : this.#beganMs,
    };
    const count = kind === 'whole' ? end - 1 : end;
    const signal = this.#untilNextStream();
    await Promise.all([
      this.#parent.save({ ...this.#state, ...doubt }),
      this.#parent.record(kind, { queue: this.#parts.queue.name, id, total: kind === 'whole' ? count : doubt.sent }),
      this.#stopIfCancelled(),
    ]);
    this.#state = { ...this.#state, ...doubt };
    const earlier = this.#confirmed;
    const publishes = unsent.map(job =>
      kind === 'whole' ? this.#publishFinal(job, signal) : this.#parts.publish(job.data, job.options),
    );
    this.#confirmed = Promise.allSettled([earlier, ...publishes]).then(outcomes => {
      const failure = outcomes.find(outcome => outcome.status === 'rejected');
      if (failure !== undefined) throw failure.reason;
      this.#state = { ...this.#state, count };
    });
    // The next round, or the end, awaits it.
    this.#confirmed.catch(() => {});
    await earlier;
  }

  async #publishFinal(job: Outgoing, signal: AbortSignal): Promise<void> {
    try {
      await this.#parts.publish(job.data, { ...job.options, signal });
    } catch (error) {
      if (!signal.aborted) throw error;
      if ((await this.#parts.queue.status(job.options.id)).state !== 'unknown') return;
      const next = this.#untilNextStream();
      await this.#parent.save(this.#state);
      await this.#publishFinal(job, next);
    }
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

import type { SampleRange, Samples } from '../../broker/operators/samples.ts';
import type { QueueId } from '../../lib/ids.ts';
import { type QueueSample, type SteadySample, samplesOf } from './queue-curve.ts';

/**
 * The maximum number of samples of all queues, apart from the last one of each: about 20 MB. With many busy queues, the history is shorter.
 */
const SAMPLES_MAX = 150_000;
/** The maximum number of samples of one queue: an hour in which its numbers change all the time. */
const SAMPLES_OF_QUEUE_MAX = 720;

type Ten = [number, number, number, number, number, number, number, number, number, number];

/** The maximum number of samples in one page for another node: a slice of the event loop (R10). */
const PAGE_SAMPLES = 2_000;

/** A sample for another node: the ages of its beginning and its end, because clocks differ, then the numbers of `FIELDS`. */
type ReportedSample = readonly number[];
/** Counters of a queue, which never decrease. */
const GROWING = ['published', 'delivered', 'got', 'returned', 'settled'] as const;
/** The order is that of answers to other nodes. */
export const FIELDS = [...GROWING, 'ready', 'unacked', 'resting', 'timed', 'workedMs'] as const;

export interface SamplesPage {
  readonly queues: readonly (readonly [QueueId, readonly ReportedSample[]])[];
  /** The number of requested queues that this page covers; the rest must be requested again. */
  readonly count: number;
}

/** The history of the queues' numbers. A sample is kept only if a number has changed, so idle queues cost nothing. Pure. */
export class QueueSamples {
  readonly #samples = new Map<QueueId, SteadySample[]>();
  /** The queue of each sample, oldest first; samples before `#first` were removed. */
  #order: QueueId[] = [];
  #first = 0;

  has(queue: QueueId): boolean {
    return this.#samples.has(queue);
  }

  /** `isCatchingUp`: the replica may show an earlier state, while this node may have learned the later one from others. */
  add(queue: QueueId, sample: QueueSample, isCatchingUp = false): void {
    const samples = this.#samples.get(queue);
    if (samples === undefined) this.#samples.set(queue, [{ ...sample, untilMs: sample.atMs }]);
    else if (!addsToHistory(samples, sample, isCatchingUp)) return;
    else if (samples.length > SAMPLES_OF_QUEUE_MAX) samples.shift();
    this.#order.push(queue);
    if (this.#order.length - this.#first <= SAMPLES_MAX) return;
    while (this.#order.length - this.#first > SAMPLES_MAX) {
      const oldest = this.#samples.get(this.#order[this.#first++]!);
      if (oldest !== undefined && oldest.length > 1) oldest.shift();
    }
    if (this.#first < SAMPLES_MAX) return;
    this.#order = this.#order.slice(this.#first);
    this.#first = 0;
  }

  /** Returns the history of these queues for another node that has replicas of them. */
  page(wanted: readonly QueueId[], nowMs: number): SamplesPage {
    const queues: [QueueId, ReportedSample[]][] = [];
    let [count, samples] = [0, 0];
    for (const queue of wanted) {
      if (samples >= PAGE_SAMPLES) break;
      count++;
      const all = this.#samples.get(queue);
      if (all === undefined) continue;
      const agoOf = (atMs: number): number => Math.round(nowMs - atMs);
      const told = all.map(sample => [
        agoOf(sample.atMs),
        agoOf(sample.untilMs),
        ...FIELDS.map(field => sample[field]),
      ]);
      queues.push([queue, told]);
      samples += all.length;
    }
    return { queues, count };
  }

  /** Replaces the history of queues by another node's if that is longer, and adds this node's samples to it. */
  learn({ queues }: Pick<SamplesPage, 'queues'>, nowMs: number): void {
    const learned = new Map<QueueId, SteadySample[]>();
    for (const [queue, told] of queues) {
      const samples = told.map(([fromMs, untilMs, ...numbers]): SteadySample => {
        const [published, delivered, got, returned, settled, ready, unacked, resting, timed, workedMs] = numbers as Ten;
        const times = { atMs: nowMs - fromMs!, untilMs: nowMs - untilMs! };
        return { ...times, published, delivered, got, returned, settled, ready, unacked, resting, timed, workedMs };
      });
      const own = this.#samples.get(queue) ?? [];
      const first = samples[0];
      if (first === undefined || (own.length > 0 && own[0]!.atMs <= first.atMs)) continue;
      for (const sample of own) {
        for (const atMs of [sample.atMs, sample.untilMs]) addsToHistory(samples, { ...sample, atMs }, true);
      }
      learned.set(queue, samples);
    }
    const others = this.#order.slice(this.#first).filter(queue => !learned.has(queue));
    this.#order = [...[...learned].flatMap(([queue, samples]) => samples.map(() => queue)), ...others];
    this.#first = 0;
    for (const [queue, samples] of learned) this.#samples.set(queue, samples);
  }

  remove(queue: QueueId): void {
    this.#samples.delete(queue);
  }

  /** Returns the queue's numbers at a time; undefined if they are not known. */
  sampleBefore(queue: QueueId, atMs: number): QueueSample | undefined {
    return this.#samples.get(queue)?.findLast(sample => sample.atMs <= atMs);
  }

  /** `now` is the queue's current state, for a new queue. */
  samples(queue: QueueId, now: QueueSample, range: SampleRange): Samples {
    const samples = samplesOf(this.#samples.get(queue) ?? [], now.atMs, range);
    if (samples.timesMs.length > 0) return samples;
    const newestMs = Math.floor(range.nowMs / range.everyMs) * range.everyMs;
    const since = now.atMs - range.nowMs + newestMs;
    return samplesOf([{ ...now, atMs: since, untilMs: since }], now.atMs, range);
  }
}

/** Returns false if the sample adds nothing to the history. */
function addsToHistory(samples: SteadySample[], sample: QueueSample, isCatchingUp: boolean): boolean {
  const last = samples.at(-1)!;
  if (sample.atMs <= last.atMs || (isCatchingUp && GROWING.some(field => sample[field] < last[field]))) return false;
  if (FIELDS.every(field => sample[field] === last[field])) {
    last.untilMs = Math.max(last.untilMs, sample.atMs);
    return false;
  }
  last.untilMs = Math.min(last.untilMs, sample.atMs);
  samples.push({ ...sample, untilMs: sample.atMs });
  return true;
}

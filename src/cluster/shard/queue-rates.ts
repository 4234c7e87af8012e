import type { QueueRates } from '../../broker/operators/queue-statistics.ts';
import type { SampleRange, Samples } from '../../broker/operators/samples.ts';
import type { Clock } from '../../lib/clock.ts';
import type { QueueId } from '../../lib/ids.ts';
import { withPartition } from '../../queue/commands/partition-numbers.ts';
import { UNUSED } from '../../queue/rules/managing/queue-counts.ts';
import type { ShardMachine } from '../../queue/shard-machine.ts';
import type { QueueSample } from './queue-curve.ts';
import { FIELDS, QueueSamples, type SamplesPage } from './queue-samples.ts';

/** The time between two samples. */
const SAMPLE_MS = 5_000;
/**
 * A node that has just started takes samples more often: it learns the history of queues from other nodes, and one of these may be the next
 * to restart.
 */
const FIRST_SAMPLES = 20;
const FIRST_SAMPLE_MS = 1_000;
/** The time in which a new replica may still show an earlier state of its queues. */
const CATCHING_UP_MS = 60_000;
/** The number of ready messages from which on a queue counts as long. */
const LONG_MIN = 1_000;
/** The number of samples in `consumerCapacity`: those of a minute. */
const CAPACITY_SAMPLES = 12;
/** The time after which a paused queue is reported: an operator may have forgotten it. */
const PAUSED_MS = 60 * 60_000;
/** The number of queues between two turns of the event loop, which takes a fraction of a millisecond. */
const QUEUES_PER_TURN = 500;

/** The last sample of a queue, and the one before if a number changed between them. */
interface Track {
  latest: QueueSample;
  before: QueueSample | undefined;
  /** The time since which nothing has changed. */
  idleSinceMs: number;
  /** The last round that found the queue; a deleted queue is not found again. */
  round: number;
  /** One bit for each of the last samples, the newest lowest: whether a consumer was free. */
  free: number;
  /** The number of valid bits in `free`. */
  samples: number;
}

export interface QueueRatesDependencies {
  readonly clock: Clock;
  /** The machines of all replicas on this node, and of its volatile queues. */
  readonly machines: () => Iterable<ShardMachine>;
  readonly defer: (callback: () => void) => void;
}

/**
 * Measures the message rates of queues that have a replica here, from samples of the machines' counters. Followers measure, too, so that a
 * new leader knows the rates.
 */
export class QueueRateSampler {
  readonly #deps: QueueRatesDependencies;
  readonly #tracks = new Map<QueueId, Track>();
  readonly #loads = new WeakMap<ShardMachine, number>();
  /** The time when a machine was first seen. */
  readonly #since = new WeakMap<ShardMachine, number>();
  readonly #samples = new QueueSamples();
  #cancel: () => void = () => {};
  #newcomers: QueueId[] = [];
  #longQueues: readonly QueueId[] = [];
  #pausedQueues: readonly QueueId[] = [];
  #failingQueues: readonly QueueId[] = [];
  #round = 0;
  #lastRoundMs = 0;
  /** The time of the last samples that were kept: as a number of intervals since 1970, and as monotonic time. */
  #slot = 0;
  #writtenMs = 0;
  #isChecking = false;

  constructor(deps: QueueRatesDependencies) {
    this.#deps = deps;
    this.#plan();
  }

  close(): void {
    this.#cancel();
  }

  /** Undefined while the queue is idle. */
  ratesOf(queue: QueueId): QueueRates | undefined {
    const { before, latest } = this.#tracks.get(queue) ?? {};
    return before && ratesBetween(before, latest!);
  }

  /** When the queue was last active. Undefined while it is active, and for a new queue. */
  idleSinceMs(queue: QueueId): number | undefined {
    const { before, idleSinceMs } = this.#tracks.get(queue) ?? {};
    return before === undefined ? idleSinceMs : undefined;
  }

  /**
   * How often within the last minute the queue had consumers and no message waited for them, from 0 to 1. This is RabbitMQ's
   * `consumer_capacity`, which tells whether more consumers would help.
   */
  consumerCapacity(queue: QueueId): number {
    const { free = 0, samples = 0 } = this.#tracks.get(queue) ?? {};
    let count = 0;
    for (let left = free; left > 0; left >>= 1) count += left & 1;
    return samples === 0 ? 0 : Math.round((count / samples) * 100) / 100;
  }

  /** Messages that go into and out of all queues of the machine, per second. */
  load(machine: ShardMachine): number {
    return this.#loads.get(machine) ?? 0;
  }

  /** Messages that go into and out of the queue, per second. */
  loadOf(queue: QueueId): number {
    return loadOf(this.#tracks.get(queue));
  }

  /** Returns the queue's history; a new queue has one sample. */
  samples(machine: ShardMachine, queue: QueueId, range: SampleRange): Samples {
    const now = this.#sampleOf(machine, queue) ?? { ...NOTHING, atMs: this.#deps.clock.monotonicMs() };
    return this.#samples.samples(queue, now, range);
  }

  /** Returns queues that this node has found since the last call: other nodes may know their history. */
  takeNewcomers(): readonly QueueId[] {
    const newcomers = this.#newcomers;
    this.#newcomers = [];
    return newcomers;
  }

  /** Returns the history of these queues for another node that has replicas of them. */
  samplesPage(queues: readonly QueueId[]): SamplesPage {
    return this.#samples.page(queues, this.#deps.clock.monotonicMs());
  }

  /** Adds the history that another node has of queues with a replica here. */
  learn({ queues }: Pick<SamplesPage, 'queues'>): void {
    this.#samples.learn(
      { queues: queues.filter(([queue]) => this.#tracks.has(queue)) },
      this.#deps.clock.monotonicMs(),
    );
  }

  /** Returns queues with many messages, the longest first. Some may be led by other nodes. */
  longQueues(): readonly QueueId[] {
    return this.#longQueues;
  }

  /** Returns queues that have been paused for long. Some may be led by other nodes, or be resumed in the meantime. */
  pausedQueues(): readonly QueueId[] {
    return this.#pausedQueues;
  }

  /** Returns queues whose circuit breakers or suspects hold messages back. Some may be led by other nodes, or deliver again in the meantime. */
  failingQueues(): readonly QueueId[] {
    return this.#failingQueues;
  }

  /** Returns the number of ready messages `agoMs` ago; undefined if it is not known. */
  readyBefore(queue: QueueId, agoMs: number): number | undefined {
    return this.#samples.sampleBefore(queue, this.#deps.clock.monotonicMs() - agoMs)?.ready;
  }

  /** Plans the next samples. All nodes take them at the same time, so that they agree on the history, also on short bursts. */
  #plan(): void {
    const { clock } = this.#deps;
    const everyMs = this.#round < FIRST_SAMPLES ? FIRST_SAMPLE_MS : SAMPLE_MS;
    const leftMs = everyMs - (clock.wallMs() % everyMs);
    // A timer may fire a little early.
    this.#cancel = clock.after(leftMs < everyMs / 10 ? leftMs + everyMs : leftMs, () => {
      void this.#sample();
      this.#plan();
    });
  }

  async #sample(): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    this.#round++;
    const { clock } = this.#deps;
    const beganMs = clock.monotonicMs();
    const slot = Math.floor((clock.wallMs() + FIRST_SAMPLE_MS / 2) / SAMPLE_MS);
    const isWritten = slot !== this.#slot;
    this.#slot = slot;
    let seen = 0;
    const paused: QueueId[] = [];
    const failing: QueueId[] = [];
    for (const machine of [...this.#deps.machines()]) {
      let load = 0;
      if (!this.#since.has(machine)) this.#since.set(machine, beganMs);
      for (const queue of [...machine.queueIds()]) {
        // The queue's new shard knows the numbers of both partitions. Its nodes may still need the history.
        if (machine.isSealed(queue)) {
          if (machine.queueCounts(queue)?.circuitOpenSinceMs !== undefined) failing.push(queue);
          const track = this.#tracks.get(queue);
          if (track !== undefined) track.round = this.#round;
          continue;
        }
        this.#addSample(machine, queue);
        if (isWritten) this.#write(machine, queue);
        this.#sampleConsumers(machine, queue);
        const { pausedSinceMs, circuitOpenSinceMs, consumersOnTrial } = withPartition(
          machine.queueCounts(queue) ?? UNUSED,
          machine.otherPartition(queue),
        );
        if (pausedSinceMs !== undefined && clock.wallMs() - machine.dayTimes.dayMs(pausedSinceMs) > PAUSED_MS)
          paused.push(queue);
        if (circuitOpenSinceMs !== undefined || (consumersOnTrial ?? 0) + machine.waitingSuspects(queue) > 0)
          failing.push(queue);
        load += loadOf(this.#tracks.get(queue));
        if (++seen % QUEUES_PER_TURN === 0) await new Promise<void>(this.#deps.defer);
      }
      this.#loads.set(machine, load);
    }
    this.#lastRoundMs = beganMs;
    if (isWritten) this.#writtenMs = beganMs;
    const long: [queue: QueueId, ready: number][] = [];
    for (const [queue, { round, latest }] of this.#tracks) {
      if (latest.ready >= LONG_MIN) long.push([queue, latest.ready]);
      if (round === this.#round) continue;
      this.#tracks.delete(queue);
      this.#samples.remove(queue);
    }
    this.#longQueues = long.sort((a, b) => b[1] - a[1]).map(([queue]) => queue);
    this.#pausedQueues = paused;
    this.#failingQueues = [...new Set(failing)];
    this.#isChecking = false;
  }

  #sampleConsumers(machine: ShardMachine, queue: QueueId): void {
    const track = this.#tracks.get(queue);
    const { consumers = 0, ready = 0, behind = 0, withoutRelease = 0 } = machine.queueCounts(queue) ?? {};
    if (track === undefined) return;
    track.samples = consumers === 0 ? 0 : Math.min(track.samples + 1, CAPACITY_SAMPLES);
    const isFree = ready === behind + withoutRelease && (machine.otherPartition(queue)?.ready ?? 0) === 0;
    track.free = ((track.free << 1) | Number(isFree)) & ((1 << track.samples) - 1);
  }

  #sampleOf(machine: ShardMachine, queue: QueueId): QueueSample | undefined {
    const traffic = machine.queueTraffic(queue);
    const counts = machine.queueCounts(queue);
    if (traffic === undefined || counts === undefined) return undefined;
    const { ready, unacked, resting } = counts;
    const sample = { ...traffic, ready, unacked, resting, atMs: this.#deps.clock.monotonicMs() };
    return withPartition(sample, machine.otherPartition(queue));
  }

  #addSample(machine: ShardMachine, queue: QueueId): void {
    const { clock } = this.#deps;
    const sample = this.#sampleOf(machine, queue);
    if (sample === undefined) return;
    const track = this.#tracks.get(queue);
    if (track === undefined) {
      // The queue was created since the last round, unless the queue or the whole replica was moved here.
      const isCreated = this.#loads.has(machine) && !machine.hasMoved(queue);
      const before = isCreated ? { ...NOTHING, atMs: this.#lastRoundMs } : undefined;
      this.#tracks.set(queue, {
        latest: sample,
        before,
        idleSinceMs: clock.wallMs(),
        round: this.#round,
        free: 0,
        samples: 0,
      });
      this.#newcomers.push(queue);
      return;
    }
    const hasChanged = FIELDS.some(field => sample[field] !== track.latest[field]);
    if (hasChanged) track.idleSinceMs = clock.wallMs();
    track.before = hasChanged ? track.latest : undefined;
    track.latest = sample;
    track.round = this.#round;
  }

  #write(machine: ShardMachine, queue: QueueId): void {
    const sample = this.#tracks.get(queue)?.latest;
    if (sample === undefined) return;
    const isCatchingUp = sample.atMs - this.#since.get(machine)! < CATCHING_UP_MS;
    // A queue that was created since the last sample was empty then.
    if (!isCatchingUp && !this.#samples.has(queue) && !machine.hasMoved(queue))
      this.#samples.add(queue, { ...NOTHING, atMs: this.#writtenMs });
    this.#samples.add(queue, sample, isCatchingUp);
  }
}

const NOTHING = {
  published: 0,
  delivered: 0,
  got: 0,
  returned: 0,
  settled: 0,
  timed: 0,
  workedMs: 0,
  ready: 0,
  unacked: 0,
  resting: 0,
};

function loadOf(track: Track | undefined): number {
  if (track?.before === undefined) return 0;
  const { latest, before } = track;
  const messages = latest.published - before.published + latest.delivered - before.delivered + latest.got - before.got;
  return Math.max(0, (messages * 1_000) / (latest.atMs - before.atMs));
}

function ratesBetween(before: QueueSample, after: QueueSample): QueueRates {
  const seconds = (after.atMs - before.atMs) / 1_000;
  const rate = (field: (typeof FIELDS)[number]): number =>
    Math.round(((after[field] - before[field]) / seconds) * 100) / 100;
  return {
    // Never negative: a replica that is filled again counts from 0.
    published: Math.max(0, rate('published')),
    delivered: Math.max(0, rate('delivered')),
    got: Math.max(0, rate('got')),
    returned: Math.max(0, rate('returned')),
    settled: Math.max(0, rate('settled')),
    ready: rate('ready'),
    unacked: rate('unacked'),
    resting: rate('resting'),
  };
}

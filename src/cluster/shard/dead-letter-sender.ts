import { hashOf } from '../../broker/exchange-types/routing-hash.ts';
import type { Home } from '../../broker/gateway/gateway.ts';
import type {
  DeadLetterProblem,
  DeadLetterResult,
  DeadLetterRouter,
  OnDeadLetterResult,
} from '../../broker/service/dead-letter-publisher.ts';
import { isRestoredQueue } from '../../broker/topology/restored-dead-letters.ts';
import type { Clock } from '../../lib/clock.ts';
import type { QueueId } from '../../lib/ids.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { DeadLetterEnd } from '../../queue/commands/commands.ts';
import { ASIDE_CAUSES, ASIDE_DEAD_LETTERS_MAX } from '../../queue/commands/limits.ts';
import { DeadLetterArgument, type QueueConfig } from '../../queue/commands/queue-config.ts';
import type { ShardMachine } from '../../queue/shard-machine.ts';
import type { DeadLetterBox } from '../../queue/state/dead-letters.ts';
import type { PendingDeadLetter } from '../../queue/state/pending-dead-letter.ts';
import type { BodyReader } from './body-reader.ts';
import { DeadLetterBodies } from './dead-letter-bodies.ts';
import type { SettingsSource } from './settings-updates.ts';

/**
 * A dead letter leaves one shard and may enter another, and no entry can change both. So it stays in the state of its
 * shard, with a number, until its target has confirmed it (R29). A dead letter is in one of these states:
 *
 * - Waiting in the `DeadLetterBox` of its queue. The box is bounded, because more dead letters would only fill memory while a
 *   target is slow.
 * - In transit: the leader has published it with its number. A command removes it from the box after the confirm.
 * - Undeliverable: it has no route, or its target is full. It is counted and tried again. One of a deleted exclusive or
 *   auto-delete queue is dropped.
 * - Set aside: it no longer takes room in the box, and waits with others that were refused for the same reason: the routing key
 *   or the full queue.
 *
 * Only the leader's memory knows which dead letters are in transit. The next leader sends all of them again, and a target
 * that has a dead letter recognises its number.
 *
 * The dead letters of a deleted queue still leave. Its settings tell which of them it was declared with, so policies can
 * still replace the others.
 */

/** The maximum number of dead letters of one queue that are in transit, and that are examined in one turn. */
const IN_FLIGHT_MAX = 1_000;
/**
 * The pause before undeliverable dead letters are tried again, and the maximum number that are tried for each queue. More follow when one was
 * delivered.
 */
const RETRY_MS = 1_000;
const RETRIED_MAX = 100;
/** When a target has accepted nothing for this time, dead letters for other targets pass those for it. */
const ASIDE_AFTER_MS = 250;
/** When more delayed messages than this are undeliverable to one queue, or take half of the room, they are postponed by `POSTPONED_MS`. */
const CROWD = 1_000;
const POSTPONED_MS = 10_000;
/** The number of finished dead letters after which the homes that took them are told. */
const REPORT_EVERY = 1_000;
/** The maximum number of dead letters that one command sets aside, and that an operator drops in one step. */
const STEP_MAX = 10_000;
/** The maximum pause between attempts for a deleted queue. Each pause is twice as long as the one before. */
const PAUSE_MS_MAX = 60_000;
/** The maximum time that one reconciliation spends on dead letters; the other queues follow with the next reconciliation. */
const RECONCILE_MS_MAX = 8;

export interface DeadLetterSenderDependencies extends DeadLetterEndsDependencies {
  readonly machine: ShardMachine;
  readonly bodies: BodyReader;
  /** Undefined while this node has no incarnation. */
  readonly router: () => Pick<DeadLetterRouter, 'send' | 'postpone' | 'over'> | undefined;
  /** Asks the shard to set these dead letters aside; returns false if that cannot be proposed now. */
  readonly setAside: (queue: QueueId, cause: number, numbers: readonly number[]) => boolean;
  readonly settings: Pick<SettingsSource, 'version' | 'ofDeleted'>;
  readonly monotonicMs: () => number;
  /** Called when the reason changes why a queue's dead letters cannot be delivered. Undefined: they can be delivered again. */
  readonly onProblem: (box: DeadLetterBox, problem: DeadLetterProblem | undefined) => void;
}

/** Dead letters of one queue that cannot be delivered. */
export interface StuckDeadLetters {
  readonly box: DeadLetterBox;
  readonly trouble: DeadLetterProblem;
  /** The settings that apply to the dead letters now. */
  readonly config: QueueConfig;
  readonly isDeleted: boolean;
}

interface Retry {
  readonly number: number;
  readonly probe: Probe;
  /** Whether the dead letter is not tried now, but postponed. */
  readonly isPostponed: boolean;
}

/** The arguments of `OnDeadLetterResult`. */
interface SendResult {
  readonly number: number;
  readonly result: DeadLetterResult;
  readonly homes: readonly Home[];
  readonly noRoute: string | undefined;
}

/** The progress of the dead letters of one queue. */
interface Progress {
  /** Every dead letter up to this number was sent at least once. */
  tried: number;
  readonly bodies: DeadLetterBodies;
  readonly done: OnDeadLetterResult;
  /** Dead letters that were sent, each with what stands for its queues. */
  readonly inFlight: Map<number, QueueId | undefined>;
  /** Retried dead letters in `inFlight`, with the probe that they belong to. */
  readonly again: Map<number, Probe>;
  /** Undeliverable dead letters by their refusal, in the order in which they failed: the refusal of some dead letters does not stop others. */
  readonly failed: Map<Refusal, Probe>;
  readonly aside: AsideProbes;
  /** Failed dead letters whose turn it is. */
  retried: Retry[];
  /** The time since which each target has accepted nothing. */
  readonly fullSinceMs: Map<QueueId | undefined, number>;
  problem: DeadLetterProblem | undefined;
  /** The last pause, for a deleted queue. */
  pauseMs: number;
  /**
   * Homes that took dead letters. They are told from time to time which dead letters will not be sent again. Each set belongs to the router of
   * one incarnation, and is freed with it, because a leader can outlast many incarnations.
   */
  readonly homes: WeakMap<object, Set<Home>>;
  toldThrough: number;
}

/** Sends the dead letters of the queues of one shard while this node leads it. */
export class DeadLetterSender {
  readonly #deps: DeadLetterSenderDependencies;
  readonly #courses = new Map<QueueId, Progress>();
  /** Queues whose dead letters continue with a later reconciliation, and the time of that; 0: with the next reconciliation. */
  readonly #held = new Map<QueueId, number>();
  readonly #ends: DeadLetterEnds;
  #isServing = false;
  #settingsVersion = 0;

  constructor(deps: DeadLetterSenderDependencies) {
    this.#deps = deps;
    this.#ends = new DeadLetterEnds(deps);
  }

  serve(): void {
    this.#isServing = true;
    for (const box of this.#deps.machine.deadLetterBoxes()) if (box.size > 0) this.#takeOn(box, this.#progressOf(box));
  }

  stop(): void {
    this.#isServing = false;
    this.#courses.clear();
    this.#held.clear();
    this.#ends.clear();
  }

  /** Called regularly: tries again what could not be sent. */
  reconcile(): void {
    if (!this.#isServing) return;
    this.#ends.report();
    const { machine, monotonicMs, settings } = this.#deps;
    if (settings.version !== this.#settingsVersion) this.#retryAfterPolicyChange();
    this.#settingsVersion = settings.version;
    const nowMs = monotonicMs();
    const due: QueueId[] = [];
    for (const [queue, dueMs] of this.#held) if (dueMs <= nowMs) due.push(queue);
    for (const queue of due) {
      if (monotonicMs() > nowMs + RECONCILE_MS_MAX) return;
      this.#held.delete(queue);
      const box = machine.deadLetterBox(queue);
      if (box !== undefined) this.#retry(box, this.#progressOf(box));
    }
  }

  /** Called when policies changed, which may give dead letters another target. */
  #retryAfterPolicyChange(): void {
    for (const queue of this.#held.keys()) {
      this.#held.set(queue, 0);
      const progress = this.#courses.get(queue);
      if (progress === undefined) continue;
      progress.pauseMs = 0;
      for (const probe of progress.failed.values()) probe.retryMs = 0;
    }
  }

  /** Called when dead letters of these queues were added, removed or set aside. */
  changed(queues: readonly QueueId[]): void {
    if (!this.#isServing) return;
    for (const queue of queues) {
      const box = this.#deps.machine.deadLetterBox(queue);
      if (box === undefined) this.#courses.delete(queue);
      else {
        const progress = this.#progressOf(box);
        this.#takeOn(box, progress);
        this.#notifyHomes(box, progress);
      }
    }
  }

  /**
   * Sends new dead letters, and has those that are set aside reconciled. A reconciliation between the command that sets dead letters aside and
   * its entry finds nothing to try, and plans no further reconciliation.
   */
  #takeOn(box: DeadLetterBox, progress: Progress): void {
    this.#send(box, progress);
    if (box.aside.size > 0 && !this.#held.has(box.queue)) this.#held.set(box.queue, 0);
  }

  /** Returns the queues whose dead letters cannot be delivered. */
  *stuck(): IterableIterator<StuckDeadLetters> {
    for (const [queue, { problem }] of this.#courses) {
      const box = problem && this.#deps.machine.deadLetterBox(queue);
      // The box of a temporary queue stays until the queue expires: see `restoredQueueConfig`.
      if (problem !== undefined && box !== undefined && box.size > 0) {
        yield { box, trouble: problem, config: this.#configOf(box), isDeleted: this.#isDeleted(box) };
      }
    }
  }

  /** Drops dead letters of a deleted queue for an operator, at most `max`. Returns their number. */
  drop(queue: QueueId, max: number): number {
    const box = this.#deps.machine.deadLetterBox(queue);
    if (!this.#isServing || box === undefined || !this.#isDeleted(box)) return 0;
    let dropped = 0;
    for (const { number } of box.all()) {
      if (dropped === max) break;
      this.#ends.add(queue, DeadLetterEnd.dropped, number);
      dropped++;
    }
    return dropped;
  }

  #isDeleted({ queue }: DeadLetterBox): boolean {
    return isRestoredQueue(queue) || this.#deps.machine.settingsRevision(queue) === undefined;
  }

  #configOf(box: DeadLetterBox): QueueConfig {
    return this.#isDeleted(box) ? this.#deps.settings.ofDeleted(box.config) : box.config;
  }

  #progressOf(box: DeadLetterBox): Progress {
    const { queue } = box;
    const known = this.#courses.get(queue);
    if (known !== undefined) return known;
    const { machine, bodies } = this.#deps;
    const progress: Progress = {
      tried: box.firstNumber - 1,
      bodies: new DeadLetterBodies(box, {
        machine,
        bodies,
        isCurrent: () => this.#courses.get(queue) === progress,
        read: () => this.#sendPending(box, progress),
      }),
      done: (number, result, homes, noRoute) => this.#onResult(box, progress, { number, result, homes, noRoute }),
      inFlight: new Map(),
      again: new Map(),
      failed: new Map(),
      aside: new AsideProbes(),
      retried: [],
      fullSinceMs: new Map(),
      problem: undefined,
      pauseMs: 0,
      homes: new WeakMap(),
      toldThrough: 0,
    };
    this.#courses.set(queue, progress);
    return progress;
  }

  #send(box: DeadLetterBox, progress: Progress): void {
    // The loop is bounded by `left`, because dead letters that finish at once never count as in transit.
    for (let left = IN_FLIGHT_MAX; progress.inFlight.size < IN_FLIGHT_MAX; left--) {
      const deadLetter = box.inRoomFrom(progress.tried + 1);
      if (deadLetter === undefined) return;
      if (left === 0) {
        this.#held.set(box.queue, 0);
        return;
      }
      if (!this.#sendOne(box, progress, deadLetter, undefined)) return;
      progress.tried = deadLetter.number;
    }
  }

  /** Retries the first undeliverable dead letters of each refusal, when their pause is over. */
  #retry(box: DeadLetterBox, progress: Progress): void {
    const nowMs = this.#deps.monotonicMs();
    if (progress.failed.size + box.aside.size > 0) this.#held.set(box.queue, this.#nextMs(box, progress, nowMs));
    else if (progress.inFlight.size === 0) this.#setProblem(box, progress, undefined);
    if (box.isCrowded) this.#setAside(box, progress);
    for (const probe of progress.aside.due(box, nowMs, RETRY_MS)) {
      for (const number of probe.numbers) progress.retried.push({ number, probe, isPostponed: false });
    }
    for (const [refusal, probe] of progress.failed) {
      if (progress.retried.length >= IN_FLIGHT_MAX) break;
      if (nowMs < probe.retryMs) continue;
      probe.retryMs = nowMs + RETRY_MS;
      const isPostponed = box.config.delays === true && (probe.numbers.size > CROWD || box.size > box.sizeMax / 2);
      // Dead letters for the same queues keep their order.
      const isOrdered = typeof refusal === 'number' && !isPostponed;
      const numbers = isOrdered ? [...probe.numbers].sort((a, b) => a - b) : probe.numbers;
      let left = isPostponed ? IN_FLIGHT_MAX : RETRIED_MAX;
      for (const number of numbers) {
        if (left-- === 0) break;
        progress.retried.push({ number, probe, isPostponed });
      }
    }
    this.#sendPending(box, progress);
  }

  /** Returns the time of the next attempt. */
  #nextMs(box: DeadLetterBox, progress: Progress, nowMs: number): number {
    if (!this.#isDeleted(box)) return 0;
    progress.pauseMs = Math.min(2 * Math.max(progress.pauseMs, RETRY_MS), PAUSE_MS_MAX);
    return nowMs + progress.pauseMs;
  }

  /** Sets undeliverable dead letters aside, so that others have room. */
  #setAside({ queue, config, aside }: DeadLetterBox, { failed }: Progress): void {
    const { machine, setAside } = this.#deps;
    if (machine.version < VERSIONS.lettersAside || config.delays === true) return;
    const causes = new Map<number, Probe[]>();
    for (const [refusal, probe] of failed) {
      if (refusal === undefined) continue;
      causes.getOrInsertComputed(causeOf(refusal), () => []).push(probe);
    }
    let left = Math.min(ASIDE_DEAD_LETTERS_MAX - aside.size, STEP_MAX);
    for (const [cause, probes] of causes) {
      const numbers = probes.flatMap(probe => [...probe.numbers]).slice(0, Math.max(0, left));
      numbers.sort((a, b) => a - b);
      if (numbers.length === 0 || !setAside(queue, cause, numbers)) return;
      left -= numbers.length;
      for (const probe of probes) for (const number of numbers) probe.numbers.delete(number);
    }
  }

  /** Sends dead letters: first those that are tried again, then new ones. */
  #sendPending(box: DeadLetterBox, progress: Progress): void {
    let done = 0;
    for (const retry of progress.retried) {
      const { number, probe } = retry;
      const deadLetter = probe.numbers.delete(number) ? box.get(number) : undefined;
      if (deadLetter !== undefined && !this.#sendOne(box, progress, deadLetter, retry)) {
        probe.numbers.add(number);
        break;
      }
      done++;
    }
    if (done > 0) progress.retried.splice(0, done);
    for (const [to, { numbers }] of progress.failed) if (numbers.size === 0) progress.failed.delete(to);
    this.#send(box, progress);
  }

  /** Sends one dead letter. Returns false if that is impossible now; then it continues when the body was read, or with the next reconciliation. */
  #sendOne(box: DeadLetterBox, progress: Progress, deadLetter: PendingDeadLetter, retry: Retry | undefined): boolean {
    if (progress.bodies.isReading) return false;
    const router = this.#deps.router();
    const found = router && progress.bodies.find(deadLetter);
    if (router === undefined || found === undefined) {
      if (!progress.bodies.isReading) this.#held.set(box.queue, 0);
      return false;
    }
    const { number, reason, timeMs, failure } = deadLetter;
    const { content, more, stackTrace } = found;
    progress.inFlight.set(number, undefined);
    if (retry !== undefined) progress.again.set(number, retry.probe);
    const outgoing = {
      source: box.queue,
      number,
      config: this.#configOf(box),
      reason,
      timeMs: this.#deps.machine.dayTimes.dayMs(timeMs),
      failure,
      hasConsumers: this.#deps.machine.hasConsumers(box.queue),
      stackTrace,
      content,
      more,
    };
    const { state, to } = retry?.isPostponed
      ? router.postpone(outgoing, POSTPONED_MS, progress.done)
      : router.send(outgoing, progress.done);
    if (state === 'full' && this.#isAside(progress, to)) {
      this.#onFailure(box, progress, number, to);
      return true;
    }
    if (state === 'closed' || state === 'full') {
      progress.inFlight.delete(number);
      progress.again.delete(number);
      this.#held.set(box.queue, 0);
      return false;
    }
    if (progress.inFlight.has(number)) progress.inFlight.set(number, to);
    if (progress.fullSinceMs.size > 0) progress.fullSinceMs.delete(to);
    progress.bodies.sent(number);
    return true;
  }

  /** Whether the target has accepted nothing for a time after which dead letters for other targets may pass. */
  #isAside(progress: Progress, to: QueueId | undefined): boolean {
    const nowMs = this.#deps.monotonicMs();
    return nowMs - progress.fullSinceMs.getOrInsertComputed(to, () => nowMs) >= ASIDE_AFTER_MS;
  }

  #onFailure(box: DeadLetterBox, progress: Progress, number: number, refusal: Refusal): void {
    const tried = progress.again.get(number);
    progress.again.delete(number);
    progress.inFlight.delete(number);
    if (!this.#held.has(box.queue)) this.#held.set(box.queue, 0);
    if (progress.aside.has(tried)) return;
    const failed = progress.failed.getOrInsertComputed(refusal, () => ({ numbers: new Set(), retryMs: 0 }));
    failed.numbers.add(number);
    if (tried !== undefined) failed.retryMs = this.#deps.monotonicMs() + RETRY_MS;
  }

  #onResult(box: DeadLetterBox, progress: Progress, { number, result, homes, noRoute }: SendResult): void {
    if (this.#courses.get(box.queue) !== progress) return;
    const end = this.#endOf(box, result, noRoute);
    if (end === undefined) {
      this.#onFailure(
        box,
        progress,
        number,
        result === 'no-exchange' ? NO_EXCHANGE : (noRoute ?? progress.inFlight.get(number)),
      );
    } else {
      // A retried dead letter was delivered, so those after it are tried at once.
      const tried = progress.again.get(number);
      if (tried !== undefined) {
        tried.retryMs = 0;
        progress.pauseMs = 0;
        if (this.#held.has(box.queue)) this.#held.set(box.queue, 0);
      }
      progress.again.delete(number);
      progress.inFlight.delete(number);
      this.#ends.add(box.queue, end, number);
      for (const home of homes) this.#homesOf(progress)?.add(home);
    }
    const isEnd = result === 'delivered' || result === 'dropped' || result === 'cycle';
    const isStuck = end === undefined && !isEnd && result !== 'interrupted';
    const isAnyLeft = progress.failed.size + box.aside.size > 0;
    this.#setProblem(box, progress, isStuck ? result : isAnyLeft ? progress.problem : undefined);
  }

  #setProblem(box: DeadLetterBox, progress: Progress, problem: DeadLetterProblem | undefined): void {
    if (problem === progress.problem) return;
    progress.problem = problem;
    this.#deps.onProblem(box, problem);
  }

  /** Tells the homes which dead letters will not be sent again, so that they can forget them. */
  #notifyHomes(box: DeadLetterBox, progress: Progress): void {
    const through = box.firstNumber - 1;
    if (through < progress.toldThrough + REPORT_EVERY) return;
    progress.toldThrough = through;
    const moves = this.#deps.machine.movesOf(box.queue);
    if (moves !== undefined) this.#deps.router()?.over({ source: box.queue, moves, through }, this.#homesOf(progress)!);
  }

  /** Undefined while this node has no incarnation. */
  #homesOf({ homes }: Progress): Set<Home> | undefined {
    const router = this.#deps.router();
    if (router !== undefined && !homes.has(router)) homes.set(router, new Set());
    return router && homes.get(router);
  }

  /** Returns how the dead letter ended; undefined if it must be sent again. `noRoute`: the routing key, if no queue matches it. */
  #endOf(box: DeadLetterBox, result: DeadLetterResult, noRoute: string | undefined): DeadLetterEnd | undefined {
    if (result === 'delivered') return DeadLetterEnd.delivered;
    if (result === 'cycle') return DeadLetterEnd.cycle;
    if (result === 'dropped') return DeadLetterEnd.dropped;
    if (result === 'interrupted') return undefined;
    const { autoDelete, exclusive, deadLetter } = this.#configOf(box);
    const { atMostOnce, declared = 0 } = deadLetter!;
    if (atMostOnce) return DeadLetterEnd.dropped;
    // A deleted temporary queue will not get a route any more.
    const isLost = (autoDelete || exclusive) && this.#isDeleted(box) && (declared & DeadLetterArgument.strategy) === 0;
    return isLost && (result === 'no-exchange' || noRoute !== undefined) ? DeadLetterEnd.dropped : undefined;
  }
}

/** Dead letters of one cause that are tried at a time while all fail: different ones each time, because one number may stand for several refusals. */
const TRIED_MAX = 4;
/** Dead letters of one cause that are tried at a time after one of them was delivered. */
const FLOWING_MAX = 1_000;

/** A queue that accepts nothing, or a routing key without a queue. Undefined: a refusal that all dead letters share. */
type Refusal = QueueId | string | undefined;
/** Without their exchange, all dead letters wait like those with one routing key. */
const NO_EXCHANGE: Refusal = '';

/** The number under which `AsideDeadLetters` stores dead letters with this refusal. */
const causeOf = (refusal: QueueId | string): number =>
  (typeof refusal === 'string' ? hashOf(refusal) : refusal) % ASIDE_CAUSES;

/** Dead letters that are tried again together. */
interface Probe {
  readonly numbers: Set<number>;
  /** The monotonic time of the next attempt. 0 after one of the dead letters was delivered. */
  retryMs: number;
}

interface AsideProbe extends Probe {
  /** The number of the dead letter that was tried last. */
  passed: number;
}

/** Finds out when dead letters that were set aside can be delivered: a few of each cause are tried, and the others follow. */
class AsideProbes {
  readonly #probes = new Map<number, AsideProbe>();

  /** Yields the dead letters whose turn it is. The next turn is after `pauseMs`, or as soon as one of them was delivered. */
  *due({ aside }: DeadLetterBox, nowMs: number, pauseMs: number): Generator<Probe> {
    for (const cause of aside.causes) {
      const create = () => ({ numbers: new Set<number>(), retryMs: Number.NEGATIVE_INFINITY, passed: 0 });
      const probe = this.#probes.getOrInsertComputed(cause, create);
      if (nowMs < probe.retryMs || probe.numbers.size > 0) continue;
      const max = probe.retryMs === 0 ? FLOWING_MAX : TRIED_MAX;
      probe.retryMs = nowMs + pauseMs;
      if (aside.from(probe.passed + 1, cause) === undefined) probe.passed = 0;
      while (probe.numbers.size < max) {
        const deadLetter = aside.from(probe.passed + 1, cause);
        if (deadLetter === undefined) break;
        probe.passed = deadLetter.number;
        probe.numbers.add(deadLetter.number);
      }
      yield probe;
    }
  }

  has(probe: Probe | undefined): boolean {
    return probe !== undefined && 'passed' in probe;
  }
}

/** Finished dead letters are reported to the shard together, after this time, in commands that fit into an entry. */
const REPORT_MS = 5;
const REPORTED_MAX = 10_000;

interface DeadLetterEndsDependencies {
  /** Asks the shard to remove these dead letters; returns false if that cannot be proposed now. */
  readonly report: (queue: QueueId, how: DeadLetterEnd, numbers: readonly number[]) => boolean;
  readonly after: Clock['after'];
}

/** Collects dead letters that are finished, until the shard has been told. */
class DeadLetterEnds {
  readonly #deps: DeadLetterEndsDependencies;
  readonly #ends = new Map<QueueId, Map<DeadLetterEnd, number[]>>();
  #isReporting = false;

  constructor(deps: DeadLetterEndsDependencies) {
    this.#deps = deps;
  }

  clear(): void {
    this.#ends.clear();
  }

  add(queue: QueueId, end: DeadLetterEnd, number: number): void {
    const ends = this.#ends.getOrInsertComputed(queue, () => new Map<DeadLetterEnd, number[]>());
    ends.getOrInsertComputed(end, () => []).push(number);
    if (this.#isReporting) return;
    this.#isReporting = true;
    this.#deps.after(REPORT_MS, () => {
      this.#isReporting = false;
      this.report();
    });
  }

  report(): void {
    for (const [queue, ends] of this.#ends) {
      for (const [how, numbers] of ends) {
        while (numbers.length > 0 && this.#deps.report(queue, how, numbers.slice(0, REPORTED_MAX))) {
          numbers.splice(0, REPORTED_MAX);
        }
        if (numbers.length === 0) ends.delete(how);
      }
      if (ends.size === 0) this.#ends.delete(queue);
    }
  }
}

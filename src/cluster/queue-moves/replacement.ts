import { shardOf } from '../../broker/records/topology-records.ts';
import { ExpiringCache } from '../../lib/brief-memory.ts';
import { type Clock, pause } from '../../lib/clock.ts';
import type { QueueId } from '../../lib/ids.ts';
import type { MoveRefusal } from '../membership/refusals.ts';
import type { Replicas } from '../node-session/replicas.ts';
import { type NodeCalls, SHORT_TIMEOUT_MS } from '../peers/node-calls.ts';
import type { ReplicatedShard } from '../shard/replicated-shard.ts';

/** The time between two checks of something that soon changes. */
const CHECK_MS = 5;
/** The time for which the request of an operator waits for its effect. Most moves and changes take less than a second. */
export const REQUEST_TIMEOUT_MS = 5_000;
/** After a failed attempt, publishes to the queue are not held again for this many times as long as they were held. */
const BACKOFF_FACTOR = 20;
/** The maximum of that time. An attempt lasts longer than two seconds if it waits for a node that has failed, which says nothing about the next one. */
const BACKOFF_MS_MAX = 40_000;
/** The maximum number of queues that back off. A policy can change the partitions of all queues at once. Beyond it, the oldest are tried again too early. */
const BACKING_OFF_MAX = 100_000;

/** The steps with which a queue gets another shard (R33), or another number of partitions (R34). */
export interface Replacement<Mark> {
  readonly queue: QueueId;
  /** Looks for a reason to refuse while publishes go on. */
  readonly check: () => Promise<MoveRefusal | undefined>;
  /** Has all nodes hold their publishes to the queue, and returns their last commands. Undefined: a node does not answer. */
  readonly hold: () => Promise<readonly Mark[] | undefined>;
  /** Hands the queue over, unless commands of a node have not arrived yet (`publishes`). */
  readonly handOver: (marks: readonly Mark[]) => Promise<MoveRefusal | undefined>;
  /** The time in which they have to arrive. */
  readonly arriveMs: number;
  /** Has all nodes send what they hold to the shards in which the queue still is. */
  readonly release: () => unknown;
}

export interface ReplacerDependencies {
  readonly replicas: Replicas;
  readonly calls: NodeCalls;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
}

/** Replaces the shards in which queues take messages. Publishes to a queue wait only from `hold` to the end of `handOver`, or to `release`. */
export class Replacer {
  readonly #deps: ReplacerDependencies;
  /** The times from which publishes to queues may be held again. */
  readonly #backoffUntilMs = new ExpiringCache<number, QueueId>(0, BACKING_OFF_MAX);

  constructor(deps: ReplacerDependencies) {
    this.#deps = deps;
  }

  /** Returns undefined when the queue has been handed over. */
  async replace<Mark>(to: Replacement<Mark>): Promise<MoveRefusal | undefined> {
    const { clock } = this.#deps;
    const found = await to.check();
    // Publishes would wait for a silent node.
    if (found !== undefined || (await this.all('groups', null)) === undefined) return found ?? 'unreachable';
    const sinceMs = clock.monotonicMs();
    const marks = await to.hold();
    const handOver = () => to.handOver(marks!);
    const refusal = marks ? await this.insist(handOver, one => one === 'publishes', to.arriveMs) : 'unreachable';
    if (refusal === undefined) return undefined;
    await to.release();
    this.backOff(to.queue, Math.min((clock.monotonicMs() - sinceMs) * BACKOFF_FACTOR, BACKOFF_MS_MAX));
    return refusal;
  }

  /** Whether publishes to the queue were held in vain a short time ago. */
  isBackingOff(queue: QueueId): boolean {
    return this.#backoffUntilMs.get(queue, this.#deps.clock.monotonicMs()) !== undefined;
  }

  backOff(queue: QueueId, forMs: number): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const untilMs = Math.max(nowMs + forMs, this.#backoffUntilMs.get(queue, nowMs) ?? 0);
    this.#backoffUntilMs.set(queue, untilMs, nowMs, untilMs - nowMs);
  }

  /** Repeats an attempt while the reason for its refusal may soon be gone. */
  async insist(
    attempt: () => Promise<MoveRefusal | undefined>,
    isBrief: (refusal: MoveRefusal) => boolean,
    forMs: number,
    pauseMs = CHECK_MS,
  ): Promise<MoveRefusal | undefined> {
    const { clock } = this.#deps;
    const untilMs = clock.monotonicMs() + forMs;
    for (;;) {
      const refusal = await attempt();
      if (refusal === undefined || !isBrief(refusal) || clock.monotonicMs() >= untilMs) return refusal;
      await pause(clock, pauseMs);
    }
  }

  /** Returns whether this became so in time. */
  async until(isSo: () => boolean, forMs: number): Promise<boolean> {
    const check = async () => (isSo() ? undefined : 'busy');
    return (await this.insist(check, () => true, forMs)) === undefined;
  }

  /** The shard of a queue or partition, if this node leads it. */
  ledShard(queue: QueueId): ReplicatedShard | undefined {
    const { replicas } = this.#deps;
    const record = replicas.metadata.machine.topology.queueById(queue);
    const group = record && shardOf(record);
    const shard = group && replicas.shard(group);
    return shard?.driver.isServing === true ? shard : undefined;
  }

  /** Asks all running nodes. Undefined: one of them does not answer. */
  async all<Answer>(name: string, asked: unknown): Promise<readonly Answer[] | undefined> {
    const { members } = this.#deps.replicas.metadata.machine;
    const running = members.list().filter(({ id }) => members.currentIncarnation(id) !== undefined);
    const answers = await Promise.all(
      running.map(({ id }) => this.#deps.calls.call(id, name, asked, SHORT_TIMEOUT_MS)),
    );
    return answers.includes(undefined) ? undefined : (answers as Answer[]);
  }
}

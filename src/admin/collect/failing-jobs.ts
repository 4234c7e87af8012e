import { failureIn, SEVERAL } from '../../broker/operators/problem.ts';
import type { QueueNumbers } from '../../broker/operators/queue-statistics.ts';
import { placesOf, type QueueRecord } from '../../broker/records/topology-records.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { ShardLeaderRole } from '../../cluster/shard/shard-leader-role.ts';
import type { QueueId } from '../../lib/ids.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { trackedIdOf } from '../../message/properties.ts';
import { isShovelTag } from '../../message/shovel-tags.ts';
import type { QueuedMessage } from '../../queue/views/browse.ts';
import type { ClusterQuestions } from '../rows/cluster-questions.ts';
import { type DueWork, REPORTED_MAX, ROUND_MS, STALLED_MS, TRIED_MS } from './due-work.ts';
import type { Holders } from './holders.ts';
import { readBlocks } from './message-blocks.ts';
import { firstMessages, isRepeated, REPEATED_MIN, type RepeatedJob } from './repeated-jobs.ts';

/**
 * A queue whose jobs only fail is busy, so its deliveries are no sign of progress. The leader compares the totals of the
 * queue in each round. A series of failures begins with a round that has failures and no acknowledgement. It ends with an
 * acknowledgement, a pause or an open circuit, or when the failed jobs are gone.
 *
 * The totals also count messages that return at a graceful shutdown, and do not tell jobs apart. So during a series, the
 * leader reads the recorded failures of the first messages. Other queues cost one comparison in each round.
 */

/** The number of queues between two turns of the event loop, if their messages are read (R10). */
const READ_PER_TURN = 20;
/** The maximum number of consumers that are asked for their last reason. */
const ASKED_MAX = 20;
/** Failures are recorded to the second. */
const SECOND_MS = 1_000;

export interface FailingJobsDependencies {
  readonly questions: Pick<ClusterQuestions, 'lists'>;
  readonly holders: Pick<Holders, 'of'>;
  readonly nextTurn: () => Promise<void>;
}

type Totals = ReturnType<typeof totalsOf>;

const totalsOf = (numbers: Partial<QueueNumbers>) => {
  const { settled = 0, returned = 0, rejected = 0, deliveryLimit = 0, moved = 0, purged = 0, cancelled = 0 } = numbers;
  return { settled, returned, givenUp: rejected + deliveryLimit, removed: moved + purged + cancelled };
};

/** Failures with no success between them. Durations are counted in rounds. */
interface Series {
  /** Shard time before the first failure. */
  readonly sinceMs: number;
  /** The acknowledgements of all partitions of the queue. */
  settled: number | undefined;
  givenUp: number;
  ageMs: number;
  /** The age at the last failure. */
  triedMs: number;
  reason: string | undefined;
}

/** A queue that has ever had a failure, in one round. */
interface Sample extends Totals {
  /** Shard time. */
  readonly atMs: number;
  series?: Series | undefined;
  /** Whether a job may have failed very often. */
  mayRepeat?: boolean;
}

interface Samples {
  readonly atMs: number;
  readonly queues: Map<QueueId, Sample>;
}

/** A queue or a partition, with its last two samples. */
interface Compared {
  readonly leader: ShardLeaderRole;
  readonly id: QueueId;
  readonly whole: QueueRecord;
  readonly before: Sample;
  readonly now: Sample;
}

/** Finds the queues led by this node whose jobs only fail, and single jobs that fail again and again. */
export class FailingJobs {
  readonly #node: ClusterNode;
  readonly #deps: FailingJobsDependencies;
  #samples = new Map<ShardLeaderRole, Samples>();
  /** The number of reasons for which this round may still ask other nodes. */
  #questionsLeft = 0;
  repeated: readonly RepeatedJob[] = [];

  constructor(node: ClusterNode, deps: FailingJobsDependencies) {
    this.#node = node;
    this.#deps = deps;
  }

  /** Called once in each round. */
  async *list(): AsyncGenerator<DueWork> {
    const earlier = this.#samples;
    const repeated: RepeatedJob[] = [];
    this.#samples = new Map();
    this.#questionsLeft = REPORTED_MAX;
    for (const leader of [...this.#node.shardLeaders()]) {
      if (!leader.isServing) continue;
      for (const [i, queue] of this.#sample(leader, earlier.get(leader)).entries()) {
        if (i % READ_PER_TURN === 0) await this.#deps.nextTurn();
        const { id, before, now } = queue;
        const counts = leader.machine.queueCounts(id);
        if (counts === undefined || counts.pausedSinceMs !== undefined || counts.circuitOpenSinceMs !== undefined)
          continue;
        const { messages, isCut } = firstMessages(leader.machine, id);
        const job = messages.find(isRepeated);
        now.mayRepeat = job !== undefined;
        if (job !== undefined && repeated.length < REPORTED_MAX) repeated.push(await this.#describe(queue, job));
        if (now.settled === before.settled) yield* this.#followSeries(queue, messages, isCut);
      }
      await this.#deps.nextTurn();
    }
    this.repeated = repeated;
  }

  /** Returns the queues whose messages must be read. */
  #sample(leader: ShardLeaderRole, earlier: Samples | undefined): Compared[] {
    const { machine, timeMs: atMs } = leader;
    const { topology } = this.#node.replicas.metadata.machine;
    const queues = new Map<QueueId, Sample>();
    const found: Compared[] = [];
    this.#samples.set(leader, { atMs, queues });
    for (const id of machine.queueIds()) {
      const traffic = machine.queueTraffic(id)!;
      const endings = machine.queueEndings(id)!;
      if (traffic.returned + endings.rejected + endings.deliveryLimit === 0) continue;
      const now: Sample = { ...totalsOf({ ...traffic, ...endings }), atMs };
      queues.set(id, now);
      const known = earlier?.queues.get(id);
      const isFirstFailure = known === undefined && earlier !== undefined && !machine.hasMoved(id);
      const before = isFirstFailure ? { ...totalsOf({}), atMs: earlier.atMs } : (known ?? now);
      const hasFailed = now.returned !== before.returned || now.givenUp !== before.givenUp;
      now.mayRepeat = now.returned >= REPEATED_MIN && (hasFailed || known?.mayRepeat !== false);
      const mayOnlyFail = now.settled === before.settled && (hasFailed || known?.series !== undefined);
      const record = now.mayRepeat || mayOnlyFail ? topology.queueById(id) : undefined;
      if (record !== undefined)
        found.push({ leader, id, whole: topology.queueById(record.partOf ?? id) ?? record, before, now });
    }
    return found;
  }

  async *#followSeries(queue: Compared, messages: readonly QueuedMessage[], isCut: boolean): AsyncGenerator<DueWork> {
    const { leader, id, whole, before, now } = queue;
    const { consumers = [] } = leader.machine.browser.explain(id, ASKED_MAX) ?? {};
    // A webhook has a report of its own.
    if (consumers.length > 0 && consumers.every(({ tag }) => isShovelTag(tag))) return;
    const series = before.series ?? newSeries(before.atMs);
    const failed = messages.filter(({ failure }) => failure && failure.timeMs > series.sinceMs - SECOND_MS);
    const [last] = failed.toSorted((a, b) => b.failure!.timeMs - a.failure!.timeMs);
    const isLastNew = last !== undefined && last.failure!.timeMs > before.atMs - SECOND_MS;
    // Delayed messages may hide the failing ones.
    const isHidden = isCut && messages.every(({ restsUntilMs }) => restsUntilMs !== undefined);
    const hasRequeued = now.returned !== before.returned && (isLastNew || isHidden);
    const hasGivenUp = now.givenUp !== before.givenUp;
    if (hasRequeued || hasGivenUp) series.triedMs = series.ageMs;
    else if (before.series === undefined) return;
    const isQuiet = series.ageMs - series.triedMs >= STALLED_MS;
    if (last === undefined && !hasGivenUp && (isQuiet || now.removed !== before.removed)) return;

    const { settled = 0, ready = 0, behind = 0 } = await this.#numbersOf(queue);
    if (settled > (series.settled ?? settled)) return;
    series.settled = Math.max(settled, series.settled ?? 0);
    series.givenUp += now.givenUp - before.givenUp;
    series.ageMs += ROUND_MS;
    now.series = series;
    const failedAndReady = failed.filter(({ isReady }) => isReady).length;
    const isInTheWay = failed.some(({ restsUntilMs }) => restsUntilMs === undefined);
    const doOthersWait = isInTheWay ? ready > failedAndReady : last ? behind > 0 : isHidden && ready > 1;
    const triedMs = doOthersWait || failed.length + series.givenUp >= SEVERAL ? series.triedMs : 0;
    if (isLastNew) series.reason = last.failure!.reason || `requeued by ${last.failure!.worker}, which gave no reason`;
    else if (hasGivenUp && triedMs >= TRIED_MS && this.#questionsLeft-- > 0) {
      // The queue keeps no reason of a job that has left it.
      const connectionOf = await this.#deps.holders.of(consumers);
      series.reason = consumers.map(one => connectionOf(one)?.lastReason).find(Boolean) ?? series.reason;
    }
    const { vhost, name } = whole;
    const told = series.reason ?? (series.givenUp > 0 ? 'rejected by a consumer that gave no reason' : undefined);
    const about = { kind: 'jobs', vhost, name, id: `${id} ${series.sinceMs}`, done: 0 } as const;
    yield {
      ...about,
      triedMs,
      reason: 'every attempt has failed',
      ...failureIn({ vhost, queues: [name] }, 'last', told),
    };
  }

  async #describe({ leader, whole }: Compared, { body, returns, failure }: QueuedMessage): Promise<RepeatedJob> {
    const [block] = await readBlocks(leader.bodies, [body], 0, 0);
    return {
      vhost: whole.vhost,
      queue: whole.name,
      failures: returns,
      id: block && trackedIdOf(decodeMessageBlock(block).properties),
      reason: failure?.reason,
      hasDeadLetterExchange: this.#node.replicas.metadata.machine.settings.of(whole).deadLetter !== undefined,
    };
  }

  /** The numbers of all partitions. They are missing if a leader does not answer. */
  async #numbersOf({ leader: { machine }, id, whole, now }: Compared): Promise<Partial<QueueNumbers>> {
    if (placesOf(whole).length === 1) return { ...machine.queueCounts(id), settled: now.settled };
    return (await this.#deps.questions.lists.queueStatistics([whole.id])).get(whole.id) ?? {};
  }
}

const newSeries = (sinceMs: number): Series => ({
  sinceMs,
  settled: undefined,
  givenUp: 0,
  ageMs: 0,
  triedMs: 0,
  reason: undefined,
});

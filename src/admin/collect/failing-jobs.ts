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
import type { IdleConsumer } from '../../queue/views/explain.ts';
import type { ClusterQuestions } from '../rows/cluster-questions.ts';
import { type DueWork, REPORTED_MAX, ROUND_MS, STALLED_MS, TRIED_MS } from './due-work.ts';
import type { Holders } from './holders.ts';
import { EXPLAINED_MAX } from './leader-answers.ts';
import { readBlocks } from './message-blocks.ts';
import { type FirstMessages, firstMessages, isRepeated, REPEATED_MIN, type RepeatedJob } from './repeated-jobs.ts';

/**
 * A queue whose jobs only fail is busy, so its deliveries are no sign of progress. The leader compares the totals of the
 * queue in each round. A series of failures begins with a round that has failures and no acknowledgement. It ends with an
 * acknowledgement, a pause or an open circuit, or when the failed jobs are gone.
 *
 * The totals also count messages that return at a graceful shutdown, and do not tell jobs apart. So during a series, the
 * leader reads the recorded failures of the first messages. A release, as in AMQP 1.0, leaves no record; it shows as a
 * return while the consumers have stayed the same. Other queues cost one comparison in each round.
 */

/** The number of queues between two turns of the event loop, if their messages are read (R10). */
const READ_PER_TURN = 20;
/** The maximum number of consumers that are asked for their last reason. */
const ASKED_MAX = 20;
/** Failures are recorded to the second. */
const SECOND_MS = 1_000;

const REQUEUED = 'requeued';
const RELEASED = 'requeued without counting as a failure';
const REJECTED = 'rejected by a consumer that gave no reason';

export interface FailingJobsDependencies {
  readonly questions: Pick<ClusterQuestions, 'lists'>;
  readonly holders: Pick<Holders, 'of'>;
  readonly nextTurn: () => Promise<void>;
}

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
interface Sample {
  readonly settled: number;
  readonly returned: number;
  /** Jobs that were rejected, or have reached the delivery limit. */
  readonly givenUp: number;
  /** Jobs that operators or clients have removed. */
  readonly removed: number;
  /** Shard time. */
  readonly atMs: number;
  series?: Series | undefined;
  /** From the last round that has looked at the consumers: see `takersOf`. */
  takers?: string | undefined;
  /** Whether a job may have failed very often. */
  mayRepeat: boolean;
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
        const first = firstMessages(leader.machine, id);
        const job = first.messages.find(isRepeated);
        now.mayRepeat = job !== undefined;
        if (job !== undefined && repeated.length < REPORTED_MAX) repeated.push(await this.#describe(queue, job));
        if (now.settled === before.settled) yield* this.#followSeries(queue, first);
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
      const known = earlier?.queues.get(id);
      const now: Sample = sampleOf(traffic, endings, atMs, known?.takers);
      queues.set(id, now);
      const isFirstFailure = known === undefined && earlier !== undefined && !machine.hasMoved(id);
      const before = isFirstFailure ? sampleOf({}, {}, earlier.atMs) : (known ?? now);
      const hasFailed = now.returned !== before.returned || now.givenUp !== before.givenUp;
      now.mayRepeat = now.returned >= REPEATED_MIN && (hasFailed || known?.mayRepeat !== false);
      const mayOnlyFail = now.settled === before.settled && (hasFailed || known?.series !== undefined);
      const record = now.mayRepeat || mayOnlyFail ? topology.queueById(id) : undefined;
      if (record !== undefined)
        found.push({ leader, id, whole: topology.queueById(record.partOf ?? id) ?? record, before, now });
    }
    return found;
  }

  async *#followSeries(queue: Compared, first: FirstMessages): AsyncGenerator<DueWork> {
    const { leader, id, whole, before, now } = queue;
    const { consumers = [] } = leader.machine.browser.explain(id, EXPLAINED_MAX) ?? {};
    // A webhook has a report of its own.
    if (consumers.length > 0 && consumers.every(({ tag }) => isShovelTag(tag))) return;
    now.takers = takersOf(queue, consumers);
    const series = before.series ?? newSeries(before.atMs);
    const requeued = requeueReason(queue, first);
    const hasGivenUp = now.givenUp !== before.givenUp;
    const recorded = first.messages.filter(message => hasFailedSince(message, series.sinceMs));
    const isGone = series.ageMs - series.triedMs >= STALLED_MS || now.removed !== before.removed;
    if (requeued !== undefined || hasGivenUp) series.triedMs = series.ageMs;
    else if (before.series === undefined || (recorded.length === 0 && isGone)) return;

    const numbers = await this.#numbersOf(queue);
    const { settled = series.settled } = numbers;
    if (series.settled !== undefined && settled !== series.settled) return;
    series.settled = settled;
    series.givenUp += now.givenUp - before.givenUp;
    series.ageMs += ROUND_MS;
    series.reason = requeued ?? series.reason;
    now.series = series;
    const failed = series.reason === RELEASED ? first.messages.filter(({ returns }) => returns > 0) : recorded;
    const counts = failed.length + series.givenUp >= SEVERAL || doOthersWait(failed, first, numbers);
    const triedMs = counts ? series.triedMs : 0;
    const isReasonMissing = requeued === undefined ? hasGivenUp : requeued === REQUEUED;
    if (isReasonMissing && triedMs >= TRIED_MS) series.reason = (await this.#lastReasonOf(consumers)) ?? series.reason;
    const { vhost, name } = whole;
    const failure = failureIn({ vhost, queues: [name] }, 'last', series.reason ?? REJECTED);
    const reason = 'every attempt has failed';
    yield { kind: 'jobs', vhost, name, id: `${id} ${series.sinceMs}`, done: 0, triedMs, reason, ...failure };
  }

  /** The nodes of consumers also know the reasons of jobs that have left the queue, or are out of sight. */
  async #lastReasonOf(consumers: readonly IdleConsumer[]): Promise<string | undefined> {
    if (this.#questionsLeft-- <= 0) return undefined;
    const asked = consumers.slice(0, ASKED_MAX);
    const connectionOf = await this.#deps.holders.of(asked);
    return asked.map(one => connectionOf(one)?.lastReason).find(Boolean);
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

const sampleOf = (
  { settled = 0, returned = 0 }: Partial<QueueNumbers>,
  { rejected = 0, deliveryLimit = 0, moved = 0, purged = 0, cancelled = 0 }: Partial<QueueNumbers>,
  atMs: number,
  takers?: string,
): Sample => ({
  settled,
  returned,
  givenUp: rejected + deliveryLimit,
  removed: moved + purged + cancelled,
  atMs,
  takers,
  mayRepeat: false,
});

const newSeries = (sinceMs: number): Series => ({
  sinceMs,
  settled: undefined,
  givenUp: 0,
  ageMs: 0,
  triedMs: 0,
  reason: undefined,
});

const hasFailedSince = ({ failure }: QueuedMessage, timeMs: number): boolean =>
  failure !== undefined && failure.timeMs > timeMs - SECOND_MS;

/** Changes when a consumer comes or goes, a cancelled one returns messages, or a client takes single ones. */
function takersOf({ leader: { machine }, id }: Compared, consumers: readonly IdleConsumer[]): string {
  const heldByOthers = consumers.reduce((left, { unacked }) => left - unacked, machine.queueCounts(id)?.unacked ?? 0);
  const addresses = consumers.map(({ node, incarnation, consumer }) => [node, incarnation, consumer]);
  return `${machine.queueTraffic(id)?.got} ${heldByOthers} ${addresses}`;
}

/** Why consumers have requeued jobs since the last round. Undefined: they have not, or have only shut down. */
function requeueReason({ before, now }: Compared, { messages, areAllDelayed }: FirstMessages): string | undefined {
  if (now.returned === before.returned) return undefined;
  const failures = messages.flatMap(message => (hasFailedSince(message, before.atMs) ? message.failure! : []));
  const [last] = failures.sort((a, b) => b.timeMs - a.timeMs);
  if (last !== undefined) return last.reason || `requeued by ${last.worker}, which gave no reason`;
  if (areAllDelayed) return REQUEUED;
  return now.takers === before.takers ? RELEASED : undefined;
}

function doOthersWait(
  failed: readonly QueuedMessage[],
  { areAllDelayed }: FirstMessages,
  { ready = 0, behind = 0 }: Partial<QueueNumbers>,
): boolean {
  // One of the ready messages may be the failing one.
  if (failed.length === 0) return areAllDelayed && ready > 1;
  // A delayed job holds up only its group.
  if (failed.every(({ restsUntilMs }) => restsUntilMs !== undefined)) return behind > 0;
  return ready > failed.filter(({ isReady }) => isReady).length;
}

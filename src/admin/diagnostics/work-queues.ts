/**
 * Lists the queues that hold jobs, and counts their jobs by state. A queue and its dead-letter queue share one row. A broker cannot tell a
 * job from another message, so every queue is listed except streams, dead-letter queues, and queues that belong to one client.
 */
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { deadLetterQueues } from '../../broker/operators/dead-letter-queues.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { isCeleryBroadcast, isCeleryDelayQueue } from '../../broker/topology/celery.ts';
import type { WorkQueue } from '../../http-api/work-queues.ts';
import type { Clock } from '../../lib/clock.ts';
import type { QueueId } from '../../lib/ids.ts';
import { CachedResponse } from '../lists/cached-response.ts';
import { bindingRowsOfQueue } from '../lists/topology-rows.ts';
import { countJobs, lengthOf } from '../messages/job-counts.ts';
import type { Messages } from '../messages/messages.ts';
import type { QueueRow } from '../rows/cluster-queries.ts';
import { FailedJobCounter } from './failed-jobs.ts';
import type { FailedQueues } from './failed-queues.ts';

/** A queue is listed higher if one of its jobs has been waiting or running for this long. */
const OLD_MS = 60_000;
/** Loops over queues yield to the event loop after this many queues (design rule R10). */
const STEPS_PER_TURN = 500;
const MQTT_SESSION = 'mqtt-subscription-';
/** The prefix of the queue names that the broker generates. */
const GENERATED = 'amq.gen-';
const REPLIES = /(?<![a-z])repl(y|ies)(?![a-z])/i;

export interface WorkQueuesDependencies {
  readonly gateway: Pick<ClusterGateway, 'topology' | 'settings' | 'router'>;
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs'>;
  readonly nextTurn: () => Promise<void>;
  readonly failed: Pick<FailedQueues, 'ends' | 'deadLetters'>;
  readonly messages: Pick<Messages, 'failures'>;
  readonly queueRows: (queues: readonly QueueRecord[]) => Promise<(queue: QueueRecord) => QueueRow>;
}

/** Maps each queue to its dead-letter queue, and back. */
export interface Pairs {
  readonly deadLetterQueueOf: ReadonlyMap<QueueId, QueueRecord>;
  /** For each dead-letter queue, the queues whose failed jobs it keeps. */
  readonly sourcesOf: ReadonlyMap<QueueId, readonly QueueRecord[]>;
}

/** What is known about the dead-letter queues that several queues share. The keys are from `keyOf`. */
interface Shares {
  /** For each source queue, the number of its dead letters. */
  readonly byQueue: ReadonlyMap<string, number>;
  /** The dead-letter queues that were read to their end. */
  readonly read: ReadonlySet<string>;
}

const keyOf = (vhost: string, name: string): string => JSON.stringify([vhost, name]);

export class WorkQueues {
  readonly #deps: WorkQueuesDependencies;
  readonly #pairs: CachedResponse<Pairs>;
  readonly #counter: FailedJobCounter;
  readonly #shares: CachedResponse<Shares>;

  constructor(deps: WorkQueuesDependencies) {
    this.#deps = deps;
    this.#pairs = new CachedResponse(deps.clock, () => this.#pair());
    // Leave out no reason: expired and dropped messages count, too, as they do in the length of an unshared dead-letter queue.
    this.#counter = new FailedJobCounter(deps.messages, deps.clock, new Set());
    this.#shares = new CachedResponse(deps.clock, () => this.#countShares());
  }

  pairs(): Promise<Pairs> {
    return this.#pairs.get();
  }

  /** Returns only the work queues among `queues`. */
  async among(queues: readonly QueueRecord[]): Promise<QueueRecord[]> {
    const pairs = await this.pairs();
    const found: QueueRecord[] = [];
    for (const [i, queue] of queues.entries()) {
      if ((i + 1) % STEPS_PER_TURN === 0) await this.#deps.nextTurn();
      if (!pairs.sourcesOf.has(queue.id) && this.#isForWork(queue, pairs)) found.push(queue);
    }
    return found;
  }

  /** Returns the greatest age among the work queues in `waitingSince`, which has a time for each queue or partition; 0 if there is none. */
  async oldestJobAgeMs(waitingSince: Iterable<readonly [QueueId, sinceMs: number]>): Promise<number> {
    const { gateway, clock } = this.#deps;
    const times = new Map<QueueRecord, number>();
    for (const [id, sinceMs] of waitingSince) {
      const partition = gateway.topology.queueById(id);
      const queue = partition && gateway.topology.queue(partition.vhost, partition.name);
      if (queue !== undefined) times.set(queue, Math.min(sinceMs, times.get(queue) ?? sinceMs));
    }
    const queues = times.size === 0 ? [] : await this.among([...times.keys()]);
    const nowMs = clock.wallMs();
    return queues.reduce((ageMs, queue) => Math.max(ageMs, Math.round(nowMs - times.get(queue)!)), 0);
  }

  /** Counts the jobs of these queues. Returns a function that builds the list row for one of the queues. */
  async rows(queues: readonly QueueRecord[]): Promise<(queue: QueueRecord) => WorkQueue> {
    const { gateway, clock, queueRows } = this.#deps;
    const { deadLetterQueueOf, sourcesOf } = await this.pairs();
    const ends = [...new Set(queues.flatMap(({ id }) => deadLetterQueueOf.get(id) ?? []))];
    const rowOf = await queueRows([...queues, ...ends]);
    const lengthIn = (end: QueueRecord): number | undefined => {
      const { counts } = rowOf(end);
      return counts && lengthOf(counts);
    };
    const isShared = (end: QueueRecord): boolean => sourcesOf.get(end.id)!.length > 1;
    const shares = ends.some(end => isShared(end) && lengthIn(end)) ? await this.#shares.get() : undefined;
    const failedOf = ({ vhost, name }: QueueRecord, end: QueueRecord): number | undefined => {
      const length = lengthIn(end);
      if (!length || !isShared(end)) return length;
      const share = shares!.byQueue.get(keyOf(vhost, name));
      if (share !== undefined) return Math.min(length, share);
      return shares!.read.has(keyOf(vhost, end.name)) ? 0 : undefined;
    };
    const nowMs = clock.wallMs();
    return queue => {
      const { counts } = rowOf(queue);
      const end = deadLetterQueueOf.get(queue.id);
      const deadLetters = end && failedOf(queue, end);
      const jobs = counts && countJobs(counts, deadLetters);
      const { failed } = jobs ?? { failed: deadLetters };
      const sinceMs = counts?.waitingSinceMs;
      const isFailing = jobs === undefined || jobs.retrying + (failed ?? 0) > 0;
      return {
        vhost: queue.vhost,
        name: queue.name,
        state: counts === undefined ? 'down' : counts.pausedSinceMs === undefined ? 'running' : 'paused',
        ...(jobs && {
          waiting: jobs.waiting,
          running: jobs.running,
          retrying: jobs.retrying,
          scheduled: jobs.scheduled,
          workers: counts.consumers,
        }),
        ...(failed !== undefined && { failed }),
        ...(counts?.onHold && { on_hold: counts.onHold }),
        ...(sinceMs !== undefined && { waiting_since: Math.round(sinceMs) }),
        rank: isFailing ? 0 : nowMs - (sinceMs ?? nowMs) > OLD_MS ? 1 : 2,
        ...(end && { dead_letter_queue: end.name }),
        ...(end && isShared(end) && { shares_dead_letter_queue: true }),
        tracked: gateway.settings.of(queue).track !== undefined,
        has_history: gateway.settings.historyOf(queue) !== undefined,
      };
    };
  }

  /** Reads each shared dead-letter queue, even one with consumers, and counts its messages by the queue from which they came. */
  async #countShares(): Promise<Shares> {
    const { sourcesOf, deadLetterQueueOf } = await this.pairs();
    const ends = [...new Set(deadLetterQueueOf.values())].filter(({ id }) => sourcesOf.get(id)!.length > 1);
    const rowOf = await this.#deps.queueRows(ends);
    const filled = ends.flatMap(record => {
      const { counts } = rowOf(record);
      return counts !== undefined && lengthOf(counts) > 0 ? [{ record, counts }] : [];
    });
    const jobs = await this.#counter.count(filled);
    const byQueue = new Map(jobs.map(({ vhost, queue, count, unread }) => [keyOf(vhost, queue), count + unread]));
    const read = jobs.flatMap(({ vhost, heldBy, count, unread }) =>
      count > 0 && unread === 0 ? heldBy.map(name => keyOf(vhost, name)) : [],
    );
    return { byQueue, read: new Set(read) };
  }

  #isForWork(queue: QueueRecord, { deadLetterQueueOf }: Pairs): boolean {
    const { topology, settings } = this.#deps.gateway;
    const { id, name, exclusiveOwner, autoDelete, arguments: given } = queue;
    // A queue with `x-expires` and no dead-letter queue is probably a client's queue for replies.
    const expires = given.has('x-expires') && !deadLetterQueueOf.has(id);
    if (exclusiveOwner !== undefined || autoDelete || expires || settings.of(queue).stream) return false;
    if (name.startsWith(MQTT_SESSION) || name.startsWith(GENERATED) || isCeleryDelayQueue(name)) return false;
    const sources = bindingRowsOfQueue(topology, queue).map(({ source }) => source);
    // Skip a reply queue: its name says so, it is bound only to the default exchange, and it has no dead-letter queue. A Celery task
    // queue with such a name has another binding, and a job queue has a dead-letter queue.
    if (REPLIES.test(name) && sources.length === 1 && !deadLetterQueueOf.has(id)) return false;
    return !sources.some(isCeleryBroadcast);
  }

  async #pair(): Promise<Pairs> {
    const { failed, nextTurn } = this.#deps;
    const { sources } = await failed.deadLetters.ways();
    const sourcesOf = new Map<QueueId, QueueRecord[]>();
    // Map each list of source queues to the queues that its dead letters can reach. Source queues with the same dead-letter settings share
    // one list object, so the list can be the key.
    const endsOf = new Map<readonly QueueRecord[], QueueRecord[]>();
    for (const end of await this.#withoutWorkers(await failed.ends(), sources)) {
      sourcesOf.set(end.id, []);
      for (const queues of sources.get(end) ?? []) endsOf.getOrInsertComputed(queues, () => []).push(end);
    }
    const deadLetterQueueOf = new Map<QueueId, QueueRecord>();
    let steps = 0;
    for (const [queues, ends] of endsOf) {
      for (const queue of queues) {
        if (++steps % STEPS_PER_TURN === 0) await nextTurn();
        const end = ends.length === 1 ? ends[0]! : (this.#routedEnd(queue, sourcesOf) ?? ends[0]!);
        if (end.id === queue.id) continue;
        deadLetterQueueOf.set(queue.id, end);
        sourcesOf.get(end.id)!.push(queue);
      }
    }
    // Drop the candidates to which no queue was assigned above. They are listed as ordinary queues, not as dead-letter queues.
    for (const [end, queues] of sourcesOf) if (queues.length === 0) sourcesOf.delete(end);
    return { deadLetterQueueOf, sourcesOf };
  }

  /**
   * Returns `ends` without the queues that have consumers and get dead letters only from queues with a message TTL. That is the usual
   * pattern for delaying messages, so these messages have not failed.
   */
  async #withoutWorkers(
    ends: readonly QueueRecord[],
    sources: ReadonlyMap<QueueRecord, readonly (readonly QueueRecord[])[]>,
  ): Promise<readonly QueueRecord[]> {
    const { gateway, queueRows } = this.#deps;
    const delays = (queue: QueueRecord): boolean => {
      const { messageTtlMs, track } = gateway.settings.of(queue);
      return messageTtlMs !== undefined && track === undefined;
    };
    const delayed = ends.filter(end => sources.get(end)?.every(queues => queues.length > 0 && queues.every(delays)));
    const rowOf = await queueRows(delayed);
    const worked = new Set(delayed.filter(end => rowOf(end).counts?.consumers));
    return ends.filter(end => !worked.has(end));
  }

  /**
   * Returns the queue among `ends` to which the dead letters of `queue` are routed. If `queue` has no dead-letter routing key, the routing
   * keys of its bindings are tried.
   */
  #routedEnd(queue: QueueRecord, ends: ReadonlyMap<QueueId, unknown>): QueueRecord | undefined {
    const { gateway } = this.#deps;
    const { exchange, routingKey } = gateway.settings.of(queue).deadLetter ?? {};
    const keys = routingKey ?? bindingRowsOfQueue(gateway.topology, queue).map(row => row.routingKey);
    return [keys]
      .flat()
      .flatMap(key => deadLetterQueues(gateway, queue.vhost, { exchange, routingKey: key }))
      .find(({ id }) => ends.has(id));
  }
}

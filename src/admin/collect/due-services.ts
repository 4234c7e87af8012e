import { failureIn } from '../../broker/operators/problem.ts';
import type { ScheduleRow } from '../../broker/operators/schedule-row.ts';
import type { Parameter } from '../../broker/policies/parameter-records.ts';
import { locationsOf, type QueueRecord } from '../../broker/records/topology-records.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { SCHEDULE, scheduleConsent, scheduleOf } from '../../service-definitions/schedule/definition.ts';
import type { DueTimes } from '../../service-definitions/schedule/due-times.ts';
import { progressIn, progressOf } from '../../service-definitions/schedule/progress.ts';
import { ownQueueOf } from '../../service-definitions/shovel/own-queue.ts';
import { tasksIn } from '../../service-definitions/task.ts';
import type { Management } from '../management.ts';
import type { ShovelStatus } from '../parameters/shovel-administration.ts';
import type { ClusterQueries } from '../rows/cluster-queries.ts';
import { hasUnacked, waitsForRoom } from './due-in-shards.ts';
import { type DueWork, STALLED_MS } from './due-work.ts';

/** Schedules that are read without a pause. Each takes up to 0.5 ms (R10). */
const SCHEDULES_PER_TURN = 10;
const UNREPORTED = 'no node runs it';

export interface DueServicesDependencies {
  /** Undefined while the node has no place in the cluster. */
  readonly management: () => Services | undefined;
  readonly queries: Pick<ClusterQueries, 'ask' | 'running'>;
  readonly nextTurn: () => Promise<void>;
}

type Services = Pick<Management, 'shovels' | 'federation' | 'queueRows'>;

/** The first run of a schedule after a time. It is cached, because there may be thousands of schedules. */
interface NextRun {
  readonly times: DueTimes;
  readonly skipsMissed: boolean;
  afterMs: number;
  dueMs: number;
}

/** Lists the due work of the services of the whole cluster. Their definitions say what must run, and the nodes only add counters. */
export class DueServices {
  readonly #node: ClusterNode;
  readonly #deps: DueServicesDependencies;
  /** By the consent to the schedule. Undefined: its definition is invalid. */
  #nextRuns = new Map<string, NextRun | undefined>();

  constructor(node: ClusterNode, deps: DueServicesDependencies) {
    this.#node = node;
    this.#deps = deps;
  }

  async *list(): AsyncGenerator<DueWork> {
    const management = this.#deps.management();
    if (management === undefined || !this.#isWatching) return;
    yield* this.#schedules();
    yield* this.#shovels(management);
    yield* this.#links(management);
    yield* this.#tasks();
  }

  /** The leader of group 0 watches the services. */
  get #isWatching(): boolean {
    const { replicas, nodeSession } = this.#node;
    return nodeSession?.mayRoute() === true && replicas.metadata.driver.isServing;
  }

  /** A schedule is due from the time of its first run that is neither published nor stored as done, and from a failed run until one is published. */
  async *#schedules(): AsyncGenerator<DueWork> {
    const { parameters } = this.#node.replicas.metadata.machine;
    const defined = parameters.list().filter(({ component }) => component === SCHEDULE);
    const known = this.#nextRuns;
    this.#nextRuns = new Map();
    if (defined.length === 0) return;
    const nowMs = this.#node.members.wallMs();
    const rows = new Map<string, ScheduleRow>();
    for (const row of await this.#deps.queries.running('schedules')) rows.set(keyOf(row), row);
    for (const [i, parameter] of defined.entries()) {
      if (i % SCHEDULES_PER_TURN === 0) await this.#deps.nextTurn();
      const agreement = scheduleConsent.of(parameter, parameters);
      if (agreement === undefined) continue;
      const { vhost = '', name } = parameter;
      const key = `${keyOf(parameter)} ${agreement.text}`;
      const next = known.has(key) ? known.get(key) : nextRunOf(parameter, agreement.atMs);
      this.#nextRuns.set(key, next);
      if (next === undefined) continue;
      const row = rows.get(keyOf(parameter));
      if (row?.failingSinceMs !== undefined) {
        // A skipped run is not repeated, so one attempt is enough.
        yield { kind: 'schedule', vhost, name, done: row.failingSinceMs, reason: row.trouble, triedMs: STALLED_MS };
        continue;
      }
      const skippedMs = next.skipsMissed && row !== undefined ? row.throughMs : 0;
      const storedMs = progressOf(parameters, vhost, progressIn(agreement));
      const afterMs = Math.max(agreement.atMs, storedMs, row?.lastMs ?? 0, skippedMs);
      if (afterMs < next.afterMs || afterMs >= next.dueMs) {
        next.afterMs = afterMs;
        next.dueMs = next.times.next(afterMs) ?? Number.POSITIVE_INFINITY;
      }
      if (next.dueMs > nowMs) continue;
      yield { kind: 'schedule', vhost, name, done: row && next.dueMs, reason: row ? row.trouble : UNREPORTED };
    }
  }

  /** A shovel is due unless it is connected and has nothing to transfer. This includes webhooks and database outboxes. */
  async *#shovels(management: Services): AsyncGenerator<DueWork> {
    const idle: [DueWork, QueueRecord][] = [];
    const failing: ShovelStatus[] = [];
    for (const shovel of await management.shovels.list()) {
      const { vhost, name, state, reason, definition, run } = shovel;
      if (state === 'paused' || state === 'terminated') continue;
      const { push, outbox, table, pending = 0 } = run ?? {};
      // An open circuit and rows that wait are problems of their own.
      if ((state !== 'starting' && (push?.restingCount ?? 0) > 0) || outbox?.oldestMs !== undefined) continue;
      if (state !== 'starting' && push?.failing !== undefined) failing.push(shovel);
      // A call that fails is no standstill: see `#failingWebhooks`.
      const done = run && run.forwarded + (push?.failedCalls ?? 0);
      const work = { kind: 'shovel', vhost, name, done, reason: run ? reason : UNREPORTED } as const;
      if (state !== 'running') yield work;
      else if (pending > 0) yield { ...work, stepMs: definition!.destination.push?.timeoutMs };
      else if (table === undefined) {
        const source = this.#localSource(shovel);
        if (source !== undefined) idle.push([work, source]);
        // Only its reader sees the rows of a table, so it must count them regularly.
      } else yield { ...work, done: outbox?.countedMs };
    }
    const rowOf = await management.queueRows(idle.map(([, source]) => source));
    for (const [work, source] of idle) {
      if ((rowOf(source).counts?.ready ?? 0) > 0 && (await this.#hasMessagesFor(source))) yield work;
    }
    yield* this.#failingWebhooks(management, failing);
  }

  /** A webhook whose last call has failed is due while its queue has messages, and for a minute after it has given one up. */
  async *#failingWebhooks(management: Services, webhooks: readonly ShovelStatus[]): AsyncGenerator<DueWork> {
    const { topology } = this.#node.replicas.metadata.machine;
    const found = webhooks.flatMap(({ vhost, name, run }) => {
      const { queueVhost = vhost, queue = '', failing } = run!.push!;
      const source = topology.queue(queueVhost, queue);
      return source === undefined ? [] : [{ vhost, name, source, done: run!.forwarded, ...failing! }];
    });
    const rowOf = await management.queueRows(found.map(({ source }) => source));
    for (const { source, reason, hasGivenUp, ...work } of found) {
      const { counts } = rowOf(source);
      if (counts === undefined || counts.pausedSinceMs !== undefined || counts.circuitOpenSinceMs !== undefined)
        continue;
      if (counts.ready + counts.unacked + counts.resting === 0 && !hasGivenUp) continue;
      const failure = failureIn({ vhost: source.vhost, queues: [source.name] }, 'last', reason);
      yield { ...work, kind: 'shovel', id: 'calls', reason: 'every call has failed', ...failure };
    }
  }

  /** Undefined unless the shovel takes all messages of one known queue of this cluster. */
  #localSource({ vhost, name, definition, run }: ShovelStatus): QueueRecord | undefined {
    const { addresses, queue = run?.push?.queue ?? ownQueueOf({ vhost, name }, definition!) } = definition!.source;
    const [address, other] = addresses;
    if (address?.kind !== 'local' || other !== undefined || definition!.bridge !== undefined) return undefined;
    return queue === undefined ? undefined : this.#node.replicas.metadata.machine.topology.queue(address.vhost, queue);
  }

  async #hasMessagesFor(source: QueueRecord): Promise<boolean> {
    const asked = locationsOf(source).map(location =>
      this.#deps.queries.ask('explanation', { ...location, isPart: true }, {}),
    );
    const partitions = await Promise.all(asked);
    // New messages of a moved queue may wait until consumers have finished the earlier ones.
    if (source.previous !== undefined && partitions.some(partition => partition && hasUnacked(partition))) return false;
    const waiting = partitions.filter(partition => !partition?.waiting.every(({ reason }) => reason === 'delay'));
    return waiting.length > 0 && waiting.every(partition => partition !== undefined && waitsForRoom(partition));
  }

  /** The messages in an upstream queue wait on purpose until consumers here need them. Those of an upstream exchange do not. */
  async *#links({ federation }: Services): AsyncGenerator<DueWork> {
    for (const { id, vhost, link, state, reason, run } of await federation.list()) {
      const waiting = (run?.pending ?? 0) + (link.type === 'exchange' ? (run?.waiting ?? 0) : 0);
      if (state === 'paused' || (state === 'running' && waiting === 0)) continue;
      const name = `${link.type} ${link.name} from upstream ${link.upstream.name}`;
      yield { kind: 'link', vhost, name, id, done: run?.forwarded, reason: run ? reason : UNREPORTED };
    }
  }

  /** A task is due until it has ended. Its lowest rate is one message per second. */
  async *#tasks(): AsyncGenerator<DueWork> {
    const tasks = tasksIn(this.#node.replicas.metadata.machine.parameters).filter(({ end }) => end === undefined);
    const rows = tasks.length === 0 ? [] : await this.#deps.queries.running('jobs');
    for (const { vhost, id } of tasks) {
      const row = rows.find(one => one.id === id && one.vhost === vhost);
      // A search may find nothing for a long time, so its steps count, too.
      const done = row && (row.done ?? 0) + (row.state === 'blocked' ? 0 : row.steps);
      yield { kind: 'task', vhost, name: id, done, reason: row ? row.reason : UNREPORTED };
    }
  }
}

const keyOf = ({ vhost, name }: Pick<Parameter, 'vhost' | 'name'>): string => JSON.stringify([vhost, name]);

function nextRunOf(schedule: Parameter, beginMs: number): NextRun | undefined {
  const parsed = scheduleOf(schedule);
  if (!parsed.ok) return undefined;
  const definition = parsed.value;
  return { times: definition.dueTimes(beginMs), skipsMissed: definition.missed === 'none', afterMs: 0, dueMs: 0 };
}

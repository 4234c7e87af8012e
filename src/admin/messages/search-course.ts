import { isStream } from '../../broker/arguments/queue-type.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { QueuePosition } from '../../broker/operators/queued-message.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { delayQueue } from '../../broker/topology/delay-queues.ts';
import { inPages } from '../lists/pages.ts';
import type { ClusterQueries, QueueRow } from '../rows/cluster-queries.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** The last hour of all histories is searched first, then older messages, because most users search for recent ones. */
const AGES_MS = [0, HOUR_MS, DAY_MS, 7 * DAY_MS, Number.POSITIVE_INFINITY];

/** Places where a message can be, in the order of the search. */
const STAGES = ['failed', 'queue', 'delayed', ...AGES_MS.slice(1).map(() => 'past' as const)] as const;
export type Stage = (typeof STAGES)[number];

/** The position at which a search continues. */
export interface SearchCursor {
  readonly begunMs: number;
  /** Ids of the queues that had failed messages when the search began. They are searched first. */
  readonly failed: readonly number[];
  readonly stage: number;
  /** The id of the next queue. Queues are searched in ascending order of their ids. */
  readonly queue: number;
  /** The next message in `queue`. Undefined for the first one. */
  readonly from: QueuePosition | undefined;
}

/** A queue to search, or the messages that an exchange delays. */
export interface SearchTarget {
  readonly stage: Stage;
  /** The position at which the search continues if it stops before this target. */
  readonly place: SearchCursor;
  readonly queue: QueueRecord;
  /** For `past`, the time in which the messages were stored. */
  readonly sinceMs: number | undefined;
  readonly untilMs: number | undefined;
  /** Whether no leader answers for the queue. */
  readonly isSilent: boolean;
}

export interface SearchCourseDependencies {
  readonly gateway: Pick<ClusterGateway, 'topology' | 'settings'>;
  /** See `FailedQueues`. */
  readonly failed: { all(): Promise<readonly Pick<QueueRecord, 'vhost' | 'name'>[]> };
  readonly queries: Pick<ClusterQueries, 'shards'>;
  readonly queueRows: (queues: readonly QueueRecord[]) => Promise<(queue: QueueRecord) => QueueRow>;
  readonly nextTurn: () => Promise<void>;
}

/** Whether the caller may see the messages of a queue, or those that an exchange delays. */
export type MaySee = (kind: 'queue' | 'exchange', record: QueueRecord) => boolean;

/** The cursor names the dead-letter queues that are searched first. Further ones are searched with all other queues. */
const FAILED_FIRST_MAX = 50;

/** Returns the position at which a search begins. */
export async function searchStart(
  { gateway, failed }: Pick<SearchCourseDependencies, 'gateway' | 'failed'>,
  begunMs: number,
): Promise<SearchCursor> {
  const queues = (await failed.all()).flatMap(({ vhost, name }) => gateway.topology.queue(vhost, name)?.id ?? []);
  return {
    begunMs: Math.floor(begunMs),
    failed: queues.slice(0, FAILED_FIRST_MAX),
    stage: 0,
    queue: 0,
    from: undefined,
  };
}

/**
 * Lists the remaining targets from `start` on, without empty queues. A result with only a position reports progress, because finding the
 * next queue with messages takes time in a large cluster.
 */
export async function* searchCourse(
  deps: SearchCourseDependencies,
  start: SearchCursor,
  vhost: string | undefined,
  maySee: MaySee,
): AsyncGenerator<SearchTarget | Pick<SearchTarget, 'place'>> {
  for (let stage = start.stage; stage < STAGES.length; stage++) {
    const name = STAGES[stage]!;
    const isBegun = stage === start.stage;
    const placeOf = (queue: QueueRecord): SearchCursor => {
      const from = isBegun && queue.id === start.queue ? start.from : undefined;
      return { ...start, stage, queue: queue.id, from };
    };
    const isWanted = filterFor(deps, name, start);
    const all = queuesOf(deps, name, vhost);
    for await (const page of inPages(isBegun ? all.filter(({ id }) => id >= start.queue) : all, deps.nextTurn)) {
      yield { place: placeOf(page[0]!) };
      const queues = page.filter(queue => isWanted(queue) && maySee(name === 'delayed' ? 'exchange' : 'queue', queue));
      const rowOf = name === 'delayed' || queues.length === 0 ? undefined : await deps.queueRows(queues);
      for (const queue of queues) {
        const counts = rowOf?.(queue).counts;
        if (counts !== undefined && countIn(name, queue, counts) === 0) continue;
        const isSilent = rowOf !== undefined && counts === undefined;
        yield { stage: name, place: placeOf(queue), queue, ...timesOf(stage, start.begunMs), isSilent };
      }
    }
  }
}

/** Returns the stage of a search at this position. Its messages were stored at `sinceMs` or later. */
export function stageAt({ stage, begunMs }: SearchCursor): Pick<SearchTarget, 'stage' | 'sinceMs'> {
  return { stage: STAGES[stage]!, sinceMs: timesOf(stage, begunMs).sinceMs };
}

function timesOf(stage: number, begunMs: number): Pick<SearchTarget, 'sinceMs' | 'untilMs'> {
  const age = stage - STAGES.indexOf('past');
  if (age < 0) return { sinceMs: undefined, untilMs: undefined };
  const [youngest, oldest] = [AGES_MS[age]!, AGES_MS[age + 1]!];
  return {
    sinceMs: Number.isFinite(oldest) ? begunMs - oldest : undefined,
    // There is no upper limit, because the clock of the shard may be ahead.
    untilMs: youngest === 0 ? undefined : begunMs - youngest,
  };
}

const countIn = (stage: Stage, { arguments: table }: QueueRecord, counts: NonNullable<QueueRow['counts']>): number =>
  stage === 'past' && !isStream(table) ? (counts.historyMessages ?? 0) : counts.ready + counts.unacked + counts.resting;

/** Returns the queues in ascending order of their ids. */
function queuesOf(
  { gateway: { topology }, queries }: SearchCourseDependencies,
  stage: Stage,
  vhost: string | undefined,
): QueueRecord[] {
  const inOrder = (queues: QueueRecord[]): QueueRecord[] => queues.sort((a, b) => a.id - b.id);
  if (stage !== 'delayed') return inOrder(topology.shownQueues(vhost));
  const shards = queries.shards();
  const exchanges = topology.exchanges(vhost).filter(({ vhost: of, name }) => topology.exchange(of, name)?.delays);
  return inOrder(exchanges.flatMap(record => shards.map(shard => delayQueue(record, shard))));
}

function filterFor(
  { gateway: { settings } }: SearchCourseDependencies,
  stage: Stage,
  { failed }: SearchCursor,
): (queue: QueueRecord) => boolean {
  if (stage === 'delayed') return () => true;
  if (stage === 'past') return queue => isStream(queue.arguments) || settings.historyOf(queue) !== undefined;
  const first = new Set<number>(failed);
  return ({ id, arguments: table }) => !isStream(table) && first.has(id) === (stage === 'failed');
}

const FORM = /^(\d{1,15})-(\d)-(\d{1,16})-(?:(\d{1,3})\.(\d{1,15}))?-((?:\d{1,16}\.){0,100})$/;

/** Returns the position as a text, which clients send to continue. */
export const searchCursorText = ({ begunMs, stage, queue, from, failed }: SearchCursor): string =>
  `${begunMs}-${stage}-${queue}-${from ? `${from.priority}.${from.position}` : ''}-${failed.map(id => `${id}.`).join('')}`;

export function parseSearchCursor(text: string): SearchCursor | undefined {
  const [, begunMs, stage, queue, priority, position, failed] = FORM.exec(text) ?? [];
  if (failed === undefined || Number(stage) >= STAGES.length) return undefined;
  return {
    begunMs: Number(begunMs),
    stage: Number(stage),
    queue: Number(queue),
    from: position === undefined ? undefined : { priority: Number(priority), position: Number(position) },
    failed: failed.split('.').filter(Boolean).map(Number),
  };
}

import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { searchIn } from '../../broker/operators/message-search.ts';
import { partitionOfPosition } from '../../broker/operators/partition-positions.ts';
import { hasOwnTime, queuedJobState } from '../../broker/operators/queued-jobs.ts';
import type { QueuedMessageRow, QueuePosition } from '../../broker/operators/queued-message.ts';
import { redriveTarget } from '../../broker/operators/redrive-target.ts';
import type { Result } from '../../broker/port/broker.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import type { Doubts } from '../../http-api/doubts.ts';
import { STAYS } from '../../http-api/dry-runs.ts';
import type { QueuedJobState } from '../../http-api/job-states.ts';
import { utf8Decode } from '../../lib/bytes.ts';
import type { Clock } from '../../lib/clock.ts';
import { succeeded } from '../../lib/result.ts';
import { jobIdOf } from '../../message/job-id.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { keyIn } from '../../message/own-id.ts';
import { decodeProperties } from '../../message/properties.ts';
import { publishTimeIn } from '../../message/publish-time.ts';
import {
  placed,
  type RedriveKind,
  type RedriveRequest,
  WANTED_MAX,
} from '../../service-definitions/requests/redrive-request.ts';
import type { StatesGateway } from '../messages/message-states.ts';
import { type AskingDependencies, queryLeader } from '../messages/query-leader.ts';
import { filterWarnings } from './filter-warnings.ts';
import { type KeyedArrival, withTakenKeys } from './taken-keys.ts';

/** The maximum number of matching messages on one page of a dry run. */
const PAGE_MAX = 2_000;

export interface DryRunPage {
  /** The request with which the real operation would start. */
  readonly request: RedriveRequest;
  readonly shown: string;
  readonly warnings: readonly string[];
  readonly messages: number;
  readonly states: { readonly [State in QueuedJobState]?: number };
  /** For each reason, the number of matching messages that the operation would skip. */
  readonly stays: Readonly<Record<string, number>>;
  /** The jobs that the operation would move, delete or retry. */
  readonly taken: readonly { readonly row: QueuedMessageRow; readonly state: QueuedJobState }[];
  readonly doubts: Doubts | undefined;
  readonly next: QueuePosition | undefined;
}

interface Fate {
  readonly state: QueuedJobState;
  /** Why the operation would skip the job. */
  readonly stays?: string | undefined;
  readonly arrival?: KeyedArrival;
}

export interface DryRunDependencies extends AskingDependencies {
  readonly gateway: StatesGateway & Pick<ClusterGateway, 'parameters'>;
  readonly clock: Pick<Clock, 'after' | 'wallMs' | 'monotonicMs'>;
}

/**
 * Counts the jobs that a bulk operation would move, delete or retry, on the page of messages that begins at `from`. It runs the operation's
 * search, and changes nothing.
 */
export async function dryRunPage(
  deps: DryRunDependencies,
  {
    kind,
    source,
    request,
    shown,
  }: {
    readonly kind: RedriveKind;
    readonly source: QueueRecord;
    readonly request: RedriveRequest;
    readonly shown: string;
  },
  from: QueuePosition | undefined,
): Promise<Result<DryRunPage>> {
  const { places: positions, count = Number.POSITIVE_INFINITY } = placed(request);
  const search = { ...searchIn(request), isCertain: kind === 'delete' };
  // A real deletion first cuts the matches to `count`, and then skips the running jobs among them. The dry run must do the same.
  const isCut = kind === 'delete' && request.count !== undefined;
  const page = await queryLeader(deps, 'found-messages', source, {
    search,
    places: isCut ? positions?.slice(0, count) : positions,
    from,
    through: request.throughParts?.[partitionOfPosition(from?.position ?? 0)] ?? request.through,
    countMax: isCut ? WANTED_MAX : PAGE_MAX,
    bytesMax: 0,
  });
  if (!page.ok) return page;
  const [timeHeader, nowMs] = [deps.gateway.settings.deliveryTimeHeader(source), deps.clock.wallMs()];
  const fateOf = (row: QueuedMessageRow): Fate => {
    const { exchange, routingKey, properties } = decodeMessageBlock(row.block);
    const known = decodeProperties(properties)!;
    const state = queuedJobState(row, known, source.name);
    if (state === 'running') return { state, stays: STAYS.running };
    if (kind === 'delete') return { state };
    if (kind === 'retry')
      return { state, stays: hasOwnTime(row, known, timeHeader, nowMs) ? STAYS.ownTime : undefined };
    const origin = { exchange: utf8Decode(exchange), routingKey: utf8Decode(routingKey) };
    const destination = redriveTarget(deps.gateway, { ...request, vhost: source.vhost }, known, origin);
    if (typeof destination === 'string') return { state, stays: destination };
    const key = keyIn(known.messageId, known.headers);
    if (key === undefined) return { state };
    const [id, publishedMs] = [jobIdOf(known.messageId!), publishTimeIn(known.headers)];
    return { state, arrival: { target: destination.target, key, id, publishedMs } };
  };
  const states: { [State in QueuedJobState]?: number } = {};
  const stays: Record<string, number> = {};
  const taken: DryRunPage['taken'][number][] = [];
  const { rows } = page.value;
  const fates = (isCut ? rows.slice(0, count) : rows).map(row => ({ row, ...fateOf(row) }));
  const leftOut = await withTakenKeys(
    deps.gateway,
    fates.flatMap(({ arrival }) => arrival ?? []),
  );
  if (!leftOut.ok) return leftOut;
  for (const { row, state, stays: own, arrival } of fates) {
    if (taken.length === count) break;
    const why =
      arrival && leftOut.value.has(arrival)
        ? STAYS[arrival.publishedMs === undefined ? 'keyTaken' : 'superseded']
        : own;
    if (why !== undefined) stays[why] = (stays[why] ?? 0) + 1;
    else {
      states[state] = (states[state] ?? 0) + 1;
      taken.push({ row, state });
    }
  }
  const { doubts, next } = page.value;
  const warnings = filterWarnings(kind, request, nowMs);
  const messages = taken.length;
  return succeeded({
    request,
    shown,
    warnings,
    messages,
    taken,
    states,
    stays,
    doubts,
    next: messages === count ? undefined : next,
  });
}

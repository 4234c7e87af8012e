import type { LeaderQuery, RequestOf, ResponseOf } from '../../broker/operators/leader-queries.ts';
import { joinedMessageGroups } from '../../broker/operators/long-message-groups.ts';
import {
  partitionOfPosition,
  positionInPartition,
  positionInQueue,
  positionsInPartition,
} from '../../broker/operators/partition-positions.ts';
import { summaryOfPartitions } from '../../broker/operators/queue-summary.ts';
import type { FoundPage, QueuedPage, QueuePosition } from '../../broker/operators/queued-message.ts';

/** Asks the leader of one partition. */
type AskPartition<Name extends LeaderQuery> = (
  partition: number,
  request: RequestOf<Name>,
) => Promise<ResponseOf<Name> | undefined>;

type CombinedResponses = {
  readonly [Name in LeaderQuery]?: (
    count: number,
    request: RequestOf<Name>,
    ask: AskPartition<Name>,
  ) => Promise<ResponseOf<Name> | undefined>;
};

/** Combines the responses of the `count` partitions of a queue with `x-parts` (R34). Such a queue has no use for the other queries. */
export const RESPONSES_OF_PARTITIONS: CombinedResponses = {
  messages: pageOfPartitions<'messages'>,
  'found-messages': pageOfPartitions<'found-messages'>,
  'failure-groups': pageOfPartitions<'failure-groups'>,
  'known-ids': async (count, { from }, ask) => {
    const partition = partitionOfPosition(from);
    // The partition has ended since the last page. The backup notices that, and reads the ids again.
    if (partition >= count) return { ids: [], next: undefined };
    const page = await ask(partition, { from: positionInPartition(from) });
    return page && { ...page, next: nextIn(partition, count, page.next) };
  },
  'long-groups': longGroups,
  'queue-mark': async (count, request, ask) => {
    const summaries = await askAll(count, partition => ask(partition, request));
    return summaries && summaryOfPartitions(summaries);
  },
  'last-publish': async (count, request, ask) => {
    const responses = await askAll(count, partition => ask(partition, request));
    const [last] = responses?.flatMap(response => response.last ?? []).sort((a, b) => b.number - a.number) ?? [];
    return responses && { last };
  },
};

/**
 * Combines the responses of both partitions of a queue that has moved (R33). Positions ascend over them, and the new one can serve all other
 * queries.
 */
export const RESPONSES_OF_MOVED: CombinedResponses = {
  messages: pageOfBoth<'messages'>,
  'found-messages': pageOfBoth<'found-messages'>,
  'failure-groups': pageOfBoth<'failure-groups'>,
  'long-groups': longGroups,
  'queue-mark': async (count, request, ask) => {
    const summaries = await askAll(count, partition => ask(partition, request));
    return summaries && { ...summaryOfPartitions(summaries.toReversed()), parts: undefined, left: summaries[0]!.left };
  },
};

/** The minimum number of groups that each partition lists: a group can be in several partitions, and its messages are added up. */
const GROUPS_MIN = 100;

async function longGroups(
  count: number,
  request: RequestOf<'long-groups'>,
  ask: AskPartition<'long-groups'>,
): Promise<ResponseOf<'long-groups'> | undefined> {
  const asked = { ...request, count: Math.max(GROUPS_MIN, request.count) };
  const counted = (await askAll(count, partition => ask(partition, asked)))?.map(({ found }) => found);
  if (counted === undefined || counted.includes(undefined)) return counted && { found: undefined };
  const { groups, rows } = counted.map(found => found!).reduce(joinedMessageGroups);
  return { found: { groups, rows: rows.slice(0, request.count) } };
}

/** The page of the earlier messages has no `next` only if there are none from the requested place on. */
async function pageOfBoth<Name extends 'messages' | 'found-messages' | 'failure-groups'>(
  _count: number,
  request: RequestOf<Name>,
  ask: AskPartition<Name>,
): Promise<ResponseOf<Name> | undefined> {
  // `through` is an entry in the log of the new shard. The former one gets no new messages.
  const page = await ask(0, { ...request, through: undefined });
  return page === undefined || page.next !== undefined ? page : ask(1, request);
}

/** Undefined if a partition does not respond. */
async function askAll<Response>(
  count: number,
  ask: (partition: number) => Promise<Response | undefined>,
): Promise<Response[] | undefined> {
  const responses = await Promise.all(Array.from({ length: count }, (_, partition) => ask(partition)));
  return responses.includes(undefined) ? undefined : (responses as Response[]);
}

/** The pages of one partition follow those of another. A page may be empty although others follow. */
async function pageOfPartitions<Name extends 'messages' | 'found-messages' | 'failure-groups'>(
  count: number,
  request: RequestOf<Name>,
  ask: AskPartition<Name>,
): Promise<ResponseOf<Name> | undefined> {
  const { from } = request;
  const partition = from === undefined ? 0 : partitionOfPosition(from.position);
  if (partition >= count) return ask(0, { ...request, from: AFTER_ALL });
  const inPartition = from && { ...from, position: positionInPartition(from.position) };
  const places = 'places' in request && request.places ? positionsInPartition(partition, request.places) : undefined;
  const page = (await ask(partition, { ...request, from: inPartition, places })) as
    | (Partial<FoundPage> & QueuedPage)
    | undefined;
  if (page === undefined) return undefined;
  const rows = page.rows?.map(row => ({ ...row, position: positionInQueue(partition, row.position) }));
  const position = nextIn(partition, count, page.next?.position);
  const next = position === undefined ? undefined : { priority: page.next?.priority ?? PRIORITY_MAX, position };
  return { ...page, ...(rows && { rows }), next } as ResponseOf<Name>;
}

/** The position after a page of this partition, which ends at `next`. Undefined: no partition follows. */
function nextIn(partition: number, count: number, next: number | undefined): number | undefined {
  if (next !== undefined) return positionInQueue(partition, next);
  return partition + 1 < count ? positionInQueue(partition + 1, 0) : undefined;
}

/** Each partition begins with its messages of the highest priority. */
const PRIORITY_MAX = 255;

/** A place after all messages. */
export const AFTER_ALL: QueuePosition = { priority: -1, position: 0 };

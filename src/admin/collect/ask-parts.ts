import type { AnswerOf, LeaderQuestion, RequestOf } from '../../broker/operators/leader-questions.ts';
import { joinedMessageGroups } from '../../broker/operators/long-message-groups.ts';
import { partOfPosition, positionInPart, positionInQueue } from '../../broker/operators/part-positions.ts';
import { markOfParts } from '../../broker/operators/queue-mark.ts';
import type { FoundPage, QueuedPage, QueuePlace } from '../../broker/operators/queued-message.ts';

/** Asks the leader of one part. */
type AskPart<Name extends LeaderQuestion> = (
  part: number,
  request: RequestOf<Name>,
) => Promise<AnswerOf<Name> | undefined>;

type WholeAnswers = {
  readonly [Name in LeaderQuestion]?: (
    count: number,
    request: RequestOf<Name>,
    ask: AskPart<Name>,
  ) => Promise<AnswerOf<Name> | undefined>;
};

/** Combines the answers of the `count` parts of a queue with `x-parts` (R34). Such a queue has no use for the other questions. */
export const ANSWERS_OF_PARTS: WholeAnswers = {
  messages: pageOfParts<'messages'>,
  'found-messages': pageOfParts<'found-messages'>,
  'failure-groups': pageOfParts<'failure-groups'>,
  'known-ids': async (count, { from }, ask) => {
    const part = partOfPosition(from);
    // The part has ended since the last page. The backup notices that, and reads the ids again.
    if (part >= count) return { ids: [], next: undefined };
    const page = await ask(part, { from: positionInPart(from) });
    return page && { ...page, next: nextIn(part, count, page.next) };
  },
  'long-groups': longGroups,
  'queue-mark': async (count, request, ask) => {
    const marks = await askAll(count, part => ask(part, request));
    return marks && markOfParts(marks);
  },
  'last-publish': async (count, request, ask) => {
    const answers = await askAll(count, part => ask(part, request));
    const [last] = answers?.flatMap(answer => answer.last ?? []).sort((a, b) => b.number - a.number) ?? [];
    return answers && { last };
  },
};

/**
 * Combines the answers of both parts of a queue that has moved (R33). Positions ascend over them, and the new one knows the answers to all other
 * questions.
 */
export const ANSWERS_OF_MOVED: WholeAnswers = {
  messages: pageOfBoth<'messages'>,
  'found-messages': pageOfBoth<'found-messages'>,
  'failure-groups': pageOfBoth<'failure-groups'>,
  'long-groups': longGroups,
  'queue-mark': async (count, request, ask) => {
    const marks = await askAll(count, part => ask(part, request));
    return marks && { ...markOfParts(marks.toReversed()), parts: undefined, left: marks[0]!.left };
  },
};

/** The minimum number of groups that each part lists: a group can be in several parts, and its messages are added up. */
const GROUPS_MIN = 100;

async function longGroups(
  count: number,
  request: RequestOf<'long-groups'>,
  ask: AskPart<'long-groups'>,
): Promise<AnswerOf<'long-groups'> | undefined> {
  const asked = { ...request, count: Math.max(GROUPS_MIN, request.count) };
  const counted = (await askAll(count, part => ask(part, asked)))?.map(({ found }) => found);
  if (counted === undefined || counted.includes(undefined)) return counted && { found: undefined };
  const { groups, rows } = counted.map(found => found!).reduce(joinedMessageGroups);
  return { found: { groups, rows: rows.slice(0, request.count) } };
}

/** The page of the earlier messages has no `next` only if there are none from the requested place on. */
async function pageOfBoth<Name extends 'messages' | 'found-messages' | 'failure-groups'>(
  _count: number,
  request: RequestOf<Name>,
  ask: AskPart<Name>,
): Promise<AnswerOf<Name> | undefined> {
  const page = await ask(0, request);
  return page === undefined || page.next !== undefined ? page : ask(1, request);
}

/** Undefined if a part does not answer. */
async function askAll<Answer>(
  count: number,
  ask: (part: number) => Promise<Answer | undefined>,
): Promise<Answer[] | undefined> {
  const answers = await Promise.all(Array.from({ length: count }, (_, part) => ask(part)));
  return answers.includes(undefined) ? undefined : (answers as Answer[]);
}

/** The pages of one part follow those of another. A page may be empty although others follow. */
async function pageOfParts<Name extends 'messages' | 'found-messages' | 'failure-groups'>(
  count: number,
  request: RequestOf<Name>,
  ask: AskPart<Name>,
): Promise<AnswerOf<Name> | undefined> {
  const { from } = request;
  const part = from === undefined ? 0 : partOfPosition(from.position);
  if (part >= count) return ask(0, { ...request, from: AFTER_ALL });
  const inPart = from && { ...from, position: positionInPart(from.position) };
  const page = (await ask(part, { ...request, from: inPart })) as (Partial<FoundPage> & QueuedPage) | undefined;
  if (page === undefined) return undefined;
  const rows = page.rows?.map(row => ({ ...row, position: positionInQueue(part, row.position) }));
  const position = nextIn(part, count, page.next?.position);
  const next = position === undefined ? undefined : { priority: page.next?.priority ?? PRIORITY_MAX, position };
  return { ...page, ...(rows && { rows }), next } as AnswerOf<Name>;
}

/** The position after a page of this part, which ends at `next`. Undefined: no part follows. */
function nextIn(part: number, count: number, next: number | undefined): number | undefined {
  if (next !== undefined) return positionInQueue(part, next);
  return part + 1 < count ? positionInQueue(part + 1, 0) : undefined;
}

/** Each part begins with its messages of the highest priority. */
const PRIORITY_MAX = 255;

/** A place after all messages. */
export const AFTER_ALL: QueuePlace = { priority: -1, position: 0 };

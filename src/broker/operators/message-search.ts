import type { Doubts } from '../../http-api/doubts.ts';
import { includesRetrying, type StateFilter } from '../../http-api/job-states.ts';
import { utf8Decode } from '../../lib/bytes.ts';
import { queueId } from '../../lib/ids.ts';
import { FAILURE_TRACE } from '../../message/death-headers.ts';
import { reasonFilter } from '../../message/failure-reason.ts';
import type { FieldTable, FieldValue } from '../../message/field-table.ts';
import {
  failureReasonIn,
  firstKeyOf,
  lastDeathMs,
  lastDeathOf,
  lastDeathReason,
  withoutDeaths,
} from '../../message/first-life.ts';
import { jobIdOf } from '../../message/job-id.ts';
import { isChordPoll, jobNameOf } from '../../message/job-name.ts';
import type { MessageView } from '../../message/message-block.ts';
import { keyIn } from '../../message/own-id.ts';
import { type BasicProperties, decodeProperties } from '../../message/properties.ts';
import { RouteCollector } from '../exchange-types/route-collector.ts';
import { TopicTrie } from '../exchange-types/topic-trie.ts';
import { valueToJson } from '../records/json-arguments.ts';
import { queueDestination } from '../records/topology-records.ts';
import { type FailureKind, RESTORED_ON_HOLD } from './failure-groups.ts';
import { isInState, isOnHold, type Standing, type TrackedState } from './queued-jobs.ts';
import type { StreamRange } from './stream-search.ts';
import { meantPart, textPart } from './text-part.ts';

type FailureCriteria = { readonly [Field in keyof FailureKind]?: FailureKind[Field] | undefined } & {
  /**
   * Whether `reason` must match literally, apart from the placeholder `#`. Otherwise a similar reason may match, too: one with other
   * numbers, or with a cause appended.
   */
  readonly isExact?: boolean | undefined;
};

/** Why a search names a message only perhaps. */
export type Doubt = keyof Doubts;

/** Both ends are included. */
export type TimeSpan = readonly [fromMs: number, toMs: number];

/** Criteria for messages of a queue. An absent field matches every message. */
export interface MessageSearch {
  /**
   * Values of headers as texts. An empty value matches every message with the header. An empty name matches the value in any header, the
   * message id and the correlation id. The name `JOB_ID` matches only the id or the key of the job.
   */
  readonly where?: Readonly<Record<string, string>> | undefined;
  /** Like `where`, but with several values for each header name. One value must match, or all of them if `isCertain` is set. */
  readonly whereAny?: Readonly<Record<string, readonly string[]>> | undefined;
  /** Further searches that a message must match as well. */
  readonly also?: readonly MessageSearch[] | undefined;
  /** The name that the message's job must have, as `jobNameOf` returns it. */
  readonly name?: string | undefined;
  /** The state that the message's job must be in. Only for searches in a queue, not in a queue's history. */
  readonly jobState?: StateFilter | undefined;
  /** A pattern of a topic exchange for the routing key, or for the one before the message was first dead-lettered. */
  readonly key?: string | undefined;
  /** The message was dead-lettered, or published, before this time. */
  readonly beforeMs?: number | undefined;
  /** The message was dead-lettered, or published, at this time or later. */
  readonly afterMs?: number | undefined;
  /** The last reason in `x-death`. */
  readonly reason?: string | undefined;
  /** A part of the body, with the same case. */
  readonly text?: string | undefined;
  /**
   * Matches dead letters by the queue in which they failed, or by their failure reason. If `jobState` is `retrying` or `delayed`, it matches the last
   * failed attempt of a waiting retry instead.
   */
  readonly failure?: FailureCriteria | undefined;
  /**
   * Messages that were purged, dropped or expired. Only for the history of a queue with `x-track`, which must remember them: others may have
   * been done.
   */
  readonly notDone?: boolean | undefined;
  /** Messages in one of these states, like `notDone`. */
  readonly states?: readonly TrackedState[] | undefined;
  /** Messages that a worker with such a name has done, like `notDone`. `*` stands for any text. */
  readonly doneBy?: string | undefined;
  /**
   * `part`: ignores case, and matches parts of values and texts. A value without the name of a header is searched in the whole message,
   * with the reason and the stack trace of its last failure.
   * Releases without this feature find fewer messages, but no others.
   */
  readonly match?: 'part' | undefined;
  /** For a search in a history: if a job has several messages within these offset ranges, only one matches. */
  readonly onceIn?: readonly StreamRange[] | undefined;
  /** Messages other than Celery's polls of chords. */
  readonly withoutPolls?: boolean | undefined;
  /** For a search in a history: leaves out the messages whose jobs are in one of these states. */
  readonly withoutStates?: readonly TrackedState[] | undefined;
  /** The shard time as of which `withoutStates` and the counts by state judge a job. A job that has ended later counts as running. */
  readonly statesAtMs?: number | undefined;
  /** Whether to leave out messages whose match is uncertain (see `Doubt`). Deletions set it. By default, such messages match. */
  readonly isCertain?: boolean | undefined;
  /** The bytes of the properties contain one of these strings. It is fast, because it needs no decoding. */
  readonly inProperties?: readonly string[] | undefined;
}

export interface SoughtMessage {
  readonly routingKey: string;
  readonly properties: BasicProperties;
  readonly body: readonly Uint8Array[];
  /** The times between which the message came to its queue. */
  readonly arrival: TimeSpan;
  /** Whether the message is ready, delayed or with a consumer. Undefined counts as ready. */
  readonly standing?: (Standing & { readonly stackTrace?: string | undefined }) | undefined;
}

/** Converts a message from the form in which it is stored. */
export const soughtIn = (
  { routingKey, properties, body }: MessageView,
  arrival: TimeSpan,
  standing?: SoughtMessage['standing'],
): SoughtMessage => ({
  routingKey: utf8Decode(routingKey),
  properties: decodeProperties(properties)!,
  body: [body],
  arrival,
  standing,
});

/** Stands for the id under which queues track a message, or its key, instead of the name of a header. */
export const JOB_ID = '@id';
/** Only this part of a body is searched. */
export const SEARCHED_BODY_BYTES = 512 * 1024;
const SECOND_MS = 1_000;

const CRITERIA = Object.keys({
  where: 0,
  whereAny: 0,
  also: 0,
  name: 0,
  jobState: 0,
  key: 0,
  beforeMs: 0,
  afterMs: 0,
  reason: 0,
  text: 0,
  match: 0,
  failure: 0,
  notDone: 0,
  states: 0,
  doneBy: 0,
  onceIn: 0,
  withoutPolls: 0,
  withoutStates: 0,
  statesAtMs: 0,
  isCertain: 0,
  inProperties: 0,
} satisfies Record<keyof MessageSearch, 0>) as (keyof MessageSearch)[];

/** Whether there are criteria. Without any, all messages match. */
export function isSearch(search: MessageSearch): boolean {
  const { where = {}, also = [], match: _, isCertain: __, statesAtMs: ___, ...others } = search;
  return (
    Object.keys(where).length > 0 ||
    also.some(isSearch) ||
    CRITERIA.some(name => name in others && others[name as keyof typeof others] !== undefined)
  );
}

/** Copies only the fields of the search. */
export const searchIn = (search: MessageSearch): MessageSearch =>
  Object.fromEntries(CRITERIA.map(name => [name, search[name]]));

/** Returns the search and the further searches in its `also`, as one list. A message must match all of them. */
export const partsOf = (search: MessageSearch): readonly MessageSearch[] => [search, ...(search.also ?? [])];

/** Merges `where` and `whereAny` into pairs of a header name and its wanted values. */
export const wantedHeaders = ({
  where = {},
  whereAny = {},
}: MessageSearch): (readonly [string, readonly string[]])[] => [
  ...Object.entries(where).map(([name, value]) => [name, [value]] as const),
  ...Object.entries(whereAny),
];

/** Returns the id or key of the job to which all matches belong. Undefined if the search names no single job. */
export const soughtJobId = (search: MessageSearch): string | undefined =>
  partsOf(search).find(({ where, match }) => match === undefined && where?.[JOB_ID])?.where?.[JOB_ID];

/** Whether the search looks for a text in the whole message, and so needs its stack trace, too. */
export const isInWholeMessage = (search: MessageSearch): boolean =>
  partsOf(search).some(part => part.match === 'part' && wantedHeaders(part).some(([header]) => header === ''));

/** Whether the search needs the bodies of messages. */
export const needsBody = (search: MessageSearch): boolean =>
  isInWholeMessage(search) || partsOf(search).some(({ text, name }) => (text ?? name) !== undefined);

export const hasTimes = (search: MessageSearch): boolean =>
  partsOf(search).some(({ beforeMs, afterMs }) => beforeMs !== undefined || afterMs !== undefined);

/**
 * Whether the search has an empty string as its text, routing key, job name, failure reason or job id. That usually comes from an unset
 * shell variable, so a deletion with such a search deletes nothing.
 */
export const hasEmptyText = (search: MessageSearch): boolean =>
  partsOf(search).some(
    part =>
      [part.text, part.key, part.name, part.failure?.reason].includes('') ||
      wantedHeaders(part).some(([name, values]) => name === JOB_ID && values.includes('')),
  );

type Matcher = (message: SoughtMessage) => boolean | Doubt;

/** Returns the function that tests the messages of the queue with the name `queueName`. */
export function messageMatcher(search: MessageSearch, queueName = ''): Matcher {
  const { isCertain = false } = search;
  if (isCertain && hasEmptyText(search)) return () => false;
  const parts = partsOf(search);
  const matchers = parts.map(part => partMatcher({ ...part, isCertain }, queueName));
  // A deletion by age skips delayed messages, unless its filter names a job state. A job that is due next month may be old, but is still
  // wanted.
  const sparesDelayed = isCertain && hasTimes(search) && parts.every(({ jobState }) => jobState === undefined);
  return message => {
    let verdict: boolean | Doubt = true;
    for (const matches of matchers) {
      const own = matches(message);
      if (own === false) return false;
      if (own !== true) verdict = own;
    }
    return sparesDelayed && message.standing?.restsUntilMs !== undefined ? 'delayed' : verdict;
  };
}

const READY: Standing = { isReady: true, returns: 0 };

function partMatcher(search: MessageSearch, queueName: string): Matcher {
  const {
    key,
    beforeMs = Number.POSITIVE_INFINITY,
    afterMs = 0,
    reason,
    text,
    match,
    failure,
    name,
    jobState,
  } = search;
  const wanted = wantedHeaders(search).flatMap(([header, values]): Condition[] => {
    const conditions = values.map(value => (match === 'part' ? hasPart : hasValue)(header, value));
    return search.isCertain ? conditions : [message => conditions.some(isMet => isMet(message))];
  });
  const isInText = text === undefined ? undefined : match === 'part' ? textPart(text).isInBody : isIn(text);
  const isLike = key === undefined ? undefined : keyPattern(key);
  const hasFailed =
    failure &&
    isOfKind(failure, jobState && includesRetrying(jobState) ? lastAttemptIn(queueName) : finalFailureIn(queueName));
  const hasAge = (search.beforeMs ?? search.afterMs) !== undefined;
  return message => {
    const { routingKey, properties, body, standing = READY } = message;
    const { headers } = properties;
    if (jobState !== undefined && !isInState(jobState, standing, properties, queueName)) return false;
    if (!wanted.every(isMet => isMet(message))) return false;
    if (name !== undefined && jobNameOf(properties, searchedBodyPart(body))?.name !== name) return false;
    if (search.withoutPolls && isChordPoll(properties)) return false;
    if (reason !== undefined && lastDeathReason(headers) !== reason) return false;
    let verdict = hasFailed?.(message) ?? true;
    if (verdict === false) return false;
    if (isLike?.(routingKey) === false && !isLike(firstKeyOf(headers) ?? routingKey)) return false;
    if (hasAge) {
      const [fromMs, toMs] = timeOf(message);
      if (Math.max(fromMs, afterMs) >= beforeMs || toMs < afterMs) return false;
      if (verdict === true && (Math.max(0, fromMs) < afterMs || toMs >= beforeMs)) verdict = 'time';
    }
    return (isInText === undefined || isInText(searchedBodyPart(body))) && verdict;
  };
}

/** The times between which a message was last dead-lettered, or else published. Headers and properties have only whole seconds. */
function timeOf({ properties, arrival }: SoughtMessage): TimeSpan {
  const [earliestMs, latestMs] = arrival;
  const { headers } = properties;
  const ownMs = lastDeathMs(headers, undefined) ?? publishedMs(properties);
  if (ownMs === undefined) return arrival;
  // A time after the arrival comes from a wrong clock, or is in milliseconds.
  if (ownMs > latestMs) return [earliestMs, ownMs + SECOND_MS - 1];
  const toMs = Math.max(ownMs + SECOND_MS - 1, lastDeathMs(headers, latestMs) ?? 0);
  return [lastDeathMs(headers, earliestMs) ?? ownMs, Math.min(toMs, latestMs)];
}

type FailureOf = (message: SoughtMessage) => FailureKind | undefined;

const deathIn =
  (queueName: string): FailureOf =>
  ({ properties: { headers } }) => {
    const death = lastDeathOf(headers, undefined, queueName);
    return death && { queue: death.queue, reason: failureReasonIn(headers) ?? death.reason };
  };

const lastAttemptIn =
  (queueName: string): FailureOf =>
  ({ standing }) =>
    standing?.failure && { queue: queueName, reason: standing.failure.reason };

/** The failure of a dead letter, or of a job on hold. */
function finalFailureIn(queueName: string): FailureOf {
  const death = deathIn(queueName);
  return message => {
    const { standing = READY } = message;
    return isOnHold(standing)
      ? { queue: queueName, reason: standing.failure?.reason ?? RESTORED_ON_HOLD }
      : death(message);
  };
}

function isOfKind({ queue, reason, isExact }: FailureCriteria, failureOf: FailureOf): Matcher {
  const compare = reason === undefined ? undefined : reasonFilter(reason);
  return message => {
    const failure = failureOf(message);
    if (failure === undefined || (queue !== undefined && failure.queue !== queue)) return false;
    const found = compare === undefined ? 'named' : compare(failure.reason);
    return found === 'similar' && !isExact ? 'reason' : found === 'named';
  };
}

type Condition = (message: SoughtMessage) => boolean;

const hasValue = (name: string, value: string): Condition => {
  if (name === JOB_ID)
    return ({ properties: { messageId, correlationId, headers } }) =>
      value === jobIdOf(messageId || correlationId || '') || value === keyIn(messageId, headers);
  if (name !== '') return hasHeader(name, value === '' ? () => true : text => text === value);
  return ({ properties: { headers, messageId = '', correlationId } }) =>
    value === messageId ||
    value === jobIdOf(messageId) ||
    value === correlationId ||
    isAmong(headers, text => text === value);
};

const hasPart = (name: string, value: string): Condition => {
  if (name !== '') return hasHeader(name, textPart(value).isInText);
  const { isInText, isInBody } = meantPart(value);
  // JSON escapes these characters, so a name with them differs from its bytes in the body. Finding the name takes time.
  const mayBeEscaped = /[\\/]/.test(value);
  return ({ routingKey, properties, body, standing }) => {
    const { headers, messageId = '', correlationId = '', type = '' } = properties;
    const trace = headers?.get(FAILURE_TRACE);
    const ofFailure = [
      failureReasonIn(headers),
      trace && textOf(trace),
      standing?.failure?.reason,
      standing?.stackTrace,
    ];
    return (
      [messageId, correlationId, routingKey, type, ...ofFailure].some(text => isInText(text ?? '')) ||
      // Headers such as `x-death` contain names of queues and times, which are not part of the message.
      isAmong(headers && withoutDeaths(headers), isInText) ||
      isInBody(searchedBodyPart(body)) ||
      (mayBeEscaped && isInText(jobNameOf(properties, searchedBodyPart(body))?.name ?? ''))
    );
  };
};

const hasHeader =
  (name: string, isMeant: (text: string) => boolean): Condition =>
  ({ properties: { headers } }) => {
    const field = headers?.get(name);
    return field !== undefined && isMeant(textOf(field));
  };

function isAmong(headers: FieldTable | undefined, isMeant: (text: string) => boolean): boolean {
  for (const field of headers?.values() ?? []) if (isMeant(textOf(field))) return true;
  return false;
}

function textOf(field: FieldValue): string {
  if (field.type === 'string') return field.value;
  return field.type === 'bytes' ? utf8Decode(field.value) : valueToJson(field);
}

const publishedMs = ({ timestamp }: BasicProperties): number | undefined =>
  timestamp === undefined ? undefined : Number(timestamp) * SECOND_MS;

const isIn =
  (text: string) =>
  (body: Buffer): boolean =>
    body.includes(text);

/** The part of a body that is searched. */
function searchedBodyPart([first, ...others]: readonly Uint8Array[]): Buffer {
  if (first === undefined) return Buffer.alloc(0);
  const { buffer, byteOffset, byteLength } = first;
  const whole = others.length > 0 ? Buffer.concat([first, ...others]) : Buffer.from(buffer, byteOffset, byteLength);
  return whole.subarray(0, SEARCHED_BODY_BYTES);
}

const SOMEWHERE = queueDestination(queueId(1));

function keyPattern(pattern: string): (routingKey: string) => boolean {
  const trie = new TopicTrie();
  const found = new RouteCollector();
  trie.add(pattern, SOMEWHERE);
  return routingKey => {
    found.beginExchange(0);
    trie.match(routingKey, found);
    return found.hasMatch;
  };
}

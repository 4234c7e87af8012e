import type { Job, JobResult } from '../../../../src/http-api/jobs.ts';
import type { Died, Message } from '../../../../src/http-api/messages.ts';
import { now } from '../../lib/clock.ts';
import { dateTime, roughly, runtime } from '../../lib/format.ts';
import { DIED } from '../../parts/searches.ts';

export type Headers = Readonly<Record<string, unknown>>;

/** The suffix of the id of a retry that a worker has published. */
const RETRY = /(?<=.)#retry-\d+$/s;

export const jobIdOf = (messageId: string): string => messageId.replace(RETRY, '');

const messageIdOf = ({ properties }: Pick<Message, 'properties'>): string =>
  (properties.message_id || properties.correlation_id || '') as string;

/** The id by which queues track a message. */
export const idOf = (message: Pick<Message, 'properties'>): string | undefined =>
  jobIdOf(messageIdOf(message)) || undefined;

export const isRetry = (message: Pick<Message, 'properties'>): boolean => RETRY.test(messageIdOf(message));

/** Whether a message has failed, and its worker has published a retry. */
export const wasRetried = ({ state, reason }: Pick<Job, 'state' | 'reason'>): boolean =>
  state === 'failed' && reason?.startsWith('retried after ') === true;

/** Longer results are cut in lists. */
export const RESULT_CHARS = 300;

export const resultText = ({ payload, payload_encoding: encoding, summary }: JobResult): string =>
  summary ?? (encoding === 'string' ? payload : 'binary');

export const jobText = ({ state, took_ms: tookMs }: Job): string =>
  tookMs === undefined ? state : `${state} in ${runtime(tookMs)}`;

interface Death {
  readonly queue?: string;
  readonly reason?: string;
  readonly count?: number;
  readonly time?: number;
  readonly 'original-expiration'?: string;
  readonly exchange?: string;
  readonly 'routing-keys'?: readonly string[];
}

export const REASONS: Readonly<Record<string, string>> = {
  rejected: 'rejected by a consumer',
  expired: 'expired',
  maxlen: 'the queue was full',
  delivery_limit: 'delivery limit exceeded',
  on_hold: 'on hold, until it is retried or deleted',
};
/** Matches the headers about dead-lettering, failures and redrives. The list of headers omits them, because they are shown elsewhere. */
export const MADE_BY_DEATHS = /^x-(death$|(first|last)-death-|failure-(reason|worker|trace)$|sent-back$)/;

const listIn = <Entry>(headers: Headers, name: string): readonly Entry[] => {
  const entries = headers[name];
  return Array.isArray(entries) ? entries : [];
};

export const headersOf = ({ properties }: Pick<Message, 'properties'>): Headers => properties.headers ?? {};

const deathsIn = (headers: Headers): readonly Death[] => listIn(headers, 'x-death');

export const hasDiedIn = (message: Pick<Message, 'properties'>, queue: string): boolean =>
  deathsIn(headersOf(message)).some(death => death.queue === queue);

/** The reason, queue and time of the last death. */
export const diedText = ({ queue, reason, at }: Died): string =>
  `${DIED[reason] ?? `${reason} in`} ${queue}${at === undefined ? '' : `, ${roughly(now() - at)} ago`}`;

/** Why the message failed, in the words of its consumer if it has said so. */
export function failureOf({ died, properties }: Pick<Message, 'died' | 'properties'>): string {
  const { headers = {} } = properties;
  const reason = headers['x-failure-reason'] ?? headers['MT-Fault-Message'];
  return typeof reason === 'string' && reason !== '' ? reason : died === undefined ? '' : diedText(died);
}

/** Removes the prefix "retried after ", which a worker puts before the failure reason when it publishes a retry. */
export const withoutRetryNote = (reason: string): string => reason.replace(/^retried after /, '');

/** Returns the reason of a job's last failed attempt, or an empty string if no attempt has failed. */
export function lastReasonOf(message: Message): string {
  const { died, job, last_failure: last } = message;
  if (died !== undefined) return failureOf(message);
  return withoutRetryNote(job?.failed_attempts?.at(-1)?.reason ?? last?.reason ?? '');
}

export interface SentBack {
  readonly time?: number;
  readonly user?: string;
  readonly queue?: string;
  readonly reason?: string;
  readonly failure?: string;
}

const since = (time: number | undefined, which = ''): string =>
  time === undefined ? '' : `, ${which}on ${dateTime(time * 1_000)}`;

const said = (failure: unknown): string => (typeof failure === 'string' && failure !== '' ? `: “${failure}”` : '');

const failureText = ({ queue, reason = '' }: Death | SentBack): string => `${queue}: ${REASONS[reason] ?? reason}`;

/** The known history of a message, the latest event first. */
export const lifeOf = (message: Pick<Message, 'properties' | 'exchange' | 'routing_key'> & Partial<Message>) => {
  const { headers = {} } = message.properties;
  return [
    ...endOf(message),
    ...inQueue(message),
    ...deathsOf(headers),
    ...sentBackIn(headers),
    publishedText(message, headers),
  ];
};

/** Returns a job's progress as text, or an empty string if no consumer has saved progress. */
export function progressText({
  progress_percent: percent,
  progress_at: savedAt,
}: Pick<Message, 'progress_percent' | 'progress_at'>): string {
  if (savedAt === undefined) return '';
  const ago = `${roughly(now() - savedAt)} ago`;
  return percent === undefined ? `progress saved ${ago}` : `${percent} % done, ${ago}`;
}

/** The end in a queue that tracks its messages. */
function endOf({ job }: Partial<Message>): string[] {
  if (job?.at === undefined) return [];
  const { result } = job;
  const end = `${jobText(job)}, on ${dateTime(job.at)}${at(job.worker)}${said(job.reason)}`;
  return result === undefined ? [end] : [`Result: ${resultText(result)}`, end];
}

/** The events in the current queue. */
function inQueue(message: Partial<Message>): string[] {
  const {
    rests_until: restsUntil,
    last_failure: last,
    delivery_count: count = 0,
    progress_percent: percent,
    progress_at: savedAt,
  } = message;
  const often = count > 1 ? `${count} times, the last time` : '';
  const saved = savedAt && `Saved its progress on ${dateTime(savedAt)}${percent === undefined ? '' : `: ${percent} %`}`;
  const failed =
    last && `Failed ${often ? `${often} ` : ''}on ${dateTime(last.at)}${at(last.worker)}${said(last.reason)}`;
  const isSavedLast = savedAt !== undefined && last !== undefined && savedAt > last.at;
  return [
    message.on_hold && 'On hold until it is retried or deleted',
    restsUntil && `Delayed until ${dateTime(restsUntil)}`,
    ...(isSavedLast ? [saved, failed] : [failed, saved]),
  ].filter(event => typeof event === 'string');
}

const at = (worker: unknown): string => (typeof worker === 'string' && worker !== '' ? ` at ${worker}` : '');

const deathsOf = (headers: Headers): string[] =>
  deathsIn(headers).map((death, i) => {
    const { count = 1, time } = death;
    const often = count > 1 ? `, ${count} times` : '';
    const why = i === 0 ? `${at(headers['x-failure-worker'])}${said(headers['x-failure-reason'])}` : '';
    return `Dead-lettered in ${failureText(death)}${often}${since(time, count > 1 ? 'first ' : '')}${why}`;
  });

export const sentBacksOf = ({ properties }: Pick<Message, 'properties'>): readonly SentBack[] =>
  listIn(headersOf({ properties }), 'x-sent-back');

const sentBackIn = (headers: Headers): string[] =>
  listIn<SentBack>(headers, 'x-sent-back').map(
    sent =>
      `Sent back by ${sent.user}${since(sent.time)}, after a failure in ${failureText(sent)}${said(sent.failure)}`,
  );

/** The first publish. A dead letter has had other exchanges and keys since then. */
function publishedText(
  { exchange, routing_key: key, properties, stored_at: storedAt }: Parameters<typeof lifeOf>[0],
  headers: Headers,
): string {
  const first = deathsIn(headers).at(-1);
  const [target = exchange, firstKey = key] = [first?.exchange, first?.['routing-keys']?.[0]];
  const { timestamp } = properties;
  const time =
    typeof timestamp === 'number' ? timestamp : first === undefined && storedAt ? storedAt / 1_000 : undefined;
  return `Published to ${target === '' ? 'the default exchange' : target} with the key ${firstKey}${since(time)}`;
}

/** A `traceparent` (W3C, "Trace Context") of a recorded trace: the last digit of its flags is odd. */
const RECORDED = /^[0-9a-f]{2}-([0-9a-f]{32})-[0-9a-f]{16}-[0-9a-f][13579bdf](-|$)/;

/** The address of the trace in which the message was published. `link` has `{trace}` for the id. */
export function traceAddress({ traceparent }: Headers, link: string | null | undefined): string | undefined {
  const [, trace] = RECORDED.exec(String(traceparent)) ?? [];
  return trace === undefined ? undefined : link?.replaceAll('{trace}', trace);
}

/** Whether the message had an expiration of its own at its last death. */
export const hadExpiration = ({ properties }: Message): boolean =>
  deathsIn(properties.headers ?? {})[0]?.['original-expiration'] !== undefined;

/** Whether a dead letter has expired in its queue, or in a Celery worker. */
export const hasExpired = ({ died, properties }: Message): boolean =>
  died?.reason === 'expired' || properties.headers?.['x-failure-reason'] === 'the task has expired';

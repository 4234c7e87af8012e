import { isUtf8 } from 'node:buffer';
import { JobAction, type JobResult, type JobState } from '../../gen/warren/v1/broker_pb.ts';
import { printable } from '../../lib/printable.ts';
import { NO_VALUE_TYPE } from '../../message/batch.ts';
import { reportsDroppedResult } from '../../message/dropped-result.ts';
import { successorIn } from '../../message/job-key.ts';
import { type Link, pathOf } from '../link/link.ts';
import { WarrenError } from '../values/errors.ts';
import { parseJson } from '../values/json.ts';
import { JSON_TYPE } from '../values/outgoing.ts';
import type { Asker } from './job-questions.ts';
import { progressIn } from './progress-text.ts';

/** The state of a job or message, as recorded by a job queue or a queue with the option `track` (docs/use/job-state.md). */
export interface MessageState {
  /**
   * The name of the state. `waiting`, `delayed` and `running` mean that the message is still in the queue. `unknown` means that the queue
   * has no record of the id. The others say how it has left the queue, such as `done` (acknowledged) or `failed`. Later releases may add
   * states.
   */
  readonly state:
    | 'unknown'
    | 'waiting'
    | 'delayed'
    | 'running'
    | 'done'
    | 'delivered'
    | 'failed'
    | 'expired'
    | 'dropped'
    | 'cancelled'
    | 'purged'
    | 'moved'
    | 'replaced'
    | (string & {});
  /** The number of attempts to process the message, including a running one. It is 0 before the first delivery. */
  readonly attempts: number;
  /**
   * The time that belongs to the state. For a message that has left the queue, it is when it left. For a running message, it is the
   * delivery, and for a delayed one, the due time. It is undefined in other states.
   */
  readonly time: Date | undefined;
  /**
   * The time in milliseconds from the message's last delivery until it left the queue. It is defined only if a consumer held the message
   * until then, as with an acknowledgement or a rejection.
   */
  readonly tookMs: number | undefined;
  /** The name of the client that is processing the message, or that made the last attempt. It is undefined if there is none. */
  readonly worker: string | undefined;
  /**
   * The reason that a consumer gave for the last failure, if any. In the state `done`, it says instead why the job's result was not
   * stored.
   */
  readonly reason: string | undefined;
  /**
   * The progress that a consumer has last saved with `saveProgress`. It is undefined if there is none, or if the message has left the
   * queue.
   */
  readonly progress: { readonly value: unknown; readonly percent: number | undefined; readonly time: Date } | undefined;
  /** True if the message was cancelled while a consumer was processing it. It will not be retried. */
  readonly isCancelled: boolean;
  /**
   * The start of the period, up to now, for which the queue remembers the states of messages that have left it. A message that left earlier
   * has the state `unknown`. It is undefined if the queue records no states.
   */
  readonly trackedSince: Date | undefined;
  /** The number of copies of the message that `cancel` has deleted from dead-letter queues. It is absent if there were none. */
  readonly deletedDeadLetters?: number;
}

/** The maximum number of states that wait for a slow loop. The oldest are left out. */
const UNREAD_MAX = 100;

const dateOf = (ms: bigint | undefined): Date | undefined => (ms === undefined ? undefined : new Date(Number(ms)));

function stateIn({
  state,
  attempts,
  timeMs,
  tookMs,
  worker,
  reason,
  progress,
  cancelled,
  trackedSinceMs,
  deletedDeadLetters,
}: JobState): MessageState {
  return {
    state,
    attempts,
    time: dateOf(timeMs),
    tookMs: tookMs === undefined ? undefined : Number(tookMs),
    worker,
    reason,
    progress: progress && {
      value: progressIn(progress.text),
      percent: progress.percent,
      time: dateOf(progress.timeMs)!,
    },
    isCancelled: cancelled,
    trackedSince: dateOf(trackedSinceMs),
    ...(deletedDeadLetters && { deletedDeadLetters }),
  };
}

export const messageState = (questions: Asker, queue: string, id: string): Promise<MessageState> =>
  questions.ask({ action: JobAction.STATE, queue, id }).then(stateIn);

export const cancelMessage = (questions: Asker, queue: string, id: string): Promise<MessageState> =>
  questions.ask({ action: JobAction.CANCEL, queue, id }).then(stateIn);

/** Yields the present state of a message, and then each further one until the message has ended, or the signal is aborted. */
export async function* watchMessage(
  questions: Asker,
  queue: string,
  id: string,
  signal?: AbortSignal,
): AsyncGenerator<MessageState, void, undefined> {
  const unread: MessageState[] = [];
  let last: string | undefined;
  let news = Promise.withResolvers<void>();
  const changed = (response: JobState): void => {
    // Each repetition of the question begins with the present state.
    const state = { ...stateIn(response), trackedSince: undefined };
    const text = JSON.stringify({
      ...state,
      progress: state.progress && { ...state.progress, value: response.progress?.text },
    });
    if (text !== last && unread.push(state) > UNREAD_MAX) unread.shift();
    last = text;
    news.resolve();
  };
  const ending = new AbortController();
  const abort = (): void => ending.abort();
  signal?.addEventListener('abort', abort);
  let isOver = false;
  const over = (): void => {
    isOver = true;
    news.resolve();
  };
  const asked = questions.ask({ action: JobAction.WATCH, queue, id, signal: ending.signal, changed }).then(changed);
  asked.then(over, over);
  try {
    while (!signal?.aborted) {
      if (unread.length > 0) yield unread.shift()!;
      else if (isOver) return await asked;
      else {
        news = Promise.withResolvers();
        await news.promise;
      }
    }
  } finally {
    signal?.removeEventListener('abort', abort);
    abort();
  }
}

/** Waits until the message has ended. A job that a newer one with its key has replaced has the result of that one. */
export async function messageResult(
  questions: Asker,
  queue: string,
  id: string,
  signal?: AbortSignal,
): Promise<unknown> {
  const answer = await questions.ask({ action: JobAction.WAIT, queue, id, signal });
  const successor = answer.state === 'replaced' ? successorIn(answer.reason) : undefined;
  if (successor !== undefined) return messageResult(questions, queue, successor, signal);
  const { state, reason, result, timeMs = 0n, trackedSinceMs = 0n } = answer;
  if (state === 'done' && result === undefined && reportsDroppedResult(reason))
    throw new WarrenError('NO_RESULT', `message '${printable(id)}' of queue '${queue}' is done, but ${reason}`);
  if (state === 'done' && (result !== undefined || timeMs >= trackedSinceMs)) return result && parsedResult(result);
  const cause = state === 'done' ? 'its result is no longer known' : reason;
  const why = cause === undefined ? '' : `: ${cause}`;
  throw new WarrenError('NO_RESULT', `message '${id}' of queue '${queue}' is ${state}${why}`);
}

/** JSON is parsed, and text is returned as it is. Bytes are copied, because the response has the results of other jobs, too. */
export function parsedResult({ body, contentType }: Pick<JobResult, 'body' | 'contentType'>): unknown {
  if (contentType === NO_VALUE_TYPE) return undefined;
  const bytes = Buffer.from(body);
  const isJson = contentType.replace(/;.*/s, '').trim().toLowerCase() === JSON_TYPE;
  if (isUtf8(bytes)) return isJson ? parseJson(bytes.toString()) : bytes.toString();
  if (isJson) throw new SyntaxError('the result has the content type of JSON, but is not UTF-8');
  return bytes;
}

/** Each answer counts the matches among the next thousands of messages. */
export async function countUnfinished(
  link: Link,
  queue: string,
  where: Readonly<Record<string, string>>,
): Promise<number> {
  const path = pathOf('warren/queues/:vhost/:queue/find', link.vhost, queue);
  let count = 0;
  let after: string | undefined;
  do {
    const found = await link.api('POST', path, { where, count: 0, after });
    count += found.free + found.held;
    after = found.next;
  } while (after !== undefined);
  return count;
}

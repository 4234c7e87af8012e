import { type MessageStates, queuesWith } from '../../../admin/messages/message-states.ts';
import type { Wait } from '../../../admin/messages/waits.ts';
import type { Job } from '../../../http-api/jobs.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared, type Unwritten } from '../requests/declared.ts';
import { action, type Call, type HttpResponse, NO_CONTENT } from '../requests/endpoint.ts';
import { toJsonText } from '../requests/json.ts';
import { badRequest, notFound } from '../requests/refusal.ts';
import { stateJson } from '../rows/message-state.ts';
import { beginWait, readStates, withAskedResults } from './message-states.ts';

/** The maximum number of queues that a request without a name watches. */
const QUEUES_MAX = 20;
/** The time without an event after which the client gets a comment, so that proxies keep the connection. */
const QUIET_MS = 15_000;
const COMMENT = ':\n\n';

/** The id of the last event. A browser that connects again sends it, and stops at the answer 204. */
const END = 'end';

const HEADERS = {
  'content-type': 'text/event-stream; charset=utf-8',
  // Otherwise nginx collects the events.
  'x-accel-buffering': 'no',
};

async function readWhole(call: Call) {
  const states = await readStates(call);
  return states.ok ? withAskedResults(call, states.value) : states;
}

/** Sends the state of a message now and after each change, as server-sent events. The answer ends with the message. */
async function messageEvents(call: Call): Promise<HttpResponse<ReturnType<typeof stateJson>>> {
  if (call.headers['last-event-id'] === END) return NO_CONTENT;
  // The wait begins first, so that it also ends if the node loses its place during the first read.
  const wait = beginWait(call);
  try {
    const states = orRefuse(await readWhole(call));
    const { length } = states.asked;
    if (length === 0) throw notFound('queue with x-track that this user can read');
    if (length > QUEUES_MAX) throw badRequest(`${length} queues track their messages: name one with ?queue=`);
    return { status: 200, headers: HEADERS, body: eventsOf(call, states, wait) };
  } catch (error) {
    wait.end();
    throw error;
  }
}

async function* eventsOf(call: Call, first: MessageStates, wait: Wait): AsyncGenerator<Uint8Array> {
  const watch = call.management.watches.begin(call.path.id!, wait.tell);
  const sent = new Map<string, string>();
  try {
    // It ends with the last queue.
    for (let states = first; states.asked.length > 0;) {
      watch.include(states.asked, states);
      const hasEnded = states.found.length > 0 && queuesWith(states).length === 0;
      const texts = textsOf(states, call.query.queue);
      const news = [...texts].filter(([queue, text]) => sent.get(queue) !== text).map(([, text]) => text);
      for (const [queue, text] of texts) sent.set(queue, text);
      if (hasEnded && news.length === 0) news.push([...texts.values()].at(-1)!);
      if (news.length > 0) {
        const events = news.map(
          (text, i) => `${hasEnded && i === news.length - 1 ? `id: ${END}\n` : ''}data: ${text}\n\n`,
        );
        yield Buffer.from(events.join(''));
      }
      if (hasEnded) return;
      while (!(await wait.news(call.clock.monotonicMs() + QUIET_MS))) {
        if (wait.isOver || !mayGoOn(call, states)) return;
        yield Buffer.from(COMMENT);
        // The message may have come to a queue that has begun to track since the last read.
        if (call.query.queue === undefined && states.found.length === 0) wait.tell();
      }
      if (!mayGoOn(call, states)) return;
      const next = await readWhole(call);
      if (next.ok) states = next.value;
      else if (next.error.code === 'unavailable') watch.missed();
      else return;
    }
  } finally {
    watch.end();
    wait.end();
  }
}

/** The JSON text of each state by its queue. */
function textsOf({ found }: MessageStates, queue: string | undefined): Map<string, string> {
  if (found.length === 0)
    return new Map([['', toJsonText({ queue, state: 'unknown', attempts: 0 } satisfies Unwritten<Job>)]]);
  return new Map(found.map(status => [status.queue, toJsonText(stateJson(status))]));
}

/** Whether the user still exists, and may still read these queues. */
function mayGoOn(call: Call, { asked }: MessageStates): boolean {
  const { clock, management, caller } = call;
  const { identity } = caller;
  if (!identity.exists || identity.endsAtMs <= clock.wallMs()) return false;
  const access = management.accessOf(identity, call.path.vhost!);
  return asked.every(({ name }) => access.queue('read', name) === undefined);
}

export const MESSAGE_EVENTS = declared({
  '/warren/messages/:vhost/:id/events': {
    about: 'Sends the state of a job [after each change](use/job-state.md#watch-a-job), as server-sent events',
    GET: action('user', messageEvents),
  },
});

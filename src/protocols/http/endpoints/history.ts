import { countsByName, STATE_NAMES } from '../../../admin/messages/state-names.ts';
import type { BrokerError } from '../../../broker/port/broker-error.ts';
import { STAYS } from '../../../http-api/dry-runs.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { fields, flag, integer, optional, string, withDefault } from '../requests/fields.ts';
import { KEPT_FIELDS, keptOrder } from '../requests/kept-fields.ts';
import { badRequest, refusalOf } from '../requests/refusal.ts';
import { time } from '../requests/search-fields.ts';
import { searchJson } from '../rows/search-row.ts';
import {
  bodyOf,
  bytesToRead,
  messageJson,
  numberOf,
  readableQueue,
  SHOWN_BYTES,
  SHOWN_COUNT,
  shownQueue,
} from './browsing.ts';
import { begun } from './tasks.ts';

const PARTS = 60;
const PARTS_MAX = 500;

/** Counts the messages in each part of a period. */
const timeLine = action('management', async (call: Call) => {
  const { management, query } = call;
  const { vhost, name: queue } = shownQueue(call);
  const [sinceMs, untilMs] = ['since', 'until'].map(name => optional(time)(query[name], name));
  const parts = numberOf(query, 'parts', PARTS, PARTS_MAX);
  const line = orRefuse(await management.kept.timeLine({ vhost, queue }, { sinceMs, untilMs, parts }));
  return ok({
    parts: line.parts.map(({ atMs, count }) => ({ at: Math.floor(atMs), count })),
    until: Math.floor(line.untilMs),
  });
});

/** Returns the matches among the next thousands of messages. A client that needs more continues with `after`. */
const find = action(
  'management',
  async call => {
    const { vhost, name: queue } = shownQueue(call);
    const { after: from, count, truncate, newest_first: isNewestFirst } = call.body;
    const request = { vhost, queue, from, count, bodyBytesMax: bytesToRead(truncate), isNewestFirst };
    const { rows, looked, next } = orRefuse(await call.management.kept.find(request, keptOrder(call.body)));
    return ok({ messages: rows.map(row => messageJson(row, truncate)), looked, next });
  },
  fields({
    ...KEPT_FIELDS,
    after: optional(integer(0)),
    count: withDefault(SHOWN_COUNT, integer(1)),
    truncate: withDefault(SHOWN_BYTES, integer(0)),
    newest_first: withDefault(false, flag),
  }),
);

const downloadBody = action('management', (call: Call) => {
  const { vhost, name } = shownQueue(call);
  return bodyOf(call, orRefuse(call.management.kept.streamOf(vhost, name)));
});

/** Starts a task and answers with it. A dry run counts the next thousands of messages, and continues with `after`. */
const replay = action(
  'management',
  async call => {
    const { management, caller, body } = call;
    const { vhost, name: queue } = readableQueue(call);
    const { to, rate, dry_run: isDry, after: from } = body;
    const messages = keptOrder(body);
    const choice = { vhost, queue, messages, allStates: body.all_states, shown: body.shown };
    if (isDry) {
      const { found, states, statesAtMs, undecided, attempts, skipped, inexact, hasDeadLetters, shown, next } =
        orRefuse(await management.replays.dryRun(choice, from));
      const details = {
        filter: {
          ...searchJson({ ...messages, afterMs: messages.sinceMs, beforeMs: messages.untilMs }),
          states: body.states && [...new Set(body.states.map(state => STATE_NAMES[state] ?? state))],
        },
        stays:
          attempts || skipped
            ? { ...(attempts && { [STAYS.attempt]: attempts }), ...(skipped && { [STAYS.risky]: skipped }) }
            : undefined,
        dead_letters: hasDeadLetters || undefined,
      };
      return ok({
        messages: found,
        shown,
        ...(body.details && details),
        states: states && Object.keys(states).length > 0 ? countsByName(states) : undefined,
        states_at: statesAtMs,
        undecided: undecided || undefined,
        inexact: inexact || undefined,
        next,
      });
    }
    if (from !== undefined || body.details) throw badRequest('after and details have no effect without dry_run');
    const access = management.accessOf(caller.identity, vhost);
    const refused: BrokerError | undefined = access.store(to ?? queue);
    if (refused !== undefined) throw refusalOf(refused);
    const order = { ...choice, to, user: caller.user, rate, repeatsSteps: body.repeat_steps };
    return begun(call, orRefuse(await management.replays.start(order)));
  },
  fields({
    ...KEPT_FIELDS,
    to: optional(string),
    rate: optional(integer(1, 1_000_000)),
    repeat_steps: optional(flag),
    all_states: optional(flag),
    shown: optional(string),
    dry_run: withDefault(false, flag),
    details: withDefault(false, flag),
    after: optional(integer(0)),
  }),
);

export const HISTORY = declared({
  '/warren/queues/:vhost/:queue/history': {
    about:
      '`GET` counts the [past messages](use/history.md#search-past-messages) of a queue in each period of time; `POST` searches the next few thousand of them, backwards with `newest_first`',
    GET: timeLine,
    POST: find,
  },
  '/warren/queues/:vhost/:queue/history/:position/body': {
    about: 'Downloads the whole body of a message from the history of a queue',
    GET: downloadBody,
  },
  '/warren/queues/:vhost/:queue/replay': {
    about:
      'Starts a [bulk operation](use/dead-letters.md#bulk-operations) that copies past messages into a queue; with `dry_run`, only counts them, in total and by job state; `details` adds the filter and what is left out',
    POST: replay,
  },
});

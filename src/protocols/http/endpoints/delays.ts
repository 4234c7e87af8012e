import { delayedCursorText, delayedId, parseDelayedCursor, parseDelayedId } from '../../../admin/messages/delays.ts';
import type { DelayedRow } from '../../../admin/rows/delayed-messages.ts';
import { delayQueue } from '../../../broker/topology/delay-queues.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { fields, optional, strings } from '../requests/fields.ts';
import { badRequest, notFound } from '../requests/refusal.ts';
import { exchangeNamed, vhostOf } from '../requests/vhost-scope.ts';
import { bodyOf, cursorIn, refusalToSee } from './browsing.ts';

/** Pages of several nodes are combined until an answer has at least this many messages, because many nodes have none. */
const DELAYED_MIN = 100;

const listDelayed = action('administrator', async (call: Call) => {
  let next = cursorIn(call.query.after, parseDelayedCursor);
  const [vhost, exchange] = [vhostOf(call), exchangeNamed(call.path.exchange!)];
  const rows: DelayedRow[] = [];
  const silentNodes: string[] = [];
  do {
    const page = orRefuse(await call.management.delays.list(vhost, exchange, next));
    rows.push(...page.rows);
    if (page.silentNode !== undefined) silentNodes.push(page.silentNode);
    next = page.next;
  } while (next !== undefined && rows.length < DELAYED_MIN);
  return ok({
    messages: rows.map(row => ({
      id: delayedId(row),
      due_at: Math.round(row.dueMs),
      routing_key: row.routingKey,
      message_id: row.messageId,
      job_name: row.jobName,
      payload_bytes: row.bytes,
    })),
    silent_nodes: silentNodes,
    next: next && delayedCursorText(next),
  });
});

/** Cancels the messages in `ids`. Cancelling all requires `?all=true`, because a proxy may remove the body with the ids. */
const cancelDelayed = action(
  'administrator',
  async call => {
    const ids = call.query.all === 'true' ? 'all' : call.body.ids;
    if (ids === 'all' && call.body.ids !== undefined) throw badRequest('use either ids or all=true, not both');
    if (ids === undefined) throw badRequest('ids is missing; all=true cancels all messages');
    const exchange = exchangeNamed(call.path.exchange!);
    const { topology, removals, delays } = call.management;
    const vhost = vhostOf(call);
    const record = topology.exchange(vhost, exchange)?.record;
    if (record !== undefined) orRefuse(await removals.checkContainer({ vhost, exchange: record }, call.query.shown));
    const { messageCount } = orRefuse(await delays.cancel(vhost, exchange, ids));
    return ok({ cancelled: messageCount });
  },
  fields({ ids: optional(strings) }),
);

const downloadBody = action('management', async (call: Call) => {
  const { caller, management, path } = call;
  const vhost = vhostOf(call);
  const exchange = management.topology.exchange(vhost, exchangeNamed(path.exchange!));
  const place = parseDelayedId(path.id!);
  if (exchange?.delays !== true || place === undefined) throw notFound(`delayed message '${path.id}'`);
  const queue = delayQueue(exchange.record, place.shard);
  const refused = refusalToSee(caller, management.accessOf(caller.identity, vhost), 'exchange', queue);
  if (refused !== undefined) throw refused;
  return bodyOf(call, queue, { priority: 0, position: place.position });
});

/** Messages that a delayed exchange holds back, as `warren delays` lists and cancels them. */
export const DELAYS = declared({
  '/warren/delays/:vhost/:exchange': {
    about:
      '`GET` lists the [messages that wait](use/delays.md) in a delayed exchange; `DELETE` deletes those in `ids`, or all with `?all=true`',
    GET: listDelayed,
    DELETE: cancelDelayed,
  },
  '/warren/delays/:vhost/:exchange/:id/body': {
    about: 'Downloads the whole body of a message that waits in a delayed exchange',
    GET: downloadBody,
  },
});

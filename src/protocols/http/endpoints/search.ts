import { delayedId } from '../../../admin/messages/delays.ts';
import { type MaySee, parseSearchCursor, searchCursorText, stageAt } from '../../../admin/messages/search-course.ts';
import type { FoundMessage } from '../../../admin/messages/search-everywhere.ts';
import type { SessionAccess } from '../../../broker/access/session-access.ts';
import { delayingGroup } from '../../../broker/topology/delay-queues.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { fields, integer, optional, string, withDefault } from '../requests/fields.ts';
import { SEARCH_FIELDS, searchOrder } from '../requests/search-fields.ts';
import { vhostOf } from '../requests/vhost-scope.ts';
import { bytesToRead, cursorIn, messageJson, refusalToSee, SHOWN_BYTES, SHOWN_COUNT } from './browsing.ts';

const { where, key, text: part, match } = SEARCH_FIELDS;

/** Searches all messages that the caller can see. Each answer takes about half a second; a client continues with `after`. */
const search = action(
  'management',
  async call => {
    const { after, count, truncate, ...sought } = call.body;
    const from = cursorIn(after, parseSearchCursor);
    const vhost = call.path.vhost === undefined ? undefined : vhostOf(call);
    const request = { from, vhost, count, bodyBytesMax: bytesToRead(truncate), maySee: sightOf(call) };
    const page = orRefuse(await call.management.everywhere.find(request, searchOrder(sought)));
    const { found, looked, silent, next } = page;
    const ahead = next && stageAt(next);
    return ok({
      messages: found.map(one => foundJson(one, truncate)),
      looked,
      silent_queues: silent,
      searching: ahead?.stage,
      searching_since: ahead?.sinceMs,
      next: next && searchCursorText(next),
    });
  },
  fields({
    where,
    key,
    text: part,
    match,
    after: optional(string),
    count: withDefault(SHOWN_COUNT, integer(1)),
    truncate: withDefault(SHOWN_BYTES, integer(0)),
  }),
);

function sightOf({ caller, management }: Call): MaySee {
  const access = new Map<string, SessionAccess>();
  return (kind, record) => {
    const { vhost } = record;
    if (!caller.sees(vhost)) return false;
    const known = access.getOrInsertComputed(vhost, () => management.accessOf(caller.identity, vhost));
    return refusalToSee(caller, known, kind, record) === undefined;
  };
}

function foundJson({ stage, queue, row }: FoundMessage, truncate: number) {
  const { vhost, name } = queue;
  const message = messageJson(row, truncate);
  if (stage !== 'delayed') return { in: stage, vhost, queue: name, ...message };
  const { expires_at: dueAt, ...others } = message;
  const position = delayedId({ shard: delayingGroup(queue.id), position: row.position });
  return { in: stage, vhost, ...others, delayed_by: name, position, state: 'delayed' as const, due_at: dueAt };
}

const searchAll = {
  about:
    '[Searches the messages of all queues](use/dead-letters.md#search-everywhere) that the user may see; each request searches for about half a second, and returns `next` to continue',
  POST: search,
};

/** Searches the whole cluster or one virtual host. */
export const SEARCH = declared({
  '/warren/find': searchAll,
  '/warren/find/:vhost': searchAll,
});

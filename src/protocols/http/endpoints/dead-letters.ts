import { parseMessagePosition } from '../../../admin/messages/queued-message.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { fields, optional, strings } from '../requests/fields.ts';
import { badRequest } from '../requests/refusal.ts';
import { vhostOf, visible } from '../requests/vhost-scope.ts';
import { readableQueue } from './browsing.ts';

async function leftIn(call: Call) {
  const { rows, isWhole } = orRefuse(
    await call.management.leftDeadLetters.list(row => visible(call, [row]).length > 0),
  );
  return {
    queues: rows.map(({ vhost, name, exchange, messages, sinceMs, reason }) => ({
      vhost,
      name,
      messages,
      exchange,
      since: Math.floor(sinceMs),
      reason,
    })),
    complete: isWhole,
  };
}

const listLeft = action('management', async (call: Call) => ok(await leftIn(call)));

/** The list of one virtual host is also the dry run of `dropLeft`. */
const listLeftOfVhost = action('management', async (call: Call) => {
  const counted = await call.management.removals.ofContainer({ vhost: vhostOf(call), isLeft: true });
  return ok({ ...orRefuse(counted), ...(await leftIn(call)) });
});

/** Drops dead letters of the queues in `queues`. Only `?all=true` drops all, because a proxy may remove the body with the names. */
const dropLeft = action(
  'administrator',
  async call => {
    const names = call.query.all === 'true' ? 'all' : call.body.queues;
    if (names === 'all' && call.body.queues !== undefined) throw badRequest('use either queues or all=true, not both');
    if (names === undefined)
      throw badRequest('queues is missing; all=true drops the dead letters of all deleted queues');
    const { removals, leftDeadLetters } = call.management;
    orRefuse(await removals.checkContainer({ vhost: vhostOf(call), isLeft: true }, call.query.shown));
    const { messageCount } = orRefuse(await leftDeadLetters.drop(vhostOf(call), names));
    return ok({ dropped: messageCount });
  },
  fields({ queues: optional(strings) }),
);

/** Rejecting messages requires the same permission as consuming them. */
const reject = action(
  'management',
  async call => {
    const queue = readableQueue(call);
    const places = call.body.positions.flatMap(position => parseMessagePosition(position) ?? []);
    if (places.length === 0 || places.length < call.body.positions.length)
      throw badRequest('positions must be a list of positions of messages');
    return ok({ messages: orRefuse(await call.management.messages.reject(queue, places)) });
  },
  fields({ positions: strings }),
);

export const DEAD_LETTERS = declared({
  '/warren/queues/:vhost/:queue/reject': { about: 'Dead-letters the messages at `positions`', POST: reject },
  '/warren/dead-letters': {
    about:
      'Lists the [deleted queues](reference/dead-letters.md#when-the-queue-is-deleted) whose dead letters still wait for their target',
    GET: listLeft,
  },
  '/warren/dead-letters/:vhost': {
    about:
      '`GET` lists the deleted queues of a virtual host whose dead letters still wait for their target; `DELETE` drops the dead letters of the queues in `queues`, or of all with `?all=true`',
    GET: listLeftOfVhost,
    DELETE: dropLeft,
  },
});

import { createSuperStream, PARTITIONS_MAX } from '../../../broker/service/stream-declarations.ts';
import { order } from '../../../broker/session/declaring/queue-orders.ts';
import { inSession, orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { fields, integer, optional, string, table } from '../requests/fields.ts';
import { badRequest, refusalOf } from '../requests/refusal.ts';
import { vhostOf } from '../requests/vhost-scope.ts';
import { findQueue, orderQueue } from './queues.ts';

const declareSuperStream = action(
  'management',
  async call => {
    const [vhost, superStream] = [vhostOf(call), call.path.name!];
    const { partitions: count, 'binding-keys': keys, arguments: given } = call.body;
    if ((count === undefined) === (keys === undefined)) throw badRequest("give either 'partitions' or 'binding-keys'");
    const routingKeys =
      keys?.split(',').flatMap(key => key.trim() || []) ?? Array.from({ length: count! }, (_, i) => `${i}`);
    const settings = new Map(Array.from(given, ([name, field]) => [name, 'value' in field ? String(field.value) : '']));
    const request = { superStream, partitions: routingKeys.map(key => `${superStream}-${key}`), routingKeys, settings };
    const permission = call.caller.identity.permission(vhost);
    const error = await inSession(call, vhost, session => createSuperStream(session, permission, request));
    // The statuses are RabbitMQ's.
    if (error !== undefined) throw error.code === 'exists' ? badRequest(error.text) : refusalOf(error);
    return NO_CONTENT;
  },
  fields({ partitions: optional(integer(1, PARTITIONS_MAX)), 'binding-keys': optional(string), arguments: table }),
);

const listOffsets = action('management', async (call: Call) => {
  const offsets = orRefuse(await call.management.kept.storedOffsets(findQueue(call)));
  return ok(Array.from(offsets, ([name, offset]) => ({ name, offset })).sort((a, b) => a.offset - b.offset));
});

export const STREAMS = declared({
  '/stream/super-streams/:vhost/:name': {
    about:
      'Creates a [super stream](reference/stream-protocol.md#super-streams), from a number of partitions or a comma-separated list of binding keys',
    PUT: declareSuperStream,
  },
  '/warren/queues/:vhost/:queue/offsets': {
    about:
      'Lists the [offsets](reference/stream-protocol.md#stored-offsets) that consumers have stored in a stream queue, the lowest first',
    GET: listOffsets,
  },
  '/warren/queues/:vhost/:queue/offsets/:name': {
    about: 'Deletes the offset that a consumer has stored under this name, if it exists',
    DELETE: action('management', (call: Call) => orderQueue(call, order('deleteOffset', call.path.name!))),
  },
});

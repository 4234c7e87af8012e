import { order } from '../../../broker/session/declaring/queue-orders.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { fields, oneOf } from '../requests/fields.ts';
import { findQueue, orderQueue } from './queues.ts';

/** Lists the releases of the workers of a queue, and those that its messages need. */
const listReleases = action('management', async (call: Call) => {
  const rows = await call.management.lists.workerReleases(findQueue(call).id);
  const sorted = rows.toSorted((a, b) => a.release.localeCompare(b.release, 'en', { numeric: true }));
  return ok(sorted);
});

const forgetRelease = action('management', (call: Call) =>
  orderQueue(call, order('forgetRelease', call.path.release!)),
);

const setCanaryShare = action(
  'management',
  (call: Call<{ readonly messages: string }>) =>
    orderQueue(call, order('shareRelease', { release: call.path.release!, hasAll: call.body.messages === 'all' })),
  fields({ messages: oneOf('all', 'none') }),
);

export const RELEASES = declared({
  '/warren/queues/:vhost/:queue/releases': {
    about:
      'Lists the [versions](use/deploying-workers.md#jobs-that-need-the-new-release) (releases) of the workers of a queue, and the number of messages that wait for each',
    GET: listReleases,
  },
  '/warren/queues/:vhost/:queue/releases/:release': {
    about:
      '`PUT` ends the canary phase of a worker version: with `messages: all` it gets its full share, and with `none` no messages; `DELETE` lets all workers take the messages that need this version',
    PUT: setCanaryShare,
    DELETE: forgetRelease,
  },
});

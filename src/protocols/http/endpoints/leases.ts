import { order } from '../../../broker/session/declaring/queue-orders.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { badRequest } from '../requests/refusal.ts';
import { shownQueue } from './browsing.ts';
import { orderQueue } from './queues.ts';

function leaseId(text: string): number {
  if (/^\d+$/.test(text) && Number(text) < 2 ** 32) return Number(text);
  throw badRequest(`'${text}' is not the id of a lease, which is a number from the list of leases`);
}

const listLeases = action('management', async (call: Call) => {
  const { lease } = call.query;
  const rows = await call.management.leases(shownQueue(call), lease === undefined ? undefined : leaseId(lease));
  return ok(
    orRefuse(rows).map(({ id, worker, messages, jobIds, isReleased, leftMs, total }) => ({
      lease: id,
      worker,
      messages,
      job_ids: jobIds,
      released: isReleased,
      left_ms: leftMs,
      total,
    })),
  );
});

const releaseLease = action('management', (call: Call) =>
  orderQueue(call, order('releaseLease', leaseId(call.path.lease!))),
);

export const LEASES = declared({
  '/warren/queues/:vhost/:queue/leases': {
    about:
      'Lists the [leases](reference/leases.md) by which disconnected workers keep their running jobs; `?lease=` selects one',
    GET: listLeases,
  },
  '/warren/queues/:vhost/:queue/leases/:lease': {
    about: 'Ends a lease, if it exists: its jobs are requeued within 5 seconds, which does not count as a failure',
    DELETE: releaseLease,
  },
});

import type { ClearingOrder } from '../../../admin/tasks/clearings.ts';
import type { ClearingKind } from '../../../service-definitions/requests/clearing-request.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { fields, optional, string, strings } from '../requests/fields.ts';
import { refusalOf } from '../requests/refusal.ts';
import { vhostOf } from '../requests/vhost-scope.ts';
import { begun } from './tasks.ts';

function orderOf(kind: ClearingKind, call: Call<{ readonly queues: readonly string[] }>): ClearingOrder {
  const { management, caller, body } = call;
  const vhost = vhostOf(call);
  const access = management.accessOf(caller.identity, vhost);
  for (const queue of body.queues) {
    const refused = access.queue(kind === 'purge-queues' ? 'read' : 'configure', queue);
    if (refused !== undefined) throw refusalOf(refused);
  }
  return { kind, vhost, queues: body.queues, user: caller.user };
}

const clear = (kind: ClearingKind) =>
  action(
    'management',
    async call => begun(call, orRefuse(await call.management.clearings.start(orderOf(kind, call), call.body.shown))),
    fields({ queues: strings, shown: optional(string) }),
  );

const dryRun = (kind: ClearingKind) =>
  action(
    'management',
    async call => ok(orRefuse(await call.management.clearings.dryRun(orderOf(kind, call)))),
    fields({ queues: strings }),
  );

/** Operations that delete or purge many queues. Their dry runs also serve the requests for one queue. */
export const CLEARINGS = declared({
  '/warren/delete-queues/:vhost': {
    about: 'Starts a bulk operation that deletes up to 5,000 queues',
    POST: clear('delete-queues'),
  },
  '/warren/delete-queues/:vhost/dry-run': {
    about: '[Counts the messages](reference/http-api.md#dry-runs) that would be deleted with these queues',
    POST: dryRun('delete-queues'),
  },
  '/warren/purge-queues/:vhost': {
    about: 'Starts a bulk operation that purges up to 5,000 queues',
    POST: clear('purge-queues'),
  },
  '/warren/purge-queues/:vhost/dry-run': {
    about: '[Counts the messages](reference/http-api.md#dry-runs) that a purge of these queues would delete',
    POST: dryRun('purge-queues'),
  },
});

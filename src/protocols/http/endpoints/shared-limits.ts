import type { SharedLimitRow } from '../../../admin/parameters/shared-limit-administration.ts';
import type { NameInVhost } from '../../../service-definitions/consent/consent.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { fields, integer, number, optional } from '../requests/fields.ts';
import { vhostOf, visible } from '../requests/vhost-scope.ts';

const limitJson = ({ vhost, name, perSecond, atOnce, queues }: SharedLimitRow) => ({
  vhost,
  name,
  per_second: perSecond ?? null,
  at_once: atOnce ?? null,
  running: queues.reduce((sum, { running }) => sum + running, 0),
  workers: queues.reduce((sum, { workers }) => sum + workers, 0),
  queues: queues.map(({ queue, running, workers, isWaiting }) => ({ queue, running, workers, waiting: isWaiting })),
});

const list = action('management', async (call: Call) =>
  ok(visible(call, await call.management.sharedLimits.list()).map(limitJson)),
);

const nameInVhostOf = (call: Call): NameInVhost => ({ vhost: vhostOf(call), name: call.path.name! });

const all = {
  about:
    'Lists the [rate and concurrency limits](use/queues.md#shared-limits) that several queues share, and how much of them each queue uses',
  GET: list,
};

export const SHARED_LIMITS = declared({
  '/warren/shared-limits': all,
  '/warren/shared-limits/:vhost': all,
  '/warren/shared-limits/:vhost/:name': {
    about:
      '`PUT` sets a limit that several queues share, with `per_second` (rate), `at_once` (concurrency) or both; `DELETE` deletes it',
    PUT: action(
      'policymaker',
      async call => {
        const { per_second: perSecond, at_once: atOnce } = call.body;
        orRefuse(await call.management.sharedLimits.set(nameInVhostOf(call), { perSecond, atOnce }));
        return NO_CONTENT;
      },
      fields({ per_second: optional(number), at_once: optional(integer(1)) }),
    ),
    DELETE: action('policymaker', async (call: Call) => {
      orRefuse(await call.management.sharedLimits.delete(nameInVhostOf(call)));
      return NO_CONTENT;
    }),
  },
});

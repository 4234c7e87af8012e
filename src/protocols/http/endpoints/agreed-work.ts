import type { AgreedWork } from '../../../admin/parameters/agreed-work.ts';
import { noSuch } from '../../../broker/port/broker-error.ts';
import type { NameInVhost } from '../../../service-definitions/consent/consent.ts';
import { orRefuse, setterOf } from '../requests/broker-session.ts';
import { action, type Call, NO_CONTENT } from '../requests/endpoint.ts';
import { notFound } from '../requests/refusal.ts';
import { vhostOf } from '../requests/vhost-scope.ts';

type Kind = 'shovels' | 'schedules' | 'upstreams';

/** Returns the name of the shovel, schedule or upstream in the path. Throws if there is none. */
export function findWork(call: Call, kind: Kind): NameInVhost {
  const work: AgreedWork = call.management[kind];
  const place = { vhost: vhostOf(call), name: call.path.name! };
  if (work.find(place) === undefined) throw notFound(noSuch(work.component, place));
  return place;
}

/** Requires the same tag as defining the work. In RabbitMQ, `monitoring` is enough to delete a shovel. */
export const changeWork = (kind: Kind, change: 'pause' | 'resume' | 'delete') =>
  action('policymaker', async (call: Call) => {
    orRefuse(await call.management[kind][change](findWork(call, kind), setterOf(call)));
    return NO_CONTENT;
  });

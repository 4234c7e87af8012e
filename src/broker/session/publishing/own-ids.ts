import { digestOf } from '../../../lib/digest.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { ID_HEADER } from '../../../message/job-key.ts';
import { isCeleryTask, TASK_ID } from '../../../message/job-name.ts';
import { type JobFields, TRACKED_ID } from '../../../message/message-block.ts';
import { withOwnId } from '../../../message/own-id.ts';
import { decodeProperties, messageIdOf } from '../../../message/properties.ts';
import { hasJobIds } from '../../../queue/commands/queue-config.ts';
import type { ClusterGateway } from '../../gateway/gateway.ts';
import type { Publish } from '../../port/broker.ts';
import { type BrokerError, notBeforeUpgrade } from '../../port/broker-error.ts';
import type { Route } from '../../routing/router.ts';
import type { RoutePlan } from './targets.ts';

/**
 * A client sends the key of a job as its message id, and a schedule sends its own id for each run. The node makes that the job's key, and
 * gives the job an id of its own. So clients need not know whether an upgrade is finished, and those of all releases get the same rules.
 */

/** The properties and the fields of a job with its own id. Undefined: the message keeps its id. */
export function withKeyApart(
  { ownId, isKeyed, keepsLast, origin }: Publish,
  properties: Uint8Array,
  fields: JobFields,
  plan: RoutePlan,
): (JobFields & { readonly properties: Uint8Array }) | undefined {
  if (ownId === undefined) return undefined;
  // A queue that does not track its jobs has no keys.
  if (!(isKeyed ? plan.idHeaders.includes(TRACKED_ID) : origin?.isFixedRun && plan.hasJobIds)) return undefined;
  const known = decodeProperties(properties);
  const key = known?.messageId;
  // Celery names its retries and its result after the task id. If that stayed the key, the retries of the next job would be duplicates.
  const idHeaders = [ID_HEADER, ...plan.idHeaders, ...(isCeleryTask(known?.headers) ? [TASK_ID] : [])];
  const own = key ? withOwnId(known, ownId, key, idHeaders) : undefined;
  if (own === undefined) return undefined;
  return {
    properties: own,
    // Queues without keys go on to deduplicate by the ids that the publisher has sent.
    ids: fields.ids!.map(id => (id.header === TRACKED_ID ? { header: TRACKED_ID, digest: digestOf(ownId) } : id)),
    origin: { ...fields.origin, isFixedRun: false, sharesId: false },
    key: { digest: digestOf(key!), jobId: ownId },
    isKeyed: true,
    keepsLast,
  };
}

/** Until the upgrade is finished, the key stays the id. `warren status` names the queues whose handlers may rely on that. */
export function noteSharedId(gateway: Pick<ClusterGateway, 'version' | 'settings' | 'seenBreaks'>, route: Route): void {
  if (gateway.version >= VERSIONS.v2_0_0) return;
  for (const queue of route) {
    if (gateway.settings.of(queue).track !== undefined)
      gateway.seenBreaks.note({ kind: 'keyed-job', vhost: queue.vhost, name: queue.name });
  }
}

/** Refuses a publish with `keepsLast` unless all of its queues will follow that. */
export function checkKeepLast(
  { isKeyed, properties }: Publish,
  { targets }: RoutePlan,
  version: number,
): BrokerError | undefined {
  if (version < VERSIONS.v2_0_0) return notBeforeUpgrade('keepLast is');
  if (!isKeyed || !messageIdOf(properties)) return { code: 'invalid', text: 'keepLast needs a key' };
  if (targets.every(({ configs }) => configs.every(hasJobIds))) return undefined;
  return { code: 'invalid', text: 'keepLast needs a job queue with one partition' };
}

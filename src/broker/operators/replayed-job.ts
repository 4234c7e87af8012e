import { derivedUuid, digestOf } from '../../lib/digest.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { isCeleryTask } from '../../message/job-name.ts';
import type { JobAlias } from '../../message/message-block.ts';
import { keyIn, withOwnId } from '../../message/own-id.ts';
import { decodeProperties, trackedIdOf } from '../../message/properties.ts';
import { keepsLast } from '../../queue/commands/queue-config.ts';
import type { ClusterGateway } from '../gateway/gateway.ts';
import type { QueueRecord } from '../records/topology-records.ts';

/**
 * A replayed job is a new job, so it gets a new id, which follows from the values in `copy`. Undefined: the message keeps its id, because
 * the target does not track jobs or keeps the last message with each id, or because it is a Celery task, whose chain or chord knows it by
 * that id.
 */
export function replayedJob(
  { settings, version }: Pick<ClusterGateway, 'settings' | 'version'>,
  target: QueueRecord,
  encoded: Uint8Array,
  copy: readonly unknown[],
): { readonly properties: Uint8Array; readonly replayOf: JobAlias } | undefined {
  const config = settings.of(target);
  if (config.track === undefined || keepsLast(config) || version < VERSIONS.v2_0_0) return undefined;
  const [id, known] = [trackedIdOf(encoded), decodeProperties(encoded)];
  if (id === undefined || known === undefined || isCeleryTask(known.headers)) return undefined;
  const jobId = derivedUuid(...copy);
  const properties = withOwnId(known, jobId, keyIn(known.messageId, known.headers));
  return properties && { properties, replayOf: { digest: digestOf(id), jobId } };
}

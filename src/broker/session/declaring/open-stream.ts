import { failed } from '../../../lib/result.ts';
import { STREAM_NAME_LENGTH_MAX, STREAM_NAMES_MAX } from '../../../queue/commands/limits.ts';
import { isStream } from '../../arguments/queue-type.ts';
import type { ClusterGateway } from '../../gateway/gateway.ts';
import type { Result } from '../../port/broker.ts';
import type { OpenStream } from '../../port/stream.ts';
import type { StreamWatch } from '../listing/stream-watch.ts';
import type { SessionQueues } from './session-queues.ts';

/** Finds a stream for the stream protocol. Queues of other types count as missing. */
export function openStream(
  gateway: Pick<ClusterGateway, 'topology' | 'version' | 'replicaCount'>,
  queues: SessionQueues,
  watch: StreamWatch,
  { vhost, name }: { readonly vhost: string; readonly name: string },
): Result<OpenStream> {
  const { topology } = gateway;
  const queue = topology.queue(vhost, name);
  if (queue === undefined || !isStream(queue.arguments)) return failed({ code: 'no-queue', vhost, name });
  const stream: OpenStream = {
    id: queue.id,
    name,
    get exists() {
      return !topology.isRemoved(queue.id);
    },
    replicaCount: () => gateway.replicaCount(queue.home),
    async state(client) {
      const outcome = await queues.askAll(queue, { kind: 'stream-state', name: client });
      return outcome?.kind === 'stream-state' ? { ok: true, value: outcome } : queues.gone(queue, outcome);
    },
    async storeOffset(reader, offset) {
      const refuse = (reason: string): void =>
        watch.report(
          'refused-offset',
          queue,
          `stream ${name} has not stored the offset of reader ${reader.slice(0, STREAM_NAME_LENGTH_MAX)}: ${reason}`,
        );
      if (reader.length > STREAM_NAME_LENGTH_MAX)
        return refuse(`a name has at most ${STREAM_NAME_LENGTH_MAX} characters`);
      const outcome = await queues.askAll(queue, { kind: 'store-offset', name: reader, offset, isRestored: false });
      if (outcome?.kind === 'refused') refuse(`it has its maximum of ${STREAM_NAMES_MAX} names`);
    },
  };
  return { ok: true, value: stream };
}

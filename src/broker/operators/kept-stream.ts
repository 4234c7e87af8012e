import { failed } from '../../lib/result.ts';
import { isStream } from '../arguments/queue-type.ts';
import type { ClusterGateway } from '../gateway/gateway.ts';
import type { Result } from '../port/broker.ts';
import { invalid } from '../port/broker-error.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import { queueNameOfHistory } from '../topology/history-queues.ts';

/** The stream that keeps the messages of a queue: the queue itself if it is a stream, or its history. */
export function streamOrHistoryOf(
  { topology, settings }: Pick<ClusterGateway, 'topology' | 'settings'>,
  vhost: string,
  named: string,
): Result<QueueRecord> {
  const name = queueNameOfHistory(named) ?? named;
  const queue = topology.queue(vhost, name);
  if (queue === undefined) {
    return failed(topology.hasVhost(vhost) ? { code: 'no-queue', vhost, name } : { code: 'no-vhost', vhost });
  }
  const stream = isStream(queue.arguments) ? queue : settings.historyOf(queue);
  if (stream !== undefined) return { ok: true, value: stream };
  const how = "a policy with 'history-max-age', or its argument 'x-history-max-age', gives it one";
  return invalid(`queue '${name}' has no history: ${how}`);
}

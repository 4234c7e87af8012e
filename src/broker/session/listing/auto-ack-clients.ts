import type { ConnectRequest } from '../../port/broker.ts';
import type { QueueRecord } from '../../records/topology-records.ts';

/** A client that acknowledges automatically: if it fails, the jobs that it has are lost. */
export interface AutoAckClient {
  readonly user: string;
  readonly vhost: string;
  readonly clientName: string | undefined;
  /** The name of a durable queue. */
  readonly queue: string;
}

interface Client {
  readonly user: string;
  readonly request: Pick<ConnectRequest, 'vhost' | 'clientName'>;
  sessions(): Iterable<{ consumers(): Iterable<{ readonly autoAck: boolean; readonly queue: QueueRecord }> }>;
}

/** Returns the clients that acknowledge automatically on durable queues: at most `max`, and one for each queue. */
export function autoAckClients(clients: Iterable<Client>, max: number): AutoAckClient[] {
  const found = new Map<number, AutoAckClient>();
  for (const client of clients) {
    const { vhost, clientName } = client.request;
    for (const session of client.sessions()) {
      for (const { autoAck, queue } of session.consumers()) {
        if (!autoAck || !queue.durable || queue.autoDelete) continue;
        found.set(queue.id, { user: client.user, vhost, clientName, queue: queue.name });
        if (found.size === max) return [...found.values()];
      }
    }
  }
  return [...found.values()];
}

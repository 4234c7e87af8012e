import type { Queue } from '../../gen/warren/v1/admin_pb.ts';
import type { Table } from '../../http-api/common.ts';
import { at } from '../../http-api/paths.ts';
import type { AdminClient } from '../lib/admin-client.ts';
import { rowsOf } from '../lib/node-lists.ts';
import { expirySettings, queueLimit } from './queue-settings.ts';
import { isMeant, keyOf, type Side, type SideClient, type SideQueue } from './side.ts';

export const DELAYING = 'x-delayed-message';

/** The cluster of this command line. Connections of its own bridges are not included. */
export class OwnSide implements Side {
  readonly name = 'this cluster';
  readonly #client: AdminClient;

  constructor(client: AdminClient) {
    this.#client = client;
  }

  async vhosts(): Promise<readonly string[]> {
    return (await rowsOf(this.#client, 'vhosts')).map(({ name }) => name);
  }

  async queues(): Promise<readonly SideQueue[]> {
    const policies = await this.#policies();
    const consumers = new Map<string, number>();
    for (const { vhost, queue } of await rowsOf(this.#client, 'consumers')) {
      const key = keyOf({ vhost, name: queue });
      consumers.set(key, (consumers.get(key) ?? 0) + 1);
    }
    const all: SideQueue[] = [];
    for await (const { queues } of this.#client.stream('listQueues', {})) {
      for (const queue of queues) {
        const { vhost, name, resting = 0n, restsUntilMs } = queue;
        const settings = [plain(queue.arguments), policies.get(keyOf(queue)) ?? {}] as const;
        all.push({
          vhost,
          name,
          isStream: queue.type === 'stream',
          isOfClient: queue.autoDelete || queue.exclusiveOwner !== undefined,
          messages: messagesOf(queue),
          bytes: Number(queue.bytes ?? 0),
          limit: queueLimit(...settings),
          times: {
            ...expirySettings(...settings),
            delayed: Number(resting),
            nextDueMs: restsUntilMs === undefined ? undefined : Number(restsUntilMs),
          },
          consumers: consumers.get(keyOf({ vhost, name })) ?? 0,
          isPublishedTo: false,
        });
      }
    }
    return all;
  }

  async clients(only: string | undefined): Promise<readonly SideClient[]> {
    const connections = (await rowsOf(this.#client, 'connections')).filter(({ vhost }) => isMeant(vhost, only));
    return connections.map(({ user, peerAddress, clientName }) => ({
      text: clientText(user, peerAddress, clientName),
    }));
  }

  async delaying(only: string | undefined): Promise<readonly string[]> {
    const names: string[] = [];
    for (const { vhost, name: exchange, type } of await rowsOf(this.#client, 'exchanges')) {
      if (type !== DELAYING || !isMeant(vhost, only)) continue;
      const path = at('warren/delays/:vhost/:exchange', vhost, exchange);
      const { messages } = await this.#client.api('GET', path);
      if (messages.length > 0) names.push(exchange);
    }
    return names;
  }

  /** Returns what the policies of each queue say together. */
  async #policies(): Promise<ReadonlyMap<string, Table | undefined>> {
    const rows = await this.#client.api('GET', 'queues?columns=vhost,name,effective_policy_definition');
    return new Map(rows.map(row => [keyOf(row), row.effective_policy_definition]));
  }
}

/** Converts numbers of all types to those of JSON. */
const plain = (values: Queue['arguments']): Readonly<Record<string, unknown>> =>
  Object.fromEntries(
    Object.entries(values).map(([name, { value }]) => [
      name,
      typeof value.value === 'bigint' ? Number(value.value) : value.value,
    ]),
  );

/** Returns the number of messages, including those that wait for a retry or as dead letters. Undefined without a leader. */
export function messagesOf(queue: Partial<Queue>): number | undefined {
  const { ready, unacked = 0n, resting = 0n, deadLetters = 0 } = queue;
  return ready === undefined ? undefined : Number(ready + unacked + resting) + deadLetters;
}

export const clientText = (user: string, address: string, name: string | undefined): string =>
  `user '${user}' from ${address}${name === undefined ? '' : ` (${name})`}`;

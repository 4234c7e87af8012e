import { EMPTY_TABLE } from '../../message/field-table.ts';
import type { InternalBroker, InternalRequest } from '../port/broker.ts';
import { InternalClient } from './internal-client.ts';

/**
 * Claims work that only one node of the cluster may do. Returns the client that holds the claim; undefined if another node has it, or
 * group 0 has not answered. The claim is an exclusive queue, which ends with its client (R4); then another node can claim the work.
 *
 * Each claim has a client of its own, so closing that client is the only way to release it. A deletion of the queue could time out, but
 * the end of a client is repeated until group 0 has answered (R25). `ended` is called when the client has ended, for whatever reason.
 */
export async function claim(
  broker: InternalBroker,
  request: InternalRequest,
  name: string,
  ended: () => void = () => {},
): Promise<InternalClient | undefined> {
  const opened = await InternalClient.open(broker, request, ended);
  if (!opened.ok) return undefined;
  const client = opened.value;
  const flags = { passive: false, durable: false, exclusive: true, autoDelete: false, arguments: EMPTY_TABLE };
  const declared = await client.session.declareQueue({ name, ...flags });
  // A declaration that has timed out may still happen.
  if (!declared.ok) client.close();
  return client.isOver ? undefined : client;
}

/** Whether a node has claimed the work, as far as this node knows. */
export function isClaimed({ session }: InternalClient, name: string): boolean {
  const found = session.bindings(name);
  return found.ok || found.error.code === 'locked';
}

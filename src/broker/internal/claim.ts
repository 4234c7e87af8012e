import { EMPTY_TABLE } from '../../message/field-table.ts';
import type { InternalBroker, InternalRequest } from '../port/broker.ts';
import { InternalClient } from './internal-client.ts';

const KINDS = ['federation', 'job', 'mqtt', 'schedule', 'shovel'] as const;
export type ClaimKind = (typeof KINDS)[number];

/** Separates the kind of the work from its name. */
const KEEPER = '-keeper-of-';
const CLAIM_NAME = new RegExp(`^(?:${KINDS.join('|')})${KEEPER}`);

/** The name of the queue that represents the claim of a node to some work. */
export const claimName = (kind: ClaimKind, work: string): string => `${kind}${KEEPER}${work}`;

/** Whether an exclusive queue with this name is a claim. Users cannot declare such a queue. */
export const isClaimName = (name: string): boolean => CLAIM_NAME.test(name);

/** Whether a queue is a claim. Claims have no messages, are not listed, and neither policies nor `max-queues` apply to them. */
export const isClaim = ({
  name,
  exclusiveOwner,
}: {
  readonly name: string;
  readonly exclusiveOwner?: unknown;
}): boolean => exclusiveOwner !== undefined && isClaimName(name);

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

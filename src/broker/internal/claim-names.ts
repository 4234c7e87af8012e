const KINDS = ['federation', 'job', 'mqtt', 'schedule', 'shovel', 'stream-group'] as const;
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

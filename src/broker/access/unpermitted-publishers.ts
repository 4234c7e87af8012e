import type { Identity } from '../port/identity.ts';

/** A user who has reached job queues without the write permission for their names. */
export interface UnpermittedPublisher {
  readonly user: string;
  readonly vhost: string;
  readonly queues: readonly string[];
}

/** Further users, and further queues of one user, are noted when earlier ones have got their permissions. */
const USERS_MAX = 1_000;
const QUEUES_MAX = 20;

/** The users of this node whose publishes will be refused when the cluster has version 78. */
export class UnpermittedPublishers {
  readonly #noted = new Map<string, { identity: Identity; readonly vhost: string; readonly queues: Set<string> }>();

  note(identity: Identity, vhost: string, queue: string): void {
    const key = JSON.stringify([identity.name, vhost]);
    const noted = this.#noted.get(key) ?? { identity, vhost, queues: new Set<string>() };
    noted.identity = identity;
    if (noted.queues.size < QUEUES_MAX) noted.queues.add(queue);
    if (this.#noted.size < USERS_MAX) this.#noted.set(key, noted);
  }

  /** Forgets the users who have got their permissions or were deleted, and returns the others. */
  list(): UnpermittedPublisher[] {
    for (const [key, { identity, vhost, queues }] of this.#noted) {
      for (const queue of queues) if (identity.permission(vhost)?.allows('write', queue)) queues.delete(queue);
      if (queues.size === 0 || !identity.exists) this.#noted.delete(key);
    }
    return Array.from(this.#noted.values(), ({ identity, vhost, queues }) => ({
      user: identity.name,
      vhost,
      queues: [...queues],
    }));
  }
}

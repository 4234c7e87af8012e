import type { AccessView } from '../../broker/access/access-control.ts';
import { StoredIdentity } from '../../broker/access/stored-users.ts';
import type { Identity, Permission, TopicScope } from '../../broker/port/identity.ts';

/** A user of the directory. All connections of the user on this node share this object. */
export class DirectoryUser {
  readonly name: string;
  /** The names of the stored users whose rights apply to this user. */
  #rights: readonly string[] = [];
  /** Counts the changes of the rights. */
  #changes = 0;
  /** The time at which the entry was read. */
  readMs = 0;
  /** Whether the directory has revoked the user's access. */
  hasEnded = false;

  constructor(name: string) {
    this.name = name;
  }

  get rights(): readonly string[] {
    return this.#rights;
  }

  get changes(): number {
    return this.#changes;
  }

  setRights(rights: readonly string[]): void {
    if (rights.length === this.#rights.length && rights.every((user, i) => user === this.#rights[i])) return;
    this.#rights = rights;
    this.#changes++;
  }
}

/** The identity of a directory user, with the current rights of its entry. */
export class DirectoryIdentity implements Identity {
  readonly origin = 'directory';
  readonly user: DirectoryUser;
  readonly #access: AccessView;
  #rights: StoredIdentity;
  #changes: number;

  constructor(user: DirectoryUser, access: AccessView) {
    this.user = user;
    this.#access = access;
    this.#changes = user.changes;
    this.#rights = new StoredIdentity(user.name, access, user.rights);
  }

  get name(): string {
    return this.user.name;
  }
  get tags(): readonly string[] {
    return this.#present.tags;
  }
  get version(): number {
    // Both numbers only increase, so the sum differs after each change.
    return this.#access.version + this.user.changes;
  }
  get exists(): boolean {
    return this.#present.exists;
  }
  get endsAtMs(): number {
    return this.user.hasEnded ? 0 : Number.POSITIVE_INFINITY;
  }

  permission(vhost: string): Permission | undefined {
    return this.#present.permission(vhost);
  }

  topicPermission(place: TopicScope): Permission | undefined {
    return this.#present.topicPermission(place);
  }

  /** A password does not expire, so a new one is not checked. */
  renew(): Promise<undefined> {
    return Promise.resolve(undefined);
  }

  get #present(): StoredIdentity {
    if (this.#changes !== this.user.changes) {
      this.#changes = this.user.changes;
      this.#rights = new StoredIdentity(this.name, this.#access, this.user.rights);
    }
    return this.#rights;
  }
}

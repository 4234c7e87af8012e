import { failed } from '../../lib/result.ts';
import type { ParametersView } from '../policies/parameters.ts';
import { protectionSetting } from '../policies/vhost-settings.ts';
import type { Result } from '../port/broker.ts';
import type { AccessCommand, AccessCommandOf } from './access-commands.ts';
import type { AccessView } from './access-control.ts';
import {
  NO_USER_LIMITS,
  NO_VHOST_LIMITS,
  type PasswordHash,
  type UserLimits,
  type VhostLimits,
} from './access-records.ts';
import type { PasswordHasher } from './passwords.ts';
import type { OnChange } from './state-change.ts';

type Fields<Kind extends AccessCommand['kind']> = Omit<AccessCommandOf<Kind>, 'kind'>;

/** A new user, or a change of one. Missing fields stay as they are. */
export interface UserChange {
  readonly user: string;
  /** Whether an existing user is an error (`exists`). */
  readonly mustBeNew?: boolean;
  /** A password, one of RabbitMQ's hashes, or `none` to forbid logins with a password. */
  readonly password?: { readonly clear: string } | PasswordHash | 'none' | undefined;
  readonly tags?: readonly string[] | undefined;
}

/** The part of the cluster that administration needs. */
export interface AccessGateway {
  readonly access: AccessView;
  readonly parameters: Pick<ParametersView, 'get'>;
  /** Whether this node may rely on its own state at this moment (R2). */
  mayRoute(): boolean;
  changeAccess(command: AccessCommand, changed?: OnChange): Promise<Result<void>>;
  /** Resolves when all nodes that may route have deleted the virtual host and its contents. */
  deleteVhost(vhost: string, changed?: OnChange): Promise<Result<void>>;
}

/**
 * Users, virtual hosts, permissions and limits of the cluster, for the command line, gRPC and HTTP. Changes are commands to group 0, and
 * resolve when every node that may route has applied them (R2).
 */
export class AccessAdministration {
  readonly #gateway: AccessGateway;
  readonly #passwords: PasswordHasher;
  readonly #changed: OnChange | undefined;

  constructor(gateway: AccessGateway, passwords: PasswordHasher, changed?: OnChange) {
    this.#gateway = gateway;
    this.#passwords = passwords;
    this.#changed = changed;
  }

  /** The same administration, with a callback for each change. */
  noting(changed: OnChange): AccessAdministration {
    return new AccessAdministration(this.#gateway, this.#passwords, changed);
  }

  /** The current state, as this node knows it. Lists are in ascending order of names. */
  get view(): AccessView {
    return this.#gateway.access;
  }

  /** Whether the user already has this password. */
  hasPassword(user: string, password: UserChange['password'] & {}): boolean {
    const stored = this.view.user(user)?.password;
    if (password === 'none' || stored === undefined) return password === 'none' && stored === undefined;
    if ('clear' in password) return this.#passwords.matches(password.clear, stored);
    return password.hash === stored.hash && password.hashing === stored.hashing;
  }

  /** The hash of a password for the definition of a user, with a new salt. */
  hashOf(password: string): string {
    return this.#passwords.hash(password).hash;
  }

  putVhost(vhost: Fields<'put-vhost'>): Promise<Result<void>> {
    return this.#change({ kind: 'put-vhost', ...vhost });
  }

  /** Resolves when its connections are closed, and its queues, exchanges and permissions are deleted. */
  deleteVhost(vhost: string): Promise<Result<void>> {
    if (this.#gateway.parameters.get(protectionSetting(vhost)) !== undefined) {
      const text = `virtual host '${vhost}' is protected from deletion; to lift the protection, use: warren vhosts unprotect ${vhost}`;
      return Promise.resolve(failed({ code: 'protected', text }));
    }
    return this.#gateway.deleteVhost(vhost, this.#changed);
  }

  putUser({ user, mustBeNew = false, password, tags }: UserChange): Promise<Result<void>> {
    return this.#change({
      kind: 'put-user',
      user,
      mustBeNew,
      password: this.#hashed(user, password),
      tags,
    });
  }

  /** Closes the user's connections, too. */
  deleteUser(user: string): Promise<Result<void>> {
    return this.#change({ kind: 'delete-user', user });
  }

  setPermissions(permissions: Fields<'set-permissions'>): Promise<Result<void>> {
    return this.#change({ kind: 'set-permissions', ...permissions });
  }

  clearPermissions(which: Fields<'clear-permissions'>): Promise<Result<void>> {
    return this.#change({ kind: 'clear-permissions', ...which });
  }

  setTopicPermissions(permissions: Fields<'set-topic-permissions'>): Promise<Result<void>> {
    return this.#change({ kind: 'set-topic-permissions', ...permissions });
  }

  clearTopicPermissions(which: Fields<'clear-topic-permissions'>): Promise<Result<void>> {
    return this.#change({ kind: 'clear-topic-permissions', ...which });
  }

  /** Sets all limits; a missing one is removed. */
  setVhostLimits(vhost: string, limits: Partial<VhostLimits>): Promise<Result<void>> {
    return this.#change({ kind: 'set-vhost-limits', vhost, limits: { ...NO_VHOST_LIMITS, ...limits } });
  }

  setUserLimits(user: string, limits: Partial<UserLimits>): Promise<Result<void>> {
    return this.#change({ kind: 'set-user-limits', user, limits: { ...NO_USER_LIMITS, ...limits } });
  }

  #change(command: AccessCommand): Promise<Result<void>> {
    return this.#gateway.changeAccess(command, this.#changed);
  }

  /** Keeps a hash of the same password, because a new salt would count as a change. */
  #hashed(user: string, password: UserChange['password']): PasswordHash | 'none' | undefined {
    if (typeof password !== 'object' || !('clear' in password)) return password;
    const isKept = this.#gateway.mayRoute() && this.hasPassword(user, password);
    return isKept ? undefined : this.#passwords.hash(password.clear);
  }
}

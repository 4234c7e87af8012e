import type { Result } from '../port/broker.ts';
import type { BrokerError } from '../port/broker-error.ts';
import {
  CERTIFIED,
  type Credentials,
  type Identity,
  type Operation,
  type Permission,
  type TopicScope,
} from '../port/identity.ts';
import type { AccessView } from './access-control.ts';
import type { PermissionRecord } from './access-records.ts';
import type { IdentitySource, LoginExplanation } from './identity-source.ts';
import type { PasswordHasher } from './passwords.ts';

/** The users that group 0 stores. */
export class StoredUsers implements IdentitySource {
  readonly #access: AccessView;
  readonly #passwords: PasswordHasher;

  constructor(access: AccessView, passwords: PasswordHasher) {
    this.#access = access;
    this.#passwords = passwords;
  }

  identify({ user, proof, origin = 'stored' }: Credentials): Promise<Result<Identity> | undefined> {
    if (user === undefined || origin !== 'stored') return Promise.resolve(undefined);
    const refused = this.#refuse(user, proof);
    const identity = new StoredIdentity(user, this.#access);
    return Promise.resolve(refused === undefined ? { ok: true, value: identity } : { ok: false, error: refused });
  }

  explainLogin(user: string, password: string | undefined): Promise<LoginExplanation> {
    const known = this.#access.user(user);
    const isThere = known !== undefined;
    const steps = [{ name: 'found as', result: isThere ? `stored user ${user}` : 'no stored user', isRight: isThere }];
    if (isThere && password !== undefined) {
      const refused = this.#refuse(user, password);
      const wrong = known.password === undefined ? 'the user has no password' : 'wrong';
      const isRight = refused === undefined;
      steps.push({ name: 'password', result: isRight ? 'right' : wrong, isRight });
    } else if (isThere && known.password === undefined) {
      steps.push({ name: 'password', result: 'none; only clients with a certificate can log in', isRight: true });
    }
    return Promise.resolve({ method: 'internal', steps, rights: steps.every(({ isRight }) => isRight) ? [user] : [] });
  }

  #refuse(user: string, proof: Credentials['proof']): BrokerError | undefined {
    if (proof === '') return { code: 'login-refused', text: `user '${user}' - blank password` };
    const known = this.#access.user(user);
    const isProven = proof === CERTIFIED ? known !== undefined : this.#passwords.matches(proof, known?.password);
    return isProven ? undefined : { code: 'login-refused', text: `user '${user}' - invalid credentials` };
  }
}

/** An identity with the current rights of `users`. By default, this is the stored user with the same name. */
export class StoredIdentity implements Identity {
  readonly name: string;
  readonly endsAtMs: number = Number.POSITIVE_INFINITY;
  readonly #access: AccessView;
  readonly #users: readonly string[];
  #records: readonly PermissionRecord[] = [];
  #permission: Permission | undefined;

  constructor(name: string, access: AccessView, users: readonly string[] = [name]) {
    this.name = name;
    this.#access = access;
    this.#users = users;
  }

  get version(): number {
    return this.#access.version;
  }

  get tags(): readonly string[] {
    return [...new Set(this.#users.flatMap(user => this.#access.user(user)?.tags ?? []))];
  }

  get exists(): boolean {
    return this.#users.some(user => this.#access.user(user) !== undefined);
  }

  permission(vhost: string): Permission | undefined {
    const records = this.#recordsIn(vhost);
    if (records.length !== this.#records.length || records.some((record, i) => record !== this.#records[i])) {
      this.#records = records;
      this.#permission = records.length === 0 ? undefined : { allows: this.#allows.bind(this, records) };
    }
    return this.#permission;
  }

  topicPermission({ vhost, exchange, clientId }: TopicScope): Permission | undefined {
    const names: Readonly<Record<string, string | undefined>> = {
      '{username}': this.name,
      '{vhost}': vhost,
      // Routing keys of MQTT's topics have `.` and `/` exchanged.
      '{client_id}': clientId?.replace(/[./]/g, character => (character === '.' ? '/' : '.')),
    };
    const grants = this.#recordsIn(vhost).map(record => {
      const topics = this.#access.topicPermission(record.user, vhost, exchange);
      return { record, keys: topics && { write: withNames(topics.write, names), read: withNames(topics.read, names) } };
    });
    if (grants.every(({ keys }) => keys === undefined)) return undefined;
    return {
      // The topic permission of a stored user only counts together with the same user's permission for the exchange.
      allows: (operation, key) =>
        operation !== 'configure' &&
        grants.some(
          ({ record, keys }) =>
            this.#allows([record], operation, exchange) && (keys === undefined || this.#matches(keys[operation], key)),
        ),
    };
  }

  /** A login with a password has no end, so the new password is not checked, as in RabbitMQ. */
  renew(): Promise<undefined> {
    return Promise.resolve(undefined);
  }

  #recordsIn(vhost: string): PermissionRecord[] {
    return this.#users.flatMap(user => this.#access.permission(user, vhost) ?? []);
  }

  #allows(records: readonly PermissionRecord[], operation: Operation, name: string): boolean {
    return records.some(record => this.#matches(record[operation], name));
  }

  #matches(pattern: string, name: string): boolean {
    return this.#access.pattern(pattern)?.matches(name) ?? false;
  }
}

/** Replaces `{username}`, `{vhost}` and `{client_id}` by their values, escaped, so that a name with special characters is not a pattern. */
const withNames = (pattern: string, names: Readonly<Record<string, string | undefined>>): string =>
  pattern.replace(/\{(username|vhost|client_id)\}/g, variable => escaped(names[variable] ?? variable));

const escaped = (name: string): string => name.replace(/[^A-Za-z0-9_]/g, character => `\\${character}`);

import type { Result } from '../../port/broker.ts';
import type { BrokerError } from '../../port/broker-error.ts';
import type { Identity, Operation, Permission, TopicScope } from '../../port/identity.ts';
import { type Grant, namesVhost, parseScope, withVhost } from './scope.ts';
import type { Token } from './token.ts';

interface VhostGrants {
  readonly vhost: string;
  readonly grants: readonly Grant[];
  readonly permission: Permission;
}

/** A user with a token. The token contains all permissions until a new one for the same user replaces it. */
export class TokenIdentity implements Identity {
  readonly exists = true;
  readonly #check: (secret: string) => Promise<Result<Token>>;
  #token: Token;
  #version = 0;
  /** The permissions of scopes without the variable `{vhost}`. */
  #grants: readonly Grant[];
  /** The last answer, which stays the same object until something changes, so that callers can cache it. */
  #last: VhostGrants | undefined;

  /** `check` validates a new secret. */
  constructor(token: Token, check: (secret: string) => Promise<Result<Token>>) {
    this.#token = token;
    this.#check = check;
    this.#grants = fixedGrants(token);
  }

  get name(): string {
    return this.#token.user;
  }
  get tags(): readonly string[] {
    return this.#token.tags;
  }
  get version(): number {
    return this.#version;
  }
  get endsAtMs(): number {
    return this.#token.endsAtMs;
  }

  permission(vhost: string): Permission | undefined {
    const { grants, permission } = this.#grantsIn(vhost);
    return grants.length === 0 ? undefined : permission;
  }

  /** Unlike for stored users, routing keys must be permitted explicitly, as in RabbitMQ. */
  topicPermission({ vhost, exchange }: TopicScope): Permission | undefined {
    const grants = this.#grantsIn(vhost).grants.filter(({ name, key }) => key !== undefined && name.matches(exchange));
    const allowsAll = (wanted: Operation): boolean =>
      grants.some(({ operation, key }) => operation === wanted && key!.matchesAll);
    if (allowsAll('write') && allowsAll('read')) return undefined;
    return {
      allows: (wanted, routingKey) =>
        grants.some(({ operation, key }) => operation === wanted && key!.matches(routingKey)),
    };
  }

  renew(secret: string): Promise<BrokerError | undefined> {
    return this.#check(secret).then(checked => {
      if (!checked.ok) return checked.error;
      if (checked.value.user !== this.name) {
        return { code: 'login-refused', text: `the new token is for user '${checked.value.user}', not '${this.name}'` };
      }
      this.#token = checked.value;
      this.#grants = fixedGrants(checked.value);
      this.#last = undefined;
      this.#version++;
      return undefined;
    });
  }

  #grantsIn(vhost: string): VhostGrants {
    if (this.#last?.vhost === vhost) return this.#last;
    const fitting = this.#token.scopes.filter(namesVhost).flatMap(scope => parseScope(withVhost(scope, vhost)) ?? []);
    const grants = [...this.#grants, ...fitting].filter(grant => grant.vhost.matches(vhost));
    const permission: Permission = {
      allows: (wanted, name) => grants.some(grant => grant.operation === wanted && grant.name.matches(name)),
    };
    this.#last = { vhost, grants, permission };
    return this.#last;
  }
}

const fixedGrants = ({ scopes }: Token): Grant[] =>
  scopes.filter(scope => !namesVhost(scope)).flatMap(scope => parseScope(scope) ?? []);

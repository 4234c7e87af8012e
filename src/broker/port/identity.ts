import type { Result } from '../../lib/result.ts';
import type { BrokerError } from './broker-error.ts';

export type Operation = 'configure' | 'write' | 'read';

/** Permits operations on names of exchanges and queues, or on routing keys. */
export interface Permission {
  allows(operation: Operation, name: string): boolean;
}

/** The proof of a user that a certificate or a cookie has identified. */
export const CERTIFIED = Symbol('certified');

/** Sources of users with a name and a password: the cluster itself, or a directory (LDAP). */
export type Origin = 'stored' | 'directory';

export interface Credentials {
  /** Undefined if the client sends no name; the secret then identifies the user. */
  readonly user: string | undefined;
  readonly proof: string | typeof CERTIFIED;
  /** The source of the user. Another source may have a user of the same name. Undefined: any source. */
  readonly origin?: Origin | undefined;
}

/** A client's credentials, or the reason why it has none. The broker gets the reason, too, because it logs and audits each refused login. */
export type GivenCredentials = Result<Credentials, string>;

/** The result of a client's certificate; undefined without one. */
export type CertificateLogin = GivenCredentials | undefined;

/**
 * A user and the user's permissions, according to the source that knows the user. Answers use the current rights, so changes apply to the
 * next operation of open connections.
 */
export interface Identity {
  readonly name: string;
  /** Set only for users of a directory. */
  readonly origin?: Origin | undefined;
  readonly tags: readonly string[];
  /** Changes whenever permissions may have changed. Cached answers are valid for one version. */
  readonly version: number;
  /** False if the user has been deleted. */
  readonly exists: boolean;
  /** The end of the login, in milliseconds since 1970; infinite for logins without an end. */
  readonly endsAtMs: number;
  /** Undefined if the user may not open the virtual host. The same object until something changes, so that answers can be cached. */
  permission(vhost: string): Permission | undefined;
  /** The permission for the routing keys of a topic exchange. Undefined if every key is permitted. */
  topicPermission(place: TopicScope): Permission | undefined;
  /** Renews the login with a new secret. Returns an error if it is refused. */
  renew(secret: string): Promise<BrokerError | undefined>;
}

export interface TopicScope {
  readonly vhost: string;
  readonly exchange: string;
  /** Undefined for protocols without client ids. */
  readonly clientId: string | undefined;
}

/** An identity without any permission. */
export const NO_IDENTITY: Identity = {
  name: '',
  tags: [],
  version: 0,
  exists: true,
  endsAtMs: Number.POSITIVE_INFINITY,
  permission: () => undefined,
  topicPermission: () => undefined,
  renew: () => Promise.resolve(undefined),
};

/** The same user with all permissions, for one request. */
export const withAllPermissions = (identity: Identity): Identity => ({
  ...NO_IDENTITY,
  name: identity.name,
  tags: identity.tags,
  permission: () => ({ allows: () => true }),
});

/** Users with this tag can see messages and histories without the permission to read. RabbitMQ does not have it. */
export const VIEWER = 'viewer';

/** Whether the user has one of these tags, or `administrator`. */
export const hasTag = ({ tags }: Identity, ...wanted: readonly string[]): boolean =>
  ['administrator', ...wanted].some(tag => tags.includes(tag));

/** Returns the reason for refusing a user for whom `hasTag` is false. */
export const missingTagText = ({ name }: Pick<Identity, 'name'>, ...wanted: readonly string[]): string =>
  `user '${name}' may not do this without the tag ${[...new Set(['administrator', ...wanted])].join(' or ')}`;

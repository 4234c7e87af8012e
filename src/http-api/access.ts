import type { QueueSums } from './queues.ts';

/** The virtual hosts in which the caller has each kind of permission. */
export type VhostAccess = {
  /** The virtual hosts in which the caller has a permission to configure. */
  readonly declares_in: readonly string[];
  /** The virtual hosts in which the caller has a permission to write. */
  readonly writes_in: readonly string[];
  /** The virtual hosts in which the caller has a permission to read. */
  readonly reads_in: readonly string[];
};

export type Access = {
  readonly configure: boolean;
  readonly write: boolean;
  readonly read: boolean;
  /** Whether the caller may browse the messages of the queue, which does not remove them. */
  readonly look: boolean;
};

export type Caller = { readonly name: string; readonly tags: readonly string[] };

export type Session = Caller & {
  /** When the OAuth 2.0 token of this login expires, in milliseconds since 1970. Null for logins without a token. */
  readonly endsAtMs: number | null;
  /** The URL template for links to a tracing system, with `{trace}` in place of the trace id. Null if none is configured. */
  readonly traceLink: string | null;
};

export type Issuer = {
  readonly oauth_enabled: true;
  readonly oauth_client_id: string;
  readonly oauth_provider_url: string;
  readonly oauth_scopes: string;
  readonly authorization_endpoint: string;
  readonly token_endpoint: string;
  /** The URL at which the identity provider logs a user out. Absent if it has none. */
  readonly end_session_endpoint?: string;
  readonly oauth_authorization_endpoint_params?: Readonly<Record<string, string>>;
};

export type UserLimits = { readonly 'max-connections'?: number; readonly 'max-channels'?: number };

export type VhostLimits = { readonly 'max-connections'?: number; readonly 'max-queues'?: number };

export type UserRow = Caller & {
  readonly password_hash: string;
  readonly hashing_algorithm: string;
  readonly limits: UserLimits;
};

export type Permission = Readonly<Record<'user' | 'vhost' | 'configure' | 'write' | 'read', string>>;

export type TopicPermission = Readonly<Record<'user' | 'vhost' | 'exchange' | 'write' | 'read', string>>;

export type Vhost = QueueSums & {
  readonly name: string;
  readonly description: string;
  readonly tags: readonly string[];
  readonly default_queue_type: string;
  readonly protected_from_deletion: boolean;
  readonly tracing: boolean;
  readonly metadata: {
    readonly description: string;
    readonly tags: readonly string[];
    readonly default_queue_type?: string;
    readonly protected_from_deletion?: boolean;
  };
  readonly cluster_state: Readonly<Record<string, string>>;
};

export type LoginAttempts = {
  readonly protocol: string;
  readonly auth_attempts: number;
  readonly auth_attempts_failed: number;
  readonly auth_attempts_succeeded: number;
};

export type ExplainedLogin = {
  readonly methods: readonly {
    readonly method: string;
    readonly steps: readonly { readonly name: string; readonly result: string; readonly right: boolean }[];
  }[];
  readonly tags: readonly string[];
  readonly permissions: readonly Permission[];
};

export type AuditEvent = {
  /** When the event happened, in ISO 8601 and UTC. */
  readonly time: string;
  readonly event: string;
  readonly node: string;
  /** The number of identical events that this entry stands for. Absent for a single event. */
  readonly count?: number;
  readonly user?: string;
  readonly address?: string;
  readonly protocol?: string;
  readonly before?: unknown;
  readonly after?: unknown;
} & Readonly<Partial<Record<AuditDetail, string | number>>>;

type AuditDetail =
  'vhost' | 'object' | 'exchange' | 'source' | 'to' | 'routingKey' | 'component' | 'messages' | 'reason';

export type AuditPage = {
  /** Whether the audit trail is enabled, so that events are stored. */
  readonly enabled: boolean;
  readonly events: readonly AuditEvent[];
  /** The value to send as `before` for the next page. Absent if there are no earlier events. */
  readonly next?: number;
};

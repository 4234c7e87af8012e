import { hasTag, type Identity, VIEWER } from '../../../broker/port/identity.ts';
import { notAuthorised } from './refusal.ts';

/** Users with this tag can read the audit trail. RabbitMQ does not have it. */
const AUDITOR = 'auditor';

/** Either of these tags is enough. */
export const MONITOR_OR_POLICYMAKER = 'monitoring or policymaker';

/**
 * A user's tags, ascending. Each includes the rights of those before it, but `policymaker` and `monitoring` do not include each other.
 * `auditor` includes only `management`.
 */
export type Tag =
  | 'user'
  | 'management'
  | 'policymaker'
  | 'monitoring'
  | 'administrator'
  | typeof AUDITOR
  | typeof MONITOR_OR_POLICYMAKER;

const TAGS: readonly Tag[] = ['management', 'policymaker', 'monitoring', 'administrator', AUDITOR];

const REFUSALS: Readonly<Record<Exclude<Tag, 'user'>, string>> = {
  management: 'Not management user',
  policymaker: 'Not policymaker user',
  monitoring: 'Not monitor user',
  [MONITOR_OR_POLICYMAKER]: 'Not monitor or policymaker user',
  administrator: 'Not administrator user',
  auditor: "the audit trail is for users with the tag 'auditor' or 'administrator'",
};

/** The user of a request, with the rights that result from tags and permissions. */
export class Caller {
  readonly identity: Identity;
  readonly peerAddress: string;
  /** The protocol of the request, which may also be gRPC. */
  readonly protocol: string;

  constructor(identity: Identity, peerAddress: string, protocol = 'HTTP') {
    this.identity = identity;
    this.peerAddress = peerAddress;
    this.protocol = protocol;
  }

  get user(): string {
    return this.identity.name;
  }

  get tags(): readonly string[] {
    return this.identity.tags;
  }

  /** Every user has `user`, also one without tags. */
  has(tag: Tag): boolean {
    if (tag === 'user') return true;
    if (tag === MONITOR_OR_POLICYMAKER) return hasTag(this.identity, 'monitoring', 'policymaker');
    return hasTag(this.identity, ...(tag === 'management' ? [...TAGS, VIEWER] : [tag]));
  }

  require(tag: Tag): void {
    if (tag !== 'user' && !this.has(tag)) throw notAuthorised(REFUSALS[tag]);
  }

  /** Whether the user can see the messages of all queues in the virtual hosts that it can access. */
  get isViewer(): boolean {
    return this.tags.includes(VIEWER);
  }

  /** Administrators see every vhost; others those in which they have permissions. */
  sees(vhost: string): boolean {
    return this.has('administrator') || this.identity.permission(vhost) !== undefined;
  }

  requireVhost(vhost: string): void {
    if (!this.sees(vhost)) throw notAuthorised('User not authorised to access virtual host');
  }
}

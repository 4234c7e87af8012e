import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { Management } from '../../../admin/management.ts';
import type { AccessAdministration } from '../../../broker/access/administration.ts';
import type { Identity, Origin } from '../../../broker/port/identity.ts';
import { attempt } from '../../../lib/attempt.ts';
import type { Clock } from '../../../lib/clock.ts';

const IDLE_MS = 30 * 60_000;
/** The longest life of a session on any node. */
const LIFE_MS = 12 * 3_600_000;
/** The minimum time between two renewals of a session's cookie. */
const RENEW_MS = 60_000;

type Access = Pick<AccessAdministration['view'], 'user'>;

/** The parts of management that sessions need: users, and ended sessions. */
export interface SessionContext extends Pick<Management, 'endedSessions'> {
  readonly administration: { readonly view: Access };
}

interface Session {
  readonly id: string;
  readonly user: string;
  readonly origin: Origin;
  readonly startedMs: number;
  readonly usedMs: number;
}

/**
 * Login sessions of the web UI, as signed cookies. No node stores them; every node accepts them, because all have the same key. A session
 * ends when it is idle or its time is over, and when the user's password changes.
 */
export class PageSessions {
  readonly #key: Uint8Array;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #lifeMs: number;
  /** Differs between clusters, because browsers share cookies between all ports of a host, where several clusters may run. */
  readonly cookieName: string;

  constructor(key: Uint8Array, clock: Pick<Clock, 'wallMs'>, lifeMs = LIFE_MS) {
    this.#lifeMs = lifeMs;
    this.#key = key;
    this.#clock = clock;
    this.cookieName = `warren-${createHash('sha256').update(key).digest('hex').slice(0, 8)}`;
  }

  begin({ name: user, origin = 'stored' }: Pick<Identity, 'name' | 'origin'>, access: Access): string {
    const nowMs = this.#clock.wallMs();
    const id = randomBytes(16).toString('base64url');
    return this.#text({ id, user, origin, startedMs: nowMs, usedMs: nowMs }, access);
  }

  /** Returns the user of the session in a request's cookies. `renewed` is a new cookie if the old one must be renewed. */
  find(
    cookies: string | undefined,
    place: SessionContext,
  ): { readonly user: string; readonly origin: Origin; readonly renewed?: string } | undefined {
    const session = this.#read(cookies, place);
    if (session === undefined) return undefined;
    const nowMs = this.#clock.wallMs();
    const { user, origin, usedMs } = session;
    return nowMs - usedMs < RENEW_MS
      ? { user, origin }
      : { user, origin, renewed: this.#text({ ...session, usedMs: nowMs }, place.administration.view) };
  }

  async end(cookies: string | undefined, place: SessionContext): Promise<void> {
    const session = this.#read(cookies, place);
    if (session !== undefined) await place.endedSessions.end(session.id, session.startedMs + LIFE_MS);
  }

  /** Returns the value of the header `set-cookie`. Without a text it deletes the cookie. */
  cookie(text: string | undefined, isSecure: boolean): string {
    const life = text === undefined ? 0 : Math.ceil(this.#lifeMs / 1_000);
    const flags = `Path=/; Max-Age=${life}; HttpOnly; SameSite=Strict${isSecure ? '; Secure' : ''}`;
    return `${this.cookieName}=${text ?? ''}; ${flags}`;
  }

  #text(session: Session, access: Access): string {
    const body = Buffer.from(JSON.stringify(session)).toString('base64url');
    return `${body}.${this.#signature(body, session.user, access).toString('base64url')}`;
  }

  #read(cookies: string | undefined, { administration, endedSessions }: SessionContext): Session | undefined {
    const prefix = `${this.cookieName}=`;
    const text = cookies?.split(/; */).find(cookie => cookie.startsWith(prefix));
    const [body = '', signature = ''] = text?.slice(prefix.length).split('.') ?? [];
    const session = sessionOf(body);
    if (session === undefined) return undefined;
    const [given, wanted] = [
      Buffer.from(signature, 'base64url'),
      this.#signature(body, session.user, administration.view),
    ];
    if (given.length !== wanted.length || !timingSafeEqual(given, wanted)) return undefined;
    const nowMs = this.#clock.wallMs();
    const isOver = nowMs - session.usedMs > IDLE_MS || nowMs - session.startedMs > this.#lifeMs;
    return isOver || endedSessions.has(session.id) ? undefined : session;
  }

  /** The signature includes the user's password hash, so a new password ends the session. */
  #signature(body: string, user: string, access: Access): Buffer {
    const password = access.user(user)?.password?.hash ?? '';
    return createHmac('sha256', this.#key).update(`${body}.${password}`).digest();
  }
}

/** Parses the body of a cookie. Undefined if it was not written by a node. */
function sessionOf(body: string): Session | undefined {
  const session = attempt(() => JSON.parse(Buffer.from(body, 'base64url').toString()) as Session | null);
  return typeof session?.user === 'string' ? session : undefined;
}

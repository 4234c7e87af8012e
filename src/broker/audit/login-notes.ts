import { ExpiringCache } from '../../lib/brief-memory.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Result } from '../port/broker.ts';
import type { GivenCredentials, Identity } from '../port/identity.ts';
import { NAME_BYTES_MAX } from '../port/names.ts';
import type { AuditTrail } from './audit-trail.ts';

/** Clients of these protocols log in with every request. */
const WITHOUT_CONNECTIONS: readonly string[] = ['HTTP', 'gRPC'];
/** The time without a request after which such a client counts as logged out. */
const SILENT_MS = 15 * 60_000;
const REMEMBERED_MAX = 10_000;
/** Some clients send a token as their user name, and errors repeat the name. */
const TOKEN = /\bey[\w-]{8,}(\.[\w-]*)+/g;
const withoutTokens = (text: string): string => text.replace(TOKEN, '(token)');

/** Writes an event for each login, for all protocols and sources of users. */
export class LoginAudit {
  readonly #trail: AuditTrail;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The clients without a connection that have sent a request. */
  readonly #heard = new ExpiringCache<true>(SILENT_MS, REMEMBERED_MAX);

  constructor(trail: AuditTrail, clock: Pick<Clock, 'monotonicMs'>) {
    this.#trail = trail;
    this.#clock = clock;
  }

  note(protocol: string, credentials: GivenCredentials, peerAddress: string, known: Result<Identity>): void {
    if (known.ok) {
      const by = this.#trail.actor(known.value.name, peerAddress, protocol);
      if (by === undefined || this.#isKnown(protocol, `${protocol} ${by.address} ${by.user}`)) return;
      by.did({ event: 'user.authentication.success' });
    } else if (known.error.code === 'login-refused') {
      const given = credentials.ok ? credentials.value.user : undefined;
      const user = given && withoutTokens(given).slice(0, NAME_BYTES_MAX);
      const reason = withoutTokens(known.error.text);
      this.#trail.actor(user, peerAddress, protocol)?.did({ event: 'user.authentication.failure', reason });
    }
  }

  #isKnown(protocol: string, client: string): boolean {
    if (!WITHOUT_CONNECTIONS.includes(protocol)) return false;
    const nowMs = this.#clock.monotonicMs();
    const isKnown = this.#heard.get(client, nowMs) === true;
    this.#heard.set(client, true, nowMs);
    return isKnown;
  }
}

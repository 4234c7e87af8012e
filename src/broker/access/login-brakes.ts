import { ExpiringCache } from '../../lib/brief-memory.ts';
import { NAME_BYTES_MAX } from '../port/names.ts';

/** The number of failed logins in a minute, by user and address, that are not delayed. */
const FREE = 10;
const MINUTE_MS = 60_000;
const FIRST_DELAY_MS = 1_000;
const DELAY_MAX_MS = 30_000;
/** The maximum number of delayed refusals, because each keeps a connection. Further ones are sent at once. */
const WAITING_MAX = 20;
/** The maximum number of users and addresses with failed logins. Beyond it, the oldest are forgotten. */
const REMEMBERED_MAX = 10_000;
/** The maximum number of users that operators see. */
const NAMED_MAX = 20;

interface FailedLogins {
  readonly user: string;
  readonly address: string;
  readonly count: number;
  readonly firstMs: number;
}

/** Delays the replies to repeated failed logins. Logins with the right password are never delayed. */
export class LoginBrakes {
  readonly #wrong = new ExpiringCache<FailedLogins>(MINUTE_MS, REMEMBERED_MAX);
  #waiting = 0;
  refused = 0;
  delayed = 0;

  /** Counts a failed login. Returns the delay of the refusal; if it is above 0, `answered` must be called afterwards. */
  refuse(user: string, address: string, nowMs: number): number {
    this.refused++;
    const name = user.slice(0, NAME_BYTES_MAX);
    const key = `${address} ${name}`;
    const { count: earlier, firstMs } = this.#wrong.get(key, nowMs) ?? { count: 0, firstMs: nowMs };
    const count = earlier + 1;
    // The count ends a minute after the first failed login. If refusals are delayed, it ends a minute after the last.
    const endMs = (count > FREE ? nowMs : firstMs) + MINUTE_MS;
    this.#wrong.set(key, { user: name, address, count, firstMs }, nowMs, endMs - nowMs);
    if (count <= FREE || this.#waiting >= WAITING_MAX) return 0;
    this.#waiting++;
    this.delayed++;
    return Math.min(DELAY_MAX_MS, FIRST_DELAY_MS * 2 ** (count - FREE - 1));
  }

  answered(): void {
    this.#waiting--;
  }

  /** The users whose refusals are delayed. */
  slowed(nowMs: number): { readonly user: string; readonly address: string; readonly count: number }[] {
    const found = this.#wrong.entries(nowMs).map(([, { user, address, count }]) => ({ user, address, count }));
    return found.filter(({ count }) => count > FREE).slice(-NAMED_MAX);
  }
}

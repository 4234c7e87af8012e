import type { Broker } from '../../../broker/port/broker.ts';
import type { GivenCredentials, Identity } from '../../../broker/port/identity.ts';
import { refusalOf } from './refusal.ts';

type Headers = Readonly<Record<string, string | readonly string[] | undefined>>;

/**
 * The web UI sends this header with each request; pages of other sites cannot. Such requests are authenticated only by a token or the
 * session's cookie, and browsers do not ask for a password.
 */
const PAGE_HEADER = 'x-warren-page';
/** The value of the header for automatic refreshes, which do not keep a session alive. */
const BY_ITSELF = 'poll';

/** The user that the web UI shows, URL-encoded. All tabs of a browser share one session, so another tab may have changed the user. */
const USER_HEADER = 'x-warren-user';

export const isOfPage = (headers: Headers): boolean => headers[PAGE_HEADER] !== undefined;
/** Browsers send passwords automatically, but never a token. */
export const hasToken = ({ authorization }: Headers): boolean => /^bearer /i.test(String(authorization));
export const isByItself = (headers: Headers): boolean => headers[PAGE_HEADER] === BY_ITSELF;
/** Whether the web UI shows this user, or none yet. */
export const isShownTo = (user: string, headers: Headers): boolean =>
  headers[USER_HEADER] === undefined || headers[USER_HEADER] === encodeURIComponent(user);

/** Returns the identity of the client. Throws a `Refusal` if the user may not log in to this node. */
export async function authenticate(
  broker: Broker,
  credentials: GivenCredentials,
  peerAddress: string,
): Promise<Identity> {
  const known = await broker.authenticate(credentials, peerAddress);
  if (known.ok) return known.value;
  throw refusalOf(known.error);
}

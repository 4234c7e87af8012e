/**
 * Decides whether a client is local. Users such as `guest` can log in only from a loopback address, so only a local client may have one.
 *
 * A connection from loopback does not prove that. A reverse proxy on this machine connects for clients from anywhere, and a browser for any
 * page that it shows. Both reveal themselves in an HTTP request, so HTTP, WebSocket and gRPC judge each request here. The other protocols
 * refuse an HTTP request at its first bytes.
 */

/** The address of a client that is not local, although it has connected from loopback. */
export const UNKNOWN = '0.0.0.0';

const LOOPBACK = /^((::ffff:)?127(\.\d+){3}|::1)(:\d+)?$/;

/** The address may have a port. */
export const isLoopback = (address: string): boolean => LOOPBACK.test(address);

/** The hosts that lead to this machine whatever DNS says, with or without a scheme and a port. */
const OWN_HOST = /^([a-z][\w+.-]*:\/\/)?(([\w-]+\.)*localhost\.?|127(\.\d+){1,3}|0\.0\.0\.0|\[::1?\])(:\d|$)/i;
const PROXY_HEADER = /^(forwarded|via|x-forwarded-.+|x-real-ip)$/;

interface Request {
  /** The names are in lower case. */
  readonly headers: Readonly<Record<string, unknown>>;
  readonly httpVersion?: string;
}

const isOwnHost = (host: unknown): boolean => typeof host === 'string' && OWN_HOST.test(host);

/**
 * `Host` has another name if a proxy has passed it on, or if a site has pointed its own name to loopback (DNS rebinding). `Origin` names the
 * page, and is `null` for a sandboxed one. nginx can change `Host` and add no header, and is then known only by its HTTP/1.0.
 */
const isForeign = ({ headers, httpVersion }: Request): boolean =>
  !isOwnHost(headers.host) ||
  (headers.origin !== undefined && !isOwnHost(headers.origin)) ||
  httpVersion === '1.0' ||
  Object.keys(headers).some(name => PROXY_HEADER.test(name));

/** Returns the address of the client that has sent a request on a connection from `peer`. */
export const clientAddress = (peer: string, request: Request): string =>
  isLoopback(peer) && isForeign(request) ? UNKNOWN : peer;

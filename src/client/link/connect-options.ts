import { isIPv6 } from 'node:net';
import { bytesIn } from '../values/bodies.ts';
import {
  type Check,
  type Checks,
  callback,
  checked,
  flag,
  milliseconds,
  record,
  refuse,
  shortString,
  stringUpTo,
} from '../values/checks.ts';
import { invalid } from '../values/errors.ts';
import { type OpenTelemetry, openTelemetry } from '../values/tracing.ts';
import { PORT, TLS_PORT, type TlsOptions } from './dial.ts';
import type { LinkOptions } from './link.ts';
import type { Listeners } from './notices.ts';

/** The options of `connect`: the login, the virtual host, TLS, and the client's name and callbacks. */
export interface ConnectOptions extends Listeners {
  /** The user name to log in with. Default: `guest`, or the user named in the client certificate if `tls` has one. */
  readonly user?: string;
  /** The password to log in with. Default: `guest`. */
  readonly password?: string;
  /**
   * A function that returns an OAuth 2.0 access token, to log in without user name and password. It is called for each connection, and
   * once more if the token is refused.
   */
  readonly token?: () => string | Promise<string>;
  /** The virtual host to connect to. Default: `/`. */
  readonly vhost?: string;
  /** A name for this client, which operators see in lists of connections and in job states. */
  readonly name?: string;
  /**
   * The version of your application, such as `1.43`. A message that requires a minimum version (header `x-needs-release`) is delivered
   * only to clients with that version or a later one.
   */
  readonly release?: string;
  /**
   * Enables TLS, and changes the default port to 7671. With `true`, the client trusts the same certificate authorities as Node.js,
   * including those in `NODE_EXTRA_CA_CERTS`. Default: no TLS.
   */
  readonly tls?: boolean | TlsOptions;
  /**
   * The time limit in milliseconds for each call of `connect`, and for each declaration of a queue or exchange, to reach a node. Publishes
   * and consumers wait for a node without a limit. Default: 30,000.
   */
  readonly timeoutMs?: number;
  /**
   * The module `@opentelemetry/api`. Pass it to enable tracing: jobs then carry their trace context, and each publish and attempt gets a
   * span.
   */
  readonly otel?: OpenTelemetry;
  /**
   * Whether the client sends the error's stack trace (at most 8 KiB) to the broker when a job fails. Users who may read the queue can see
   * the stack trace of each job's last failure. Default: true.
   */
  readonly stackTraces?: boolean;
}

const TIMEOUT_MS = 30_000;
/** The maximum size of a name, and of a password, which can be a token. Together they fit into the 64 KiB of HTTP/2 headers. */
const NAME_BYTES_MAX = 2 * 1024;
const PASSWORD_BYTES_MAX = 40 * 1024;

const ascii: Check<string> = (name, value) => {
  const given = shortString(name, value);
  if (/[^ -~]/.test(given)) throw invalid(`${name} must be printable ASCII, because gRPC sends it as a header`);
  return given;
};

/** A header cannot hold all characters. */
const clientName: Check<string> = (name, value) =>
  stringUpTo(NAME_BYTES_MAX)(name, value)
    .replace(/[^ -~\u00a0-\u00ff]/gu, '?')
    .trim();

const pem: Check<string | Uint8Array> = (name, value) =>
  typeof value === 'string' ? value : (bytesIn(value) ?? refuse(`tls.${name}`, 'the content of a PEM file', value));

const TLS: Checks<TlsOptions> = { ca: pem, cert: pem, key: pem, serverName: ascii };

export const CONNECT: Checks<ConnectOptions> = {
  user: stringUpTo(NAME_BYTES_MAX),
  password: stringUpTo(PASSWORD_BYTES_MAX),
  token: callback,
  vhost: ascii,
  name: clientName,
  release: shortString,
  tls: (name, value) => (typeof value === 'object' ? record<TlsOptions>(name, value) : flag(name, value)),
  timeoutMs: milliseconds(Number.POSITIVE_INFINITY),
  otel: openTelemetry,
  stackTraces: flag,
  onState: callback,
  onError: callback,
};

const hasHost = (address: unknown): boolean =>
  typeof address === 'string' ? !/^(:\d+)?$/.test(address) : Boolean(address);

function withPort(address: unknown, port: number): string {
  if (typeof address !== 'string') return refuse('an address', 'a string', address);
  const whole = isIPv6(address) ? `[${address}]:${port}` : /:\d+$/.test(address) ? address : `${address}:${port}`;
  const [, given] = /^[^/@\s]{1,1024}:(\d+)$/.exec(whole) ?? [];
  if (Number(given) >= 1 && Number(given) <= 65_535) return whole;
  // The text must not contain the address, which may include a password.
  const usage = "connect('host:7672', { user, password })";
  throw invalid(`an address is a host, or host:port; user and password belong to the options: ${usage}`);
}

export function linkOptions(nodes: unknown, options: ConnectOptions): LinkOptions {
  const { user, password = 'guest', token, vhost = '/', name, tls: given = false, timeoutMs = TIMEOUT_MS } = options;
  const tls = given === false ? undefined : checked<TlsOptions>('tls', given === true ? {} : given, TLS);
  const listed = [nodes].flat();
  if (!listed.some(hasHost)) throw invalid('there is no address to connect to');
  if (!listed.every(hasHost)) throw invalid('one of the addresses is empty');
  const addresses = listed.map(address => withPort(address, tls === undefined ? PORT : TLS_PORT));
  if (token !== undefined && (user ?? options.password) !== undefined)
    throw invalid('user and password have no effect with token');
  if (user === undefined && tls?.cert !== undefined && options.password !== undefined)
    throw invalid('password has no effect without user, because the certificate names the user');
  const login = token ?? (user === undefined && tls?.cert !== undefined ? undefined : `${user ?? 'guest'}:${password}`);
  return { ...options, addresses, login, vhost, name, tls, timeoutMs };
}

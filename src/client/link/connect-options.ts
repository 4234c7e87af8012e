import { isIPv6 } from 'node:net';
import { bytesIn } from '../values/bodies.ts';
import {
  type Check,
  type Checks,
  callback,
  checked,
  flag,
  milliseconds,
  orNone,
  record,
  refuse,
  shortText,
  textUpTo,
  type Warn,
} from '../values/checks.ts';
import { invalid } from '../values/errors.ts';
import { type OpenTelemetry, openTelemetry } from '../values/tracing.ts';
import { PORT, TLS_PORT, type TlsOptions } from './dial.ts';
import type { LinkOptions } from './link.ts';
import type { Listeners } from './notices.ts';

/** The options of `connect`. */
export interface ConnectOptions extends Listeners {
  /** Default: the user in the certificate of `tls`. Without one, `guest` with the password `guest`. */
  readonly user?: string;
  readonly password?: string;
  /** Returns an OAuth 2.0 token, which replaces user and password. Called for each connection, and once more if the token is refused. */
  readonly token?: () => string | Promise<string>;
  /** The virtual host. Default: `/`. */
  readonly vhost?: string;
  /** The name of this client for operators. */
  readonly name?: string;
  /** The release of this worker, such as `1.43`. It gets the messages that need this release or an earlier one. */
  readonly release?: string;
  /** `true`: the nodes' certificates are signed by an authority that Node.js trusts, including those in `NODE_EXTRA_CA_CERTS`. */
  readonly tls?: boolean | TlsOptions;
  /** The time limit for `connect` and declarations, over all nodes; 30 s by default. Publishes and consumers have none. */
  readonly timeoutMs?: number;
  /** The module `@opentelemetry/api`. With it, jobs carry their trace context, and each publish and attempt has a span. */
  readonly otel?: OpenTelemetry;
}

const TIMEOUT_MS = 30_000;
/** The maximum size of a name, and of a password, which can be a token. Together they fit into the 64 KiB of HTTP/2 headers. */
const NAME_BYTES_MAX = 2 * 1024;
const PASSWORD_BYTES_MAX = 40 * 1024;

const ascii: Check<string> = (name, value) => {
  const given = shortText(name, value);
  if (/[^ -~]/.test(given)) throw invalid(`${name} must be printable ASCII, because gRPC sends it as a header`);
  return given;
};

/** A header cannot hold all characters. */
const clientName: Check<string> = (name, value) =>
  textUpTo(NAME_BYTES_MAX)(name, value)
    .replace(/[^ -~\u00a0-\u00ff]/gu, '?')
    .trim();

const pem: Check<string | Uint8Array> = (name, value) =>
  typeof value === 'string' ? value : (bytesIn(value) ?? refuse(`tls.${name}`, 'the content of a PEM file', value));

const TLS: Checks<TlsOptions> = { ca: pem, cert: pem, key: pem, serverName: ascii };

export const CONNECT: Checks<ConnectOptions> = {
  user: textUpTo(NAME_BYTES_MAX),
  password: textUpTo(PASSWORD_BYTES_MAX),
  token: callback,
  vhost: ascii,
  name: clientName,
  release: shortText,
  tls: (name, value) => (typeof value === 'object' ? record<TlsOptions>(name, value) : flag(name, value)),
  timeoutMs: orNone(milliseconds(Number.POSITIVE_INFINITY)),
  otel: openTelemetry,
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

export function linkOptions(nodes: unknown, options: ConnectOptions, warn: Warn): LinkOptions {
  const { user, password = 'guest', token, vhost = '/', name, tls: given = false, timeoutMs = TIMEOUT_MS } = options;
  const tls = given === false ? undefined : checked<TlsOptions>('tls', given === true ? {} : given, TLS, warn);
  const listed = [nodes].flat();
  const addresses = listed.filter(hasHost).map(address => withPort(address, tls === undefined ? PORT : TLS_PORT));
  if (addresses.length === 0) throw invalid('there is no address to connect to');
  if (addresses.length < listed.length) warn('an address of connect is empty; the value is ignored');
  const login = token ?? (user === undefined && tls?.cert !== undefined ? undefined : `${user ?? 'guest'}:${password}`);
  return { ...options, addresses, login, vhost, name, tls, timeoutMs };
}

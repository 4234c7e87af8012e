import { createRequire } from 'node:module';
import { isIP, type Socket } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { type ChannelCredentials, type ChannelOptions, Client, credentials, experimental } from '@grpc/grpc-js';
import { attempt } from '../../lib/attempt.ts';
import { invalid, messageOf, WarrenError } from '../values/errors.ts';
import type { Route } from './routes.ts';

/** The certificates for a connection with TLS. */
export interface TlsOptions {
  /** The certificates of the trusted authorities, as the content of a PEM file. Default: the authorities that Node.js trusts. */
  readonly ca?: string | Uint8Array;
  /** The client's certificate for mutual TLS, as the content of a PEM file. */
  readonly cert?: string | Uint8Array;
  /** The private key of the client's certificate, as the content of a PEM file. */
  readonly key?: string | Uint8Array;
  /** The host name to expect in the nodes' certificates. Default: the host in each node's address. */
  readonly serverName?: string;
}

export interface DialOptions {
  readonly name: string | undefined;
  readonly tls: TlsOptions | undefined;
}

/** The owner of the TCP connections of a channel. */
interface SocketWatcher {
  readonly opened: (socket: Socket) => void;
  /** Receives the error of a TLS handshake. */
  readonly refused: (error: NodeJS.ErrnoException) => void;
  /** The installed grpc-js cannot open the channel. */
  readonly unfit: (error: WarrenError) => void;
  /** Ends the connections that are not open yet. */
  readonly signal: AbortSignal;
}

export const PORT = 7672;
export const TLS_PORT = 7671;
/** Larger than any message that a node accepts. */
export const RESPONSE_BYTES_MAX = 2 ** 30;
/** The HTTP/2 window for responses. With the default of 64 KiB, a node waits for the client after a few hundred deliveries. */
const RECEIVE_WINDOW_BYTES = 1024 * 1024;

const bufferOf = (pem: string | Uint8Array | undefined): Buffer | null => (pem === undefined ? null : Buffer.from(pem));

function credentialsOf(tls: TlsOptions | undefined): ChannelCredentials {
  if (tls === undefined) return credentials.createInsecure();
  try {
    return credentials.createSsl(bufferOf(tls.ca), bufferOf(tls.key), bufferOf(tls.cert));
  } catch (error) {
    throw invalid(`tls needs the contents of PEM files: ${messageOf(error)}`);
  }
}

/** This file uses private parts of grpc-js, which differ between its releases. An application can override the version of the package. */
function unfitLibrary(cause?: unknown): WarrenError {
  const manifest = attempt(() => createRequire(import.meta.url)('@grpc/grpc-js/package.json') as { version: string });
  const name = `@grpc/grpc-js ${manifest?.version ?? 'in this bundle'}`;
  const text = `the client does not work with ${name}: remove the override, so that it gets the version that it depends on`;
  return new WarrenError('INVALID', text, { cause });
}

/** grpc-js shows its sockets only to the credentials, which secure them. */
function showingSockets(secured: ChannelCredentials, watcher: SocketWatcher): ChannelCredentials {
  const { _createSecureConnector: createConnector } = secured;
  if (createConnector === undefined) throw unfitLibrary();
  secured._createSecureConnector = (...request) => {
    const connector = createConnector.apply(secured, request);
    const { connect, connectionOptions: tls } = connector as typeof connector & {
      connectionOptions?: ConnectionOptions;
    };
    // RFC 6066, 3 forbids an IP address as the server name, and Node.js refuses it. The certificate must still have the address.
    if (tls?.servername !== undefined && isIP(tls.servername) !== 0) delete tls.servername;
    // A closed channel still repeats a failed attempt, and `net.connect` leaks its socket if the signal is aborted already.
    connector.waitForReady = async () => watcher.signal.throwIfAborted();
    connector.connect = socket => {
      watcher.opened(socket);
      const secure = connect.call(connector, socket);
      secure.catch(watcher.refused);
      return secure;
    };
    return connector;
  };
  return secured;
}

/**
 * The scheme of targets whose endpoint is known, and the channel option with that endpoint and the watcher. Clients of several releases in
 * one process share the resolvers of grpc-js, so another form of the option needs another name.
 */
const ENDPOINT = 'warren-watched-endpoint';

/** grpc-js never ends a TCP connect. It passes the answer of a resolver to `net.connect`, so that answer can carry a signal. */
class EndpointResolver implements experimental.Resolver {
  readonly #answer: () => void;
  #hasAnswered = false;

  constructor(_target: experimental.GrpcUri, listener: experimental.ResolverListener, options: ChannelOptions) {
    const { endpoint, watcher } = options[ENDPOINT] as { endpoint: Route['endpoint']; watcher: SocketWatcher };
    const address = { ...endpoint!, signal: watcher.signal };
    this.#answer = () => {
      try {
        listener({ ok: true, value: [{ addresses: [address] }] }, {}, null, '');
      } catch (error) {
        watcher.unfit(unfitLibrary(error));
      }
    };
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    if (!this.#hasAnswered) process.nextTick(this.#answer);
    this.#hasAnswered = true;
  }

  destroy(): void {
    this.#hasAnswered = false;
  }
}
experimental.registerResolver(ENDPOINT, EndpointResolver);

/**
 * Returns a channel, which connects at its first call. It sends no pings: after a GOAWAY they fail, and grpc-js then ends all calls.
 */
export function dial({ address, endpoint, proxy }: Route, { tls, name }: DialOptions, watcher: SocketWatcher): Client {
  const serverName = tls?.serverName;
  return new Client(endpoint ? `${ENDPOINT}:${address}` : address, showingSockets(credentialsOf(tls), watcher), {
    [ENDPOINT]: { endpoint, watcher },
    'grpc.max_receive_message_length': RESPONSE_BYTES_MAX,
    'grpc-node.flow_control_window': RECEIVE_WINDOW_BYTES,
    'grpc.enable_channelz': 0,
    'grpc.enable_http_proxy': proxy === undefined ? 0 : 1,
    'grpc.use_local_subchannel_pool': 1,
    ...(name === undefined ? {} : { 'grpc.primary_user_agent': name }),
    ...(serverName === undefined
      ? {}
      : { 'grpc.ssl_target_name_override': serverName, 'grpc.default_authority': serverName }),
  });
}

/** The codes of OpenSSL for a certificate that no trusted authority has signed. */
const UNKNOWN_AUTHORITY = /^UNABLE_TO_(GET_ISSUER_CERT|VERIFY_LEAF)|SELF_SIGNED_CERT/;
/** With this variable, grpc-js ignores the authorities of Node.js. */
const GRPC_AUTHORITIES = 'GRPC_DEFAULT_SSL_ROOTS_FILE_PATH';

/** Explains why a channel has not connected. `details` is the text of grpc-js, and `tlsCode` the code of a failed handshake. */
export function dialFailure({ proxy }: Route, details: string, isPortOpen: boolean, tlsCode = ''): string {
  const cause = details.replace(
    /^No connection established\. Last error: (Error: )?| \(\d{4}-\S+Z\)|\. Resolution note: *$/g,
    '',
  );
  const reasons = [cause === 'undefined' ? 'no connection' : cause.trim()];
  const variable = process.env[GRPC_AUTHORITIES] ? GRPC_AUTHORITIES : 'NODE_EXTRA_CA_CERTS';
  if (UNKNOWN_AUTHORITY.test(tlsCode))
    reasons.push(`to trust the node's authority, pass its certificate as tls.ca, or add it to the file in ${variable}`);
  else if (isPortOpen && !/certificate/i.test(cause))
    reasons.push(
      `the port is open, but does not answer in gRPC (its default port is ${PORT}, or ${TLS_PORT} with tls)`,
    );
  if (proxy !== undefined) reasons.push(`the proxy in ${proxy} is used unless no_proxy lists this host`);
  return reasons.join('; ');
}

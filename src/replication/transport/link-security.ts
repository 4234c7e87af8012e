import { isIP, type Socket } from 'node:net';
import { checkServerIdentity, connect, type PeerCertificate, type SecureContext } from 'node:tls';
import { type ChannelCredentials, type ChannelOptions, credentials } from '@grpc/grpc-js';
import type { Clock } from '../../lib/clock.ts';
import { HANDSHAKE_TIMEOUT_MS } from './node-service.ts';
import type { SocketAddress } from './peer-address.ts';

/** TLS with certificates between nodes. Each node has one, and others connect to it at the host in its certificate. */
export interface LinkCertificates {
  /** This node's present certificate and its authority. */
  readonly context: SecureContext;
  /** The domains in which the certificate of a node may have its host. */
  readonly domains: readonly string[];
  /** Performs the TLS handshake with a caller, which must have a certificate. Refused connections are closed and logged. */
  admit(socket: Socket, secured: (socket: Socket) => void): void;
  /** Explains an error of a handshake. */
  explain(error: Error): string;
}

/** The errors of a TLS client that connects to a server without TLS. */
const IS_PLAIN = new Set(['ERR_SSL_WRONG_VERSION_NUMBER', 'ERR_SSL_PACKET_LENGTH_TOO_LONG']);

/** Explains why a node's certificate is not valid for the host at which others reach the node, nor for that host in one of the domains. */
export function findHostMismatch(
  certificate: PeerCertificate,
  host: string,
  domains: readonly string[] = [],
): string | undefined {
  const names = [host, ...(isIP(host) === 0 ? domains.map(domain => `${host}.${domain}`) : [])];
  if (names.some(name => checkServerIdentity(name, certificate) === undefined)) return undefined;
  return `certificate is for ${certificate.subjectaltname ?? 'no host'}, not for ${host}`;
}

const identityCheck = (host: string, domains?: readonly string[]) => (_: string, certificate: PeerCertificate) => {
  const misnomer = findHostMismatch(certificate, host, domains);
  return misnomer === undefined ? undefined : new Error(`its ${misnomer}`);
};

export interface CallSecurity {
  readonly credentials: ChannelCredentials;
  readonly options: ChannelOptions;
}

export const PLAIN_CALLS: CallSecurity = { credentials: credentials.createInsecure(), options: {} };

/** Returns the settings for calls to a node whose configured address contains this host, whatever its IP address is. */
export function secureCalls(context: SecureContext, host: string, domains?: readonly string[]): CallSecurity {
  return {
    credentials: credentials.createFromSecureContext(context, {
      checkServerIdentity: identityCheck(host, domains),
    }),
    options: { 'grpc.ssl_target_name_override': serverName(host) },
  };
}

/** TLS allows only names, not IP addresses, as the requested server name. */
const serverName = (host: string): string => (isIP(host) === 0 ? host : 'node');

/** `plain`: the other side does not use TLS. */
export type SecureProbe = { readonly found: 'secure' | 'plain' } | { readonly found: 'fault'; readonly reason: string };

/** Performs a TLS handshake with the node at an address and closes the connection: grpc-js does not report why one fails. */
export function probeSecurely(
  address: SocketAddress,
  host: string,
  {
    context,
    explain,
    domains,
  }: Pick<LinkCertificates, 'context' | 'explain'> & Partial<Pick<LinkCertificates, 'domains'>>,
  clock: Clock,
): Promise<SecureProbe> {
  return new Promise(resolve => {
    const socket = connect({
      ...address,
      secureContext: context,
      servername: serverName(host),
      ALPNProtocols: ['h2'],
      checkServerIdentity: identityCheck(host, domains),
    });
    const finish = (result: SecureProbe): void => {
      cancel();
      socket.destroy();
      resolve(result);
    };
    const fail = (reason: string): void => finish({ found: 'fault', reason });
    const cancel = clock.after(HANDSHAKE_TIMEOUT_MS, () => fail(`no TLS handshake within ${HANDSHAKE_TIMEOUT_MS} ms`));
    // In TLS 1.3 the other side checks this node's certificate after the handshake. It sends data only if the certificate is accepted.
    socket.on('data', () => finish({ found: 'secure' }));
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (IS_PLAIN.has(error.code ?? '')) finish({ found: 'plain' });
      else fail(explain(error));
    });
    socket.on('close', () => fail("it does not accept this node's certificate; its log has the reason"));
  });
}

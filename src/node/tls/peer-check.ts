import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { duplexPair } from 'node:stream';
import { connect, createServer, type SecureContextOptions, type TLSSocket } from 'node:tls';
import { findHostMismatch } from '../../replication/transport/link-security.ts';
import { parseAddress } from '../../replication/transport/peer-address.ts';
import type { Config } from '../config/config.ts';
import { needsCertificates } from '../config/tls-options.ts';
import { MISSING_ROOT, tlsReason } from './error-reasons.ts';
import { domainsIn } from './full-names.ts';

/** Returns the host at which other nodes reach this one, if it knows that. */
export const ownHost = ({ nodeName, peers, listen }: Config): string | undefined =>
  parseAddress(peers.find(({ name }) => name === nodeName)?.address ?? listen.clusterAddress)?.host;

/** Returns the host for which peers check this node's certificate. Undefined if it has no peers, uses no certificate with them, or cannot know the host. */
export function checkedHost(config: Config): string | undefined {
  const { nodeName, peers, tls, standby } = config;
  // Nodes with lower names open the links, and those of another site may know a standby by another address.
  if (!needsCertificates(tls.nodes) || peers.every(({ name }) => (standby ? name <= nodeName : name === nodeName)))
    return undefined;
  return ownHost(config);
}

/** Returns an error text if peers that trust the same authorities would refuse this node's certificate. */
export async function refusalByPeers(
  options: SecureContextOptions,
  file: string,
  host: string,
): Promise<string | undefined> {
  const reason = await handshakeFault(options, host).catch(tlsReason);
  if (reason === undefined) return undefined;
  if (reason === MISSING_ROOT)
    return `"tls.authorityFile" has the authority that issued ${file}, but the root certificate of its chain is missing; add the root to that file`;
  return (
    `other nodes would refuse this node, because ${reason}. "tls.certificateFile" ${file} must be valid for ${host} or its full DNS name, ` +
    'for servers and clients, and be signed by "tls.authorityFile", with all intermediate certificates in one of the two files; ' +
    'if it is meant only for clients, set "tls.nodes" to secret'
  );
}

/** Performs a handshake in memory, with this node on both sides, so that OpenSSL applies the same rules as on a link. */
async function handshakeFault(options: SecureContextOptions, host: string): Promise<string | undefined> {
  const [there, back] = duplexPair();
  const server = createServer({ ...options, requestCert: true, rejectUnauthorized: false });
  const accepted = new Promise<TLSSocket>((resolve, reject) =>
    server.on('secureConnection', resolve).on('tlsClientError', reject),
  );
  server.emit('connection', there);
  const client = connect({
    ...options,
    socket: back,
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  });
  const [called] = await Promise.all([accepted, once(client, 'secureConnect')]);
  const refusing = [client, called].find(side => !side.authorized);
  if (refusing !== undefined) return tlsReason({ code: String(refusing.authorizationError), message: 'not valid' });
  const certificate = client.getPeerCertificate();
  const misnomer = findHostMismatch(certificate, host, domainsIn(new X509Certificate(certificate.raw), host));
  return misnomer && `its ${misnomer}`;
}

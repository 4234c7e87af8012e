/**
 * Chooses how the connections of a link are encrypted. One port takes three kinds, and their first bytes distinguish them. A caller uses the
 * first kind that both nodes have:
 *
 *     mode       certificates   secret   plain
 *     required   yes
 *     offered    yes            yes      only with an earlier release
 *     secret                    yes      only with an earlier release
 *     off                       yes      with an earlier release, and instead of the secret if both are off
 *
 * So a cluster can change its mode node by node. Earlier releases cannot use the secret for TLS, and are refused when the upgrade is
 * finished (R22). Both nodes sign their versions in the handshake, so nobody between them can make one pass for an earlier release.
 *
 * A caller that finds no common key still begins a plain handshake. It ends in a refusal that has the reason and the name of the called node.
 */
import type { Socket } from 'node:net';
import type { Clock } from '../../lib/clock.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { SECRET_DIFFERS } from './handshake.ts';
import { type CallSecurity, type LinkCertificates, PLAIN_CALLS, probeSecurely, secureCalls } from './link-security.ts';
import type { SocketAddress } from './peer-address.ts';
import { KEY_NAME_PREFIX, SecretTls } from './secret-tls.ts';
import type { NodeIdentity } from './transport.ts';

export type LinkSecurity = {
  /** Returns the behaviour version of the cluster, as far as this node knows it. */
  readonly clusterVersion: () => number;
} & (
  | { readonly mode: 'off' | 'secret'; readonly certificates?: undefined }
  | { readonly mode: 'offered' | 'required'; readonly certificates: LinkCertificates }
);

export interface LinkEncryptionDependencies {
  readonly clock: Clock;
  /** Called with each connection on which a handshake of nodes may begin. */
  readonly admitted: (socket: Socket, isPlain: boolean) => void;
  readonly refused: (address: string, reason: string) => void;
}

export type EncryptionChoice =
  | { readonly done: 'found'; readonly calls: CallSecurity }
  | { readonly done: 'silent' | 'not-secure'; readonly reason: string };

type Peer = Pick<NodeIdentity, 'nodeName' | 'newestVersion'>;

const NO_CERTIFICATE = 'it uses no certificate between nodes, but tls.nodes is required here';

export class LinkEncryption {
  readonly #security: LinkSecurity;
  readonly #deps: LinkEncryptionDependencies;
  readonly #secretTls: SecretTls;

  constructor(secrets: readonly string[], security: LinkSecurity, deps: LinkEncryptionDependencies) {
    this.#security = security;
    this.#deps = deps;
    this.#secretTls = new SecretTls(secrets, security.mode === 'off', socket => deps.admitted(socket, false));
  }

  /** Takes the connection of a caller. */
  accept(socket: Socket): void {
    const { mode, certificates } = this.#security;
    const { admitted, refused } = this.#deps;
    whenKindIsKnown(socket, kind => {
      if (kind === 'certificate') {
        if (certificates !== undefined) certificates.admit(socket, secured => admitted(secured, false));
        // A response that is not TLS makes a caller with `offered` try the next kind.
        else socket.resume().end('no certificate\n');
      } else if (mode === 'required') {
        refused(`${socket.remoteAddress}`, NO_CERTIFICATE);
        socket.destroy();
      } else if (kind === 'secret') this.#secretTls.admit(socket);
      else admitted(socket, true);
    });
  }

  /** Finds out how to call the node at an address. `host` is the host in its configured address. */
  async chooseFor(address: SocketAddress, host: string): Promise<EncryptionChoice> {
    const { mode, certificates } = this.#security;
    const { clock } = this.#deps;
    if (certificates !== undefined) {
      const probe = await probeSecurely(address, host, certificates, clock);
      if (probe.found === 'fault') return { done: 'not-secure', reason: probe.reason };
      if (probe.found === 'secure')
        return { done: 'found', calls: secureCalls(certificates.context, host, certificates.domains) };
      if (mode === 'required') return { done: 'not-secure', reason: NO_CERTIFICATE };
    }
    const probe = await this.#secretTls.probe(address, clock);
    if (probe.found === 'silent') return { done: 'silent', reason: probe.reason };
    return { done: 'found', calls: probe.found === 'secure' && !probe.wantsPlain ? probe.calls : PLAIN_CALLS };
  }

  /** Explains why there must be no plain link to this node; undefined if there may be one. */
  refusalOfPlain({ nodeName, newestVersion }: Peer): string | undefined {
    const { mode, clusterVersion } = this.#security;
    if (mode === 'off') return undefined;
    if (newestVersion >= VERSIONS.v2_0_0) return `${SECRET_DIFFERS}, or something between the nodes prevents TLS`;
    if (clusterVersion() < VERSIONS.v2_0_0) return undefined;
    return `node ${nodeName} needs a later release: the cluster has finished its upgrade, and encrypts all links`;
  }
}

/** The first byte of a TLS connection. Connections without TLS begin with HTTP/2's `PRI`. */
const HANDSHAKE_RECORD = 0x16;
/** The type, the version and the length of a TLS record (RFC 8446, 5.1). */
const HEADER_BYTES = 5;

/** Reads the first bytes of a connection, with TLS its first record, without consuming them. */
function whenKindIsKnown(socket: Socket, known: (kind: 'certificate' | 'secret' | 'plain') => void): void {
  let header: Buffer | null = null;
  const read = (): void => {
    header ??= socket.read(HEADER_BYTES) as Buffer | null;
    if (header?.length !== HEADER_BYTES) return;
    const isTls = header[0] === HANDSHAKE_RECORD;
    const hello = isTls ? (socket.read(header.readUInt16BE(3)) as Buffer | null) : Buffer.alloc(0);
    if (hello === null) return;
    socket.off('readable', read);
    // All goes back as one chunk. HTTP/2 of Node.js throws an uncaught error if a buffered chunk follows one that has ended its session.
    const rest = (socket.read(socket.readableLength) as Buffer | null) ?? Buffer.alloc(0);
    socket.unshift(Buffer.concat([header, hello, rest]));
    known(!isTls ? 'plain' : hello.includes(KEY_NAME_PREFIX) ? 'secret' : 'certificate');
  };
  socket.on('error', () => socket.destroy());
  socket.on('readable', read);
}

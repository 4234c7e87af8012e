/**
 * TLS 1.3 with the cluster's secret as an external pre-shared key (RFC 8446, 2.2), so that nodes need no certificates. Both sides prove the
 * key, and each connection also has a key exchange of its own: recorded traffic stays unreadable if the secret is stolen later.
 *
 * A client offers one key, under a name that lets a server with two secrets find it. A client with two secrets tries one after the other.
 */
import { hkdfSync } from 'node:crypto';
import type { Socket } from 'node:net';
import { type ConnectionOptions, connect, createSecureContext, createServer, type Server } from 'node:tls';
import { CallCredentials, ChannelCredentials, type experimental } from '@grpc/grpc-js';
import type { Clock } from '../../lib/clock.ts';
import type { CallSecurity } from './link-security.ts';
import { HANDSHAKE_TIMEOUT_MS } from './node-service.ts';
import type { SocketAddress } from './peer-address.ts';

/** The beginning of the name of each key, which a ClientHello has in plain text. */
export const KEY_NAME_PREFIX = 'warren-secret-';

/** OpenSSL uses such keys only with SHA-256. Of those ciphers, this is the fastest on processors with instructions for AES. */
const SETTINGS = { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256' } as const;

/** The application protocol (ALPN) with which two nodes agree that both want a link without TLS. */
const PLAIN = 'warren-plain';

interface Key {
  readonly identity: string;
  readonly psk: Buffer;
}

const derive = (secret: string, purpose: string, bytes: number): Buffer =>
  Buffer.from(hkdfSync('sha256', secret, '', purpose, bytes));

const keyOf = (secret: string): Key => ({
  identity: KEY_NAME_PREFIX + derive(secret, 'name of the key of links', 8).toString('hex'),
  psk: derive(secret, 'key of links', 32),
});

/** `unshared`: the other side has responded, but has no key in common, or an earlier release. */
export type SecretProbe =
  | { readonly found: 'secure'; readonly calls: CallSecurity; readonly wantsPlain: boolean }
  | { readonly found: 'unshared' }
  | { readonly found: 'silent'; readonly reason: string };

export class SecretTls {
  readonly #clients: readonly ConnectionOptions[];
  readonly #protocols: string[];
  /** This server never listens, and has no certificate, so only a caller with a key can finish a handshake. */
  readonly #server: Server;

  /** `secured` is called for each admitted connection, with the TLS socket. */
  constructor(secrets: readonly string[], wantsPlain: boolean, secured: (socket: Socket) => void) {
    const keys = secrets.map(keyOf);
    const secureContext = createSecureContext({ ...SETTINGS, ca: [] });
    this.#clients = keys.map(key => ({
      secureContext,
      pskCallback: () => key,
      // Node.js calls this only if the server has ignored the key, and sent a certificate.
      checkServerIdentity: () => new Error('it has sent a certificate'),
      rejectUnauthorized: true,
    }));
    this.#protocols = wantsPlain ? [PLAIN, 'h2'] : ['h2'];
    const pskCallback = (_: Socket, name: string) => keys.find(({ identity }) => identity === name)?.psk ?? null;
    this.#server = createServer({ ...SETTINGS, ca: [], ALPNProtocols: this.#protocols, pskCallback }, secured);
  }

  admit(socket: Socket): void {
    this.#server.emit('connection', socket);
  }

  /** Finds a key that the node at this address has, too. */
  async probe(address: SocketAddress, clock: Clock): Promise<SecretProbe> {
    for (const client of this.#clients) {
      const socket = connect({ ...address, ...client, ALPNProtocols: this.#protocols });
      const late = Object.assign(new Error(`no TLS handshake within ${HANDSHAKE_TIMEOUT_MS} ms`), {
        code: 'ETIMEDOUT',
      });
      const cancel = clock.after(HANDSHAKE_TIMEOUT_MS, () => socket.destroy(late));
      try {
        await handshakeOf(socket);
        const calls = { credentials: new KeyCredentials(client), options: {} };
        return { found: 'secure', calls, wantsPlain: socket.alpnProtocol === PLAIN };
      } catch (error) {
        if (isOfNetwork(error as Error)) return { found: 'silent', reason: (error as Error).message };
      } finally {
        cancel();
        socket.destroy();
      }
    }
    return { found: 'unshared' };
  }
}

const handshakeOf = (socket: Socket): Promise<void> =>
  new Promise((resolve, reject) => socket.once('secureConnect', resolve).on('error', reject));

/** Errors of TLS have other codes, such as ERR_SSL_WRONG_VERSION_NUMBER. */
const isOfNetwork = ({ code = '' }: NodeJS.ErrnoException): boolean => /^E[A-Z]+$/.test(code);

/** The credentials of grpc-js pass no `pskCallback` to TLS. */
class KeyCredentials extends ChannelCredentials {
  readonly #options: ConnectionOptions;

  constructor(options: ConnectionOptions) {
    super();
    this.#options = options;
  }

  _isSecure(): boolean {
    return true;
  }

  _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  _createSecureConnector(): experimental.SecureConnector {
    return {
      connect: async below => {
        const socket = connect({ ...this.#options, socket: below, ALPNProtocols: ['h2'] });
        await handshakeOf(socket);
        return { socket, secure: true };
      },
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => CallCredentials.createEmpty(),
      destroy: () => {},
    };
  }
}

import type { Socket } from 'node:net';
import type { Broker } from '../../broker/port/broker.ts';
import { type ConnectionLink, linkOf } from '../../broker/port/connection-link.ts';
import type { CertificateLogin } from '../../broker/port/identity.ts';
import { FullBroker } from '../../broker/service/full-broker.ts';
import type { Clock } from '../../lib/clock.ts';
import type { ConnectionSlots } from '../../lib/connection-slots.ts';
import type { Logger } from '../../lib/logger.ts';
import type { ClientStream } from './client-socket.ts';
import type { UploadBudget } from './upload-budget.ts';

export interface ClientConnection {
  /** Tells the client that the node stops, and closes the connection soon. */
  shutDown(reason: string): void;
}

/** Facts about a client before its first byte. */
export interface Peer {
  readonly address: string;
  readonly certificate: CertificateLogin;
  readonly link: ConnectionLink;
}

export interface ClientConnectionsDeps {
  readonly slots: ConnectionSlots;
  readonly logger: Logger;
  /** The login that a client's certificate proves. Absent if clients cannot send certificates. */
  readonly certificateLogin?: ((socket: Socket) => CertificateLogin) | undefined;
}

/** What the server of each protocol gets from its node. */
export interface ServerDeps extends ClientConnectionsDeps {
  readonly broker: Broker;
  readonly clock: Clock;
  /** Undefined: large messages do not wait for memory. */
  readonly uploads?: UploadBudget | undefined;
}

/** Returns the dependencies of a connection beyond the maximum. It logs nothing, because `ConnectionSlots` has one line for all of them. */
export const withoutSlot = <Deps extends Pick<ServerDeps, 'broker' | 'logger'>>(deps: Deps, refusal: string): Deps => ({
  ...deps,
  broker: new FullBroker(deps.broker.serverInfo, refusal),
  logger: { info() {}, warn() {}, error() {} },
});

/**
 * Opens a connection for a client. Beyond the maximum, it sends the reason and closes. `onGone` is called once, when the stream is closed.
 */
export type OpenConnection = (
  stream: ClientStream,
  peer: Peer,
  hasSlot: boolean,
  onGone: () => void,
) => ClientConnection;

/** The number of clients beyond the maximum that get the reason at the same time. Further connections are closed at once. */
export const REFUSALS_MAX = 16;

/** Whether the bytes begin a handshake record (RFC 8446, 5.1). */
const beginsTls = (bytes: Buffer): boolean => bytes[0] === 22 && bytes[1] === 3;

/** The connections of one protocol. */
export class ClientConnections {
  readonly #deps: ClientConnectionsDeps;
  readonly #open: OpenConnection;
  readonly #connections = new Set<ClientConnection>();
  #refusals = 0;
  #onIdle: (() => void) | undefined;

  constructor(deps: ClientConnectionsDeps, open: OpenConnection) {
    this.#deps = deps;
    this.#open = open;
  }

  get size(): number {
    return this.#connections.size;
  }

  accept(socket: Socket): void {
    socket.setNoDelay(true);
    // If a client ends its side, the output is still written.
    socket.allowHalfOpen = true;
    const connection = `${socket.remoteAddress}:${socket.remotePort}`;
    // Unlike `once`, this does not start the flow of data.
    socket.prependOnceListener('data', (bytes: Buffer) => {
      if (beginsTls(bytes)) this.#deps.logger.warn({ connection }, 'the client uses TLS, but this port is without TLS');
    });
    this.acceptStream(socket, socket);
  }

  /** `socket` is the one below the stream. */
  acceptStream(stream: ClientStream, socket: Socket): void {
    const { slots, certificateLogin } = this.#deps;
    const hasSlot = slots.enter();
    if (!hasSlot && this.#refusals >= REFUSALS_MAX) {
      stream.destroy();
      return;
    }
    if (!hasSlot) this.#refusals++;
    const peer = {
      address: `${socket.remoteAddress}:${socket.remotePort}`,
      certificate: certificateLogin?.(socket),
      link: linkOf(socket),
    };
    const connection = this.#open(stream, peer, hasSlot, () => {
      if (hasSlot) slots.leave();
      else this.#refusals--;
      this.#connections.delete(connection);
      if (this.#connections.size === 0) this.#onIdle?.();
    });
    this.#connections.add(connection);
  }

  /** Ends all connections, and resolves when the last one is closed. */
  async close(reason = 'shutdown'): Promise<void> {
    if (this.#connections.size === 0) return;
    const { promise: idle, resolve } = Promise.withResolvers<void>();
    this.#onIdle = resolve;
    for (const connection of this.#connections) connection.shutDown(reason);
    await idle;
  }
}

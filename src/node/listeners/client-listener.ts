import { createServer, type Server, type Socket } from 'node:net';
import type { ConnectionSlots } from '../../lib/connection-slots.ts';
import type { Logger } from '../../lib/logger.ts';
import { listenEverywhere } from '../../replication/transport/listen-everywhere.ts';
import type { TlsAcceptor } from '../tls/acceptor.ts';
import { withClientAddress } from './client-address.ts';
import type { ProxyAcceptor } from './proxy-acceptor.ts';
import type { ProxiedClient } from './proxy-header.ts';

export interface ClientListenerOptions {
  /** The addresses to listen on, at least one. */
  readonly hosts: readonly string[];
  /** The port, the same for all addresses. 0 selects a free port of the first address. */
  readonly port: number;
}

export interface ClientListenerDeps {
  /** Passes a client's socket to the protocol's server after the TLS handshake. The server checks the limit of connections. */
  readonly accept: (socket: Socket) => void;
  /** Undefined for a port without TLS. */
  readonly tls: TlsAcceptor | undefined;
  /** Undefined if there are no load balancers. */
  readonly balancers?: ProxyAcceptor | undefined;
  readonly slots: ConnectionSlots;
  readonly logger: Logger;
}

/** The maximum number of TLS handshakes beyond the limit of connections. They allow the server to tell clients why it refuses them. */
const SLOTLESS_MAX = 16;

/** The silence after which the system checks whether the client's machine still answers (TCP keep-alive). */
const KEEP_ALIVE_MS = 60_000;

/** A port for clients of one protocol. */
export class ClientListener {
  readonly #options: ClientListenerOptions;
  readonly #deps: ClientListenerDeps;
  readonly #servers: Map<string, Server>;
  /** Sockets during their TLS handshake or PROXY header. */
  readonly #callers = new Set<Socket>();
  #slotless = 0;

  constructor(options: ClientListenerOptions, deps: ClientListenerDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#servers = new Map(options.hosts.map(host => [host, createServer(socket => this.#greet(socket))]));
  }

  /** The addresses at which it listens. */
  get hosts(): readonly string[] {
    return [...this.#servers.keys()];
  }

  /** Resolves with the port. If it is not available on the first address, rejects with the system's error, and opens it on no address. */
  async listen(): Promise<number> {
    const { port, takenAt } = await listenEverywhere(this.#servers, this.#options.port);
    for (const host of takenAt)
      this.#deps.logger.warn(
        {},
        `port ${port} is in use at ${host}: the node listens at ${this.hosts.join(' and ')} only`,
      );
    for (const [host, server] of this.#servers)
      server.on('error', err => this.#deps.logger.error({ err }, `the listener at ${host}:${port} failed`));
    return port;
  }

  /** Stops accepting clients. Those that are connected belong to the protocol's server. */
  close(): void {
    for (const server of this.#servers.values()) server.close();
    for (const socket of this.#callers) socket.destroy();
  }

  #greet(socket: Socket): void {
    const { accept, balancers, tls } = this.#deps;
    // A socket that was reset before it was accepted has no address. Health checks of HAProxy end in this way.
    if (socket.remoteAddress === undefined) {
      socket.destroy();
      return;
    }
    socket.setKeepAlive(true, KEEP_ALIVE_MS);
    const isProxied = balancers?.isFor(socket) === true;
    if (!isProxied && tls === undefined) {
      accept(withClientAddress(socket));
      return;
    }
    const leave = this.#reserveConnection(socket);
    if (leave === undefined) return;
    const enter = (client?: ProxiedClient, mayBeCheck = false): void => {
      const begin = (ready: Socket): void => {
        leave();
        accept(withClientAddress(ready, client));
      };
      if (tls === undefined) begin(socket);
      else tls.admit(socket, begin, { address: client?.address ?? socket.remoteAddress, mayBeCheck });
    };
    if (isProxied) balancers?.admit(socket, enter);
    else enter();
  }

  /** Reserves a connection during the handshake. The reservation ends when the protocol's server accepts the socket. */
  #reserveConnection(socket: Socket): (() => void) | undefined {
    const { slots } = this.#deps;
    const hasSlot = slots.enter();
    if (!hasSlot && this.#slotless >= SLOTLESS_MAX) {
      socket.destroy();
      return undefined;
    }
    if (!hasSlot) this.#slotless++;
    this.#callers.add(socket);
    const leave = (): void => {
      if (!this.#callers.delete(socket)) return;
      if (hasSlot) slots.leave();
      else this.#slotless--;
    };
    socket.once('close', leave);
    return leave;
  }
}

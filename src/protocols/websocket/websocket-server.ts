import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { WebSocketServer as Upgrader } from 'ws';
import type { Clock } from '../../lib/clock.ts';
import type { ConnectionSlots } from '../../lib/connection-slots.ts';
import { clientAddress } from '../socket/local-clients.ts';
import type { MessageKind } from './frame-splitter.ts';
import { libraryStream, WebSocketStream } from './web-socket-stream.ts';

export interface WebSocketServerOptions {
  /** A path that answers beside `/ws`. */
  readonly path: string;
  /** Subprotocols in the order of preference. A client that names none of them gets none. */
  readonly subprotocols: readonly string[];
  readonly kind: MessageKind;
}

/** A server of a protocol that can use any stream. */
export interface StreamServer {
  /** `socket` is the one below the stream. */
  acceptStream(stream: WebSocketStream, socket: Socket): void;
}

export interface WebSocketServerDeps {
  readonly clock: Pick<Clock, 'after'>;
  readonly slots: ConnectionSlots;
}

/** The time until the request for the upgrade is complete. */
const UPGRADE_TIMEOUT_MS = 10_000;

/** Accepts WebSockets of browsers, and passes them as streams to another protocol's server, which also ends them. */
export class WebSocketServer {
  readonly #deps: WebSocketServerDeps;
  readonly #http = createServer(refuse);
  /** Connections before the upgrade, which already count towards the node's maximum, with the functions that release their places. */
  readonly #callers = new Map<Duplex, () => void>();

  constructor({ path, subprotocols, kind }: WebSocketServerOptions, server: StreamServer, deps: WebSocketServerDeps) {
    this.#deps = deps;
    const upgrader = new Upgrader({
      noServer: true,
      perMessageDeflate: false,
      handleProtocols: offered => subprotocols.find(name => offered.has(name)) ?? false,
    });
    upgrader.shouldHandle = ({ url = '' }) => [path, '/ws'].includes(url.split('?', 1)[0]!.replace(/\/$/, ''));
    this.#http.on('upgrade', (request: IncomingMessage, socket: Duplex, head: Buffer) => {
      Object.defineProperty(socket, 'remoteAddress', {
        value: clientAddress(request.socket.remoteAddress ?? '', request),
      });
      const library = libraryStream(request.socket);
      upgrader.handleUpgrade(request, library, Buffer.alloc(0), upgraded => {
        if (head.length > 0) socket.unshift(head);
        this.#callers.get(socket)?.();
        server.acceptStream(new WebSocketStream(upgraded, library, request.socket, kind), request.socket);
      });
    });
  }

  accept(socket: Socket): void {
    const { clock, slots } = this.#deps;
    if (!slots.enter()) {
      socket.destroy();
      return;
    }
    const cancel = clock.after(UPGRADE_TIMEOUT_MS, () => socket.destroy());
    const leave = (): void => {
      if (!this.#callers.delete(socket)) return;
      cancel();
      slots.leave();
    };
    this.#callers.set(socket, leave);
    socket.once('close', leave);
    this.#http.emit('connection', socket);
  }

  async close(): Promise<void> {
    for (const socket of this.#callers.keys()) socket.destroy();
  }
}

const refuse = (_: IncomingMessage, response: ServerResponse): void => {
  response.writeHead(426, { Upgrade: 'websocket', Connection: 'close' }).end();
};

import type { Socket } from 'node:net';
import { LOGIN_DEFAULTS, type LoginDefaults } from '../../broker/port/login-defaults.ts';
import { OutputPool } from '../../lib/memory-pool.ts';
import { ClientConnections, type ServerDeps, withoutRoom } from '../socket/client-connections.ts';
import type { ClientStream } from '../socket/client-socket.ts';
import { type ConnectionDeps, StompConnection } from './connection.ts';
import { DEFAULT_LIMITS, type StompLimits } from './limits.ts';

export interface StompServerOptions {
  /** Whether a line feed follows each frame. */
  readonly trailingLineFeed: boolean;
  readonly login?: LoginDefaults;
  /** The default of the header `requeue` of NACK. Undefined: true. */
  readonly isNackRequeued?: boolean;
  /** Limits that differ from `DEFAULT_LIMITS`. */
  readonly limits?: Partial<StompLimits>;
}

/** The server for STOMP clients. */
export class StompServer {
  readonly #connections: ClientConnections;

  constructor(
    { trailingLineFeed, login = LOGIN_DEFAULTS, isNackRequeued = true, limits }: StompServerOptions,
    { room, certificateLogin, ...others }: ServerDeps,
  ) {
    const deps: ConnectionDeps = {
      ...others,
      limits: { ...DEFAULT_LIMITS, ...limits },
      trailingLineFeed,
      login,
      isNackRequeued,
      pool: new OutputPool(),
    };
    const refusing = withoutRoom(deps, room.refusal);
    this.#connections = new ClientConnections(
      { room, certificateLogin },
      (stream, peer, hasRoom, onGone) => new StompConnection(stream, peer, hasRoom ? deps : refusing, onGone),
    );
  }

  accept(socket: Socket): void {
    this.#connections.accept(socket);
  }

  acceptStream(stream: ClientStream, socket: Socket): void {
    this.#connections.acceptStream(stream, socket);
  }

  close(): Promise<void> {
    return this.#connections.close();
  }
}

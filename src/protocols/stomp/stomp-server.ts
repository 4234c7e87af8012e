import type { Socket } from 'node:net';
import type { Broker } from '../../broker/port/broker.ts';
import { LOGIN_DEFAULTS, type LoginDefaults } from '../../broker/port/login-defaults.ts';
import { FullBroker } from '../../broker/service/full-broker.ts';
import type { Clock } from '../../lib/clock.ts';
import type { ConnectionRoom } from '../../lib/connection-room.ts';
import type { Logger } from '../../lib/logger.ts';
import { OutputPool } from '../../lib/memory-pool.ts';
import { ClientConnections, type ClientConnectionsDeps } from '../socket/client-connections.ts';
import type { ClientStream } from '../socket/client-socket.ts';
import type { UploadBudget } from '../socket/upload-budget.ts';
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

export interface StompServerDeps {
  readonly broker: Broker;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Undefined: large messages do not wait for room. */
  readonly uploads?: UploadBudget | undefined;
  readonly room: ConnectionRoom;
  readonly certificateLogin?: ClientConnectionsDeps['certificateLogin'];
}

/** The server for STOMP clients. */
export class StompServer {
  readonly #connections: ClientConnections;

  constructor(
    { trailingLineFeed, login = LOGIN_DEFAULTS, isNackRequeued = true, limits }: StompServerOptions,
    { room, certificateLogin, ...others }: StompServerDeps,
  ) {
    const deps: ConnectionDeps = {
      ...others,
      limits: { ...DEFAULT_LIMITS, ...limits },
      trailingLineFeed,
      login,
      isNackRequeued,
      pool: new OutputPool(),
    };
    // The log has one line for all refused connections, from `ConnectionRoom`.
    const refusing: ConnectionDeps = {
      ...deps,
      broker: new FullBroker(deps.broker.serverInfo, room.refusal),
      logger: { info() {}, warn() {}, error() {} },
    };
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

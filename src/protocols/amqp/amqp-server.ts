import type { Socket } from 'node:net';
import { assert } from '../../lib/assert.ts';
import { OutputPool } from '../../lib/memory-pool.ts';
import { ClientConnections, type OpenConnection, type ServerDeps, withoutRoom } from '../socket/client-connections.ts';
import { AmqpConnection, type ConnectionDeps } from './connection.ts';
import { type AmqpLimits, checkLimits, DEFAULT_LIMITS } from './limits.ts';
import { ProtocolChoice } from './protocol-choice.ts';

export interface AmqpServerDeps extends ServerDeps {
  /** Opens the connection of a client that sends the header of AMQP 1.0. */
  readonly openNewer?: OpenConnection;
}

const REFUSAL_TIMEOUT_MS = 2_000;

/** Accepts clients of AMQP 0-9-1. */
export class AmqpServer {
  readonly #connections: ClientConnections;

  /** `given` overrides `DEFAULT_LIMITS`. Contradictory limits are a programming error (`checkLimits`). */
  constructor(given: Partial<AmqpLimits>, { room, certificateLogin, openNewer, ...others }: AmqpServerDeps) {
    const limits = { ...DEFAULT_LIMITS, ...given };
    const wrong = checkLimits(limits);
    assert(wrong === undefined, wrong ?? '');
    const deps: ConnectionDeps = {
      ...others,
      limits,
      pool: new OutputPool(),
    };
    const refusing: ConnectionDeps = {
      ...withoutRoom(deps, room.refusal),
      limits: { ...limits, handshakeTimeoutMs: REFUSAL_TIMEOUT_MS, closeTimeoutMs: REFUSAL_TIMEOUT_MS },
    };
    const open: OpenConnection = (stream, peer, hasRoom, onGone) =>
      new AmqpConnection(stream, peer, hasRoom ? deps : refusing, onGone);
    this.#connections = new ClientConnections(
      { room, certificateLogin },
      openNewer === undefined ? open : choosing({ ...others, limits }, open, openNewer),
    );
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  /** Closes all connections with 320, and resolves when the last one has ended, at the latest after `closeTimeoutMs`. */
  close(reason?: string): Promise<void> {
    return this.#connections.close(reason);
  }

  accept(socket: Socket): void {
    this.#connections.accept(socket);
  }
}

/** Opens each connection according to the client's protocol header. */
const choosing =
  (
    { clock, logger, limits }: Pick<ConnectionDeps, 'clock' | 'logger' | 'limits'>,
    open: OpenConnection,
    openNewer: OpenConnection,
  ): OpenConnection =>
  (stream, peer, hasRoom, onGone) =>
    new ProtocolChoice(
      stream,
      {
        clock,
        timeoutMs: limits.handshakeTimeoutMs,
        late: () => logger.warn({ connection: peer.address }, 'connection ended: handshake timeout'),
      },
      isNewer => (isNewer ? openNewer : open)(stream, peer, hasRoom, onGone),
      onGone,
    );

import { assert } from '../../lib/assert.ts';
import { OutputPool } from '../../lib/memory-pool.ts';
import { ClientConnections, type OpenConnection, type ServerDeps, withoutSlot } from '../socket/client-connections.ts';
import type { AskApi } from './channel-requests.ts';
import { AmqpConnection, type ConnectionDeps } from './connection.ts';
import { type AmqpLimits, checkLimits, DEFAULT_LIMITS } from './limits.ts';
import { ProtocolChoice } from './protocol-choice.ts';

export interface AmqpServerDeps extends ServerDeps {
  /** Opens the connection of a client that sends the header of AMQP 1.0. */
  readonly openNewer?: OpenConnection;
  /** Handles a client's request to the HTTP API. Undefined only for a server that runs without a node. */
  readonly askApi?: AskApi;
}

const REFUSAL_TIMEOUT_MS = 2_000;

/**
 * Returns the server for clients of AMQP 0-9-1. `given` overrides `DEFAULT_LIMITS`. Contradictory limits are a programming error
 * (`checkLimits`).
 */
export function amqpServer(
  given: Partial<AmqpLimits>,
  { slots, certificateLogin, openNewer, ...others }: AmqpServerDeps,
): ClientConnections {
  const limits = { ...DEFAULT_LIMITS, ...given };
  const wrong = checkLimits(limits);
  assert(wrong === undefined, wrong ?? '');
  const deps: ConnectionDeps = {
    ...others,
    limits,
    pool: new OutputPool(),
  };
  const refusing: ConnectionDeps = {
    ...withoutSlot(deps, slots.refusal),
    limits: { ...limits, handshakeTimeoutMs: REFUSAL_TIMEOUT_MS, closeTimeoutMs: REFUSAL_TIMEOUT_MS },
  };
  const open: OpenConnection = (stream, peer, hasSlot, onGone) =>
    new AmqpConnection(stream, peer, hasSlot ? deps : refusing, onGone);
  return new ClientConnections(
    { slots, certificateLogin, logger: others.logger },
    openNewer === undefined ? open : choosing({ ...others, limits }, open, openNewer),
  );
}

/** Opens each connection according to the client's protocol header. */
const choosing =
  (
    { clock, logger, limits }: Pick<ConnectionDeps, 'clock' | 'logger' | 'limits'>,
    open: OpenConnection,
    openNewer: OpenConnection,
  ): OpenConnection =>
  (stream, peer, hasSlot, onGone) =>
    new ProtocolChoice(
      stream,
      {
        clock,
        timeoutMs: limits.handshakeTimeoutMs,
        late: () => logger.warn({ connection: peer.address }, 'connection ended: handshake timeout'),
      },
      isNewer => (isNewer ? openNewer : open)(stream, peer, hasSlot, onGone),
      onGone,
    );

import { LOGIN_DEFAULTS, type LoginDefaults } from '../../broker/port/login-defaults.ts';
import { OutputPool } from '../../lib/memory-pool.ts';
import { ClientConnections, type ServerDeps, withoutSlot } from '../socket/client-connections.ts';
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

/** Returns the server for STOMP clients. */
export function stompServer(
  { trailingLineFeed, login = LOGIN_DEFAULTS, isNackRequeued = true, limits }: StompServerOptions,
  { slots, certificateLogin, ...others }: ServerDeps,
): ClientConnections {
  const deps: ConnectionDeps = {
    ...others,
    limits: { ...DEFAULT_LIMITS, ...limits },
    trailingLineFeed,
    login,
    isNackRequeued,
    pool: new OutputPool(),
  };
  const refusing = withoutSlot(deps, slots.refusal);
  return new ClientConnections(
    { slots, certificateLogin, logger: others.logger },
    (stream, peer, hasSlot, onGone) => new StompConnection(stream, peer, hasSlot ? deps : refusing, onGone),
  );
}

import type { InternalBroker } from '../../broker/port/broker.ts';
import { OutputPool } from '../../lib/memory-pool.ts';
import { ClientConnections, type ServerDeps, withoutRoom } from '../socket/client-connections.ts';
import { type ConnectionDeps, StreamConnection } from './connection.ts';
import { ConsumerGroups } from './consumer-groups.ts';
import { DEFAULT_LIMITS, type StreamLimits } from './limits.ts';

export interface StreamServerOptions extends Pick<ConnectionDeps, 'advertised'> {
  /** Limits that differ from `DEFAULT_LIMITS`. */
  readonly limits?: Partial<StreamLimits>;
}

/** Returns the server for clients of RabbitMQ's stream protocol. */
export function streamServer(
  { advertised, limits }: StreamServerOptions,
  { room, certificateLogin, ...others }: ServerDeps & { readonly broker: InternalBroker },
): ClientConnections {
  const deps: ConnectionDeps = {
    ...others,
    advertised,
    limits: { ...DEFAULT_LIMITS, ...limits },
    groups: new ConsumerGroups(others.broker, others.clock),
    pool: new OutputPool(),
  };
  const refusing = withoutRoom(deps, room.refusal);
  return new ClientConnections(
    { room, certificateLogin },
    (stream, peer, hasRoom, onGone) => new StreamConnection(stream, peer, hasRoom ? deps : refusing, onGone),
  );
}

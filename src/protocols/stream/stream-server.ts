import type { InternalBroker } from '../../broker/port/broker.ts';
import { OutputPool } from '../../lib/memory-pool.ts';
import { ClientConnections, type ServerDeps, withoutSlot } from '../socket/client-connections.ts';
import { type ConnectionDeps, StreamConnection, type StreamLimits } from './connection.ts';
import { ConsumerGroups } from './consumer-groups.ts';

const FIXED_LIMITS = { connectTimeoutMs: 10_000, closeTimeoutMs: 5_000, outputBytesMax: 320 * 1024 * 1024 } as const;

/** Returns the server for clients of RabbitMQ's stream protocol. */
export function streamServer(
  { limits, ...options }: Pick<ConnectionDeps, 'advertised' | 'filtersChunks'> & { readonly limits: StreamLimits },
  { slots, certificateLogin, ...others }: ServerDeps & { readonly broker: InternalBroker },
): ClientConnections {
  const deps: ConnectionDeps = {
    ...others,
    ...options,
    limits: { ...FIXED_LIMITS, ...limits },
    groups: new ConsumerGroups(others.broker, others.clock),
    pool: new OutputPool(),
  };
  const refusing = withoutSlot(deps, slots.refusal);
  return new ClientConnections(
    { slots, certificateLogin, logger: others.logger },
    (stream, peer, hasSlot, onGone) => new StreamConnection(stream, peer, hasSlot ? deps : refusing, onGone),
  );
}

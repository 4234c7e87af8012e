import type { Management } from '../../admin/management.ts';
import { OutputPool } from '../../lib/memory-pool.ts';
import { type OpenConnection, type ServerDeps, withoutSlot } from '../socket/client-connections.ts';
import { Amqp10Connection, type ConnectionDeps } from './connection.ts';
import { type Amqp10Limits, DEFAULT_LIMITS } from './limits.ts';

export interface Amqp10Options {
  /** The user of clients that log in with ANONYMOUS. If empty, they are refused. */
  readonly anonymousUser: string;
  /** Limits that differ from `DEFAULT_LIMITS`. */
  readonly limits?: Partial<Amqp10Limits>;
}

export interface Amqp10Deps extends Pick<ServerDeps, 'broker' | 'clock' | 'logger' | 'uploads'> {
  /** Undefined while the node has no place in the cluster. */
  readonly management: () => Management | undefined;
  /** The error for clients that exceed the limit of connections. */
  readonly refusal: () => string;
}

/** Opens connections of AMQP 1.0 clients, which use the same port as AMQP 0-9-1. */
export function amqp10Connections(
  { anonymousUser, limits }: Amqp10Options,
  { refusal, ...others }: Amqp10Deps,
): OpenConnection {
  const deps: ConnectionDeps = {
    ...others,
    anonymousUser,
    limits: { ...DEFAULT_LIMITS, ...limits },
    pool: new OutputPool(),
  };
  return (stream, peer, hasSlot, onGone) =>
    new Amqp10Connection(stream, peer, hasSlot ? deps : withoutSlot(deps, refusal()), onGone);
}

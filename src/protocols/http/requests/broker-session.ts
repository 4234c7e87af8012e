import type { Setter } from '../../../admin/parameters/agreed-work.ts';
import type { BrokerConnection, BrokerSession, Result, SessionListener } from '../../../broker/port/broker.ts';
import { NO_EVENTS } from '../../../broker/port/no-events.ts';
import type { Call } from './endpoint.ts';
import { refusalOf } from './refusal.ts';

interface SessionUse {
  readonly publishing?: Pick<SessionListener, 'confirmed' | 'rejected' | 'queuesGone'>;
  /** See `ConnectRequest`. */
  readonly isRenewal?: boolean;
}

/**
 * Runs a callback on a broker session in a vhost, with the caller's permissions. The session ends with the callback.
 */
export async function inSession<Value>(
  { broker, caller }: Call,
  vhost: string,
  run: (session: BrokerSession, connection: BrokerConnection) => Promise<Value>,
  { publishing, isRenewal = false }: SessionUse = {},
): Promise<Value> {
  const { identity, peerAddress, protocol } = caller;
  const who = { identity, peerAddress, protocol, clientName: undefined };
  const request = { ...who, vhost, hasOneSession: true, notesRefusals: true, isRenewal };
  const connection = orRefuse(await broker.connect(request, NO_EVENTS));
  try {
    return await run(connection.openSession({ ...NO_EVENTS, ...publishing }), connection);
  } finally {
    await connection.close();
  }
}

/** The caller as the user who sets or resumes work that a parameter defines, such as a shovel. */
export const setterOf = ({ caller }: Call): Setter => ({
  isAdministrator: caller.has('administrator'),
  identity: caller.identity,
});

/** Returns the value of a result. Throws its error as a `Refusal`. */
export function orRefuse<Value>(result: Result<Value>): Value {
  if (!result.ok) throw refusalOf(result.error);
  return result.value;
}

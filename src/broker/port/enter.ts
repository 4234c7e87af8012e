import type { Broker, BrokerConnection, ConnectionListener, ConnectRequest, Result } from './broker.ts';
import type { GivenCredentials } from './identity.ts';

type Request = Omit<ConnectRequest, 'identity' | 'hasOneSession'>;

/** Logs a client in and connects it to a virtual host. For protocols with one session on each connection. */
export async function enter(
  broker: Broker,
  credentials: GivenCredentials,
  request: Request,
  listener: ConnectionListener,
): Promise<Result<BrokerConnection>> {
  const known = await broker.authenticate(credentials, request.peerAddress);
  if (!known.ok) return known;
  return broker.connect({ ...request, identity: known.value, hasOneSession: true }, listener);
}

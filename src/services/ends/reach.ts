import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { RemoteAddress } from '../../service-definitions/shovel/amqp-address.ts';
import { dial } from '../dial/dial.ts';
import type { AmqpChannel, AmqpChannelListener } from './amqp-channel.ts';
import { AmqpConnection, type AmqpConnectionDependencies } from './amqp-connection.ts';

/** Opens a channel to another broker, or returns the reason why that failed. */
export type Reach = (address: RemoteAddress, listener: AmqpChannelListener) => Promise<Result<AmqpChannel, string>>;

/** Opens a new connection for each channel. A channel can only pause its whole connection, which then stops no other work. */
export const reachAlone =
  (deps: AmqpConnectionDependencies): Reach =>
  async (address, listener) => {
    const connection = await connectTo(deps, address);
    return connection.ok ? connection.value.openChannel(listener) : connection;
  };

/** All channels to one address with the same login share a connection, as far as the other end allows it. */
export function sharingConnections(deps: AmqpConnectionDependencies): Reach {
  /** The newest connection to each address. A further one is opened only if it is full. */
  const connections = new Map<string, Promise<Result<AmqpConnection, string>>>();
  return async (address, listener) => {
    const key = JSON.stringify(address);
    for (;;) {
      const opening = connections.getOrInsertComputed(key, () => connectTo(deps, address));
      const connection = await opening;
      if (connection.ok && connection.value.hasRoom) return connection.value.openChannel(listener);
      if (connections.get(key) === opening) connections.delete(key);
      if (!connection.ok) return connection;
    }
  };
}

async function connectTo(
  deps: AmqpConnectionDependencies,
  address: RemoteAddress,
): Promise<Result<AmqpConnection, string>> {
  const options = { timeoutMs: address.connectTimeoutMs };
  const socket = await dial(address, options).then(succeeded, (error: Error) => failed(error.message));
  if (!socket.ok) return socket;
  if (address.needsProxyHeader === true) socket.value.write('PROXY UNKNOWN\r\n');
  const connection = new AmqpConnection(socket.value, address, deps);
  const refusal = await connection.enter();
  return refusal === undefined ? succeeded(connection) : failed(refusal);
}

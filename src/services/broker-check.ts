import type { RemoteAddress } from '../service-definitions/shovel/amqp-address.ts';
import type { AmqpConnectionDependencies } from './ends/amqp-connection.ts';
import { reachAlone } from './ends/reach.ts';

/** The maximum time for which an operator waits for the answer. */
const TIMEOUT_MS = 10_000;

/** Logs in to another broker and closes the connection. Resolves with the reason if that fails. */
export async function checkBroker(
  address: RemoteAddress,
  deps: Omit<AmqpConnectionDependencies, 'name'>,
): Promise<string | undefined> {
  const connectTimeoutMs = Math.min(address.connectTimeoutMs, TIMEOUT_MS);
  const listener = { delivered: ignore, returned: ignore, decided: ignore, blocked: ignore, ended: ignore };
  const reach = reachAlone({ ...deps, name: 'Warren connection check' });
  const channel = await reach({ ...address, connectTimeoutMs }, listener);
  if (!channel.ok) return channel.error;
  channel.value.close();
  return undefined;
}

const ignore = (): void => {};

import type { Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import { ClientListener } from '../../../src/node/listeners/client-listener.ts';
import { connectionSlots } from './connection-slots.ts';

/** Opens a port for clients of this server, until the test is over. */
export async function listen(
  server: { accept(socket: Socket): void },
  hosts: readonly string[] = ['127.0.0.1'],
): Promise<number> {
  const logger = { info() {}, warn() {}, error() {} };
  const accept = (socket: Socket): void => server.accept(socket);
  const listener = new ClientListener({ hosts, port: 0 }, { accept, tls: undefined, slots: connectionSlots(), logger });
  const port = await listener.listen();
  onTestFinished(() => listener.close());
  return port;
}

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** A TCP proxy to a port of this machine, whose connections a test can cut. */
export async function startCutProxy(port: number) {
  const sockets = new Set<Socket>();
  let isOpen = true;
  let accepted = 0;
  const cut = (): void => {
    for (const socket of sockets) socket.destroy();
  };
  const server = createServer({ noDelay: true }, client => {
    accepted++;
    const node = connect({ port, host: '127.0.0.1', noDelay: true });
    for (const [from, to] of [
      [client, node],
      [node, client],
    ] as const) {
      sockets.add(from);
      from.on('error', () => {}).pipe(to);
      from.on('close', () => sockets.delete(from) && to.destroy());
    }
    if (!isOpen) cut();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    cut,
    accepted: () => accepted,
    /** The present connections stay open, but pass nothing on. `isDead`: not even a close. */
    freeze(isDead = false): void {
      for (const socket of sockets) {
        socket.unpipe().resume();
        if (isDead) socket.removeAllListeners('close');
      }
    },
    /** Refuses further connections. The present ones stay. */
    stopListening: (): void => void server.close(),
    /** While the proxy is not open, it ends each connection. */
    setOpen(open: boolean): void {
      isOpen = open;
      if (!open) cut();
    },
    close(): void {
      server.close();
      cut();
    },
  };
}

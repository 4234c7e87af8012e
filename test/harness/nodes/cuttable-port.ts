import { connect, createServer, type Server, type Socket } from 'node:net';

interface Wire {
  readonly ends: readonly [caller: Socket, called: Socket];
  /** Whether everything that either end sends is lost, including its close. */
  isDead: boolean;
}

/**
 * A port that leads to another one until it is cut: then bytes are lost without a word, as where a firewall drops
 * packets.
 */
export class CuttablePort {
  readonly #server: Server;
  readonly #wires = new Set<Wire>();
  #target = 0;
  #isCut = false;
  #isRefusing = false;
  /** Called with all bytes before they are passed on. */
  onBytes: (bytes: Buffer) => void = () => {};

  static async open(): Promise<CuttablePort> {
    const port = new CuttablePort();
    await new Promise<void>(resolve => port.#server.listen(0, '127.0.0.1', resolve));
    return port;
  }

  private constructor() {
    this.#server = createServer({ allowHalfOpen: true }, caller => this.#join(caller));
  }

  /** The address to call instead of the port `target`. */
  leadTo(target: number): string {
    this.#target = target;
    return `127.0.0.1:${(this.#server.address() as { port: number }).port}`;
  }

  cut(): void {
    this.#isCut = true;
    for (const wire of this.#wires) wire.isDead = true;
  }

  /** Ends all connections, and new ones at once, as where the process at the other end has died. */
  refuse(): void {
    this.#isRefusing = true;
    for (const { ends } of this.#wires) for (const socket of ends) socket.destroy();
  }

  /** Like `refuse`, but after `cut` the called side notices nothing. */
  refuseCallers(): void {
    this.#isRefusing = true;
    for (const { ends } of this.#wires) ends[0].destroy();
  }

  /** For connections that are made from now on. */
  heal(): void {
    this.#isCut = false;
    this.#isRefusing = false;
  }

  async close(): Promise<void> {
    for (const { ends } of this.#wires) for (const socket of ends) socket.destroy();
    await new Promise(resolve => this.#server.close(resolve));
  }

  #join(caller: Socket): void {
    if (this.#isRefusing) {
      caller.destroy();
      return;
    }
    const called = connect({ port: this.#target, host: '127.0.0.1', allowHalfOpen: true });
    const wire: Wire = { ends: [caller, called], isDead: this.#isCut };
    this.#wires.add(wire);
    this.#carry(wire, caller, called);
    this.#carry(wire, called, caller);
  }

  #carry(wire: Wire, from: Socket, to: Socket): void {
    from.setNoDelay(true);
    from.on('data', (bytes: Buffer) => {
      this.onBytes(bytes);
      if (!wire.isDead) to.write(bytes);
    });
    from.on('end', () => wire.isDead || to.end());
    from.on('error', () => {});
    from.on('close', () => {
      if (!wire.isDead) to.destroy();
      if (wire.ends.every(socket => socket.destroyed)) this.#wires.delete(wire);
    });
  }
}

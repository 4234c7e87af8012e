import type { Socket } from 'node:net';
import type { ConnectionSlots } from '../../lib/connection-slots.ts';

/** A connection that sends more than this while it waits for its turn is closed. */
const QUEUED_BYTES_MAX = 16 * 1024;

/**
 * The connections of a server that speaks HTTP. Beyond the maximum, the connection that was idle longest is closed, so that idle
 * connections do not keep out new ones. Two kinds of connections have places among those of other protocols instead: those whose requests
 * wait for long, and new ones that wait for their turn, because thousands of clients connect at once after the loss of a node.
 */
export class HttpConnections {
  readonly #max: number;
  readonly #slots: ConnectionSlots | undefined;
  readonly #busy = new Set<Socket>();
  /** Idle connections that have had a request. The one that was idle longest comes first. */
  readonly #idle = new Set<Socket>();
  /** Connections that have had no request yet. The oldest comes first. */
  readonly #fresh = new Set<Socket>();
  /** Connections whose requests wait. */
  readonly #parked = new Set<Socket>();
  /** New connections beyond the maximum. */
  readonly #queued = new Set<Socket>();
  /** Queued connections with a request, in the order of their turns, each with the function that lets the request begin. */
  readonly #turns = new Map<Socket, () => void>();
  #onEmpty: (() => void) | undefined;

  /** Without `slots`, there are never more than `max` connections. */
  constructor(max: number, slots?: ConnectionSlots) {
    this.#max = max;
    this.#slots = slots;
  }

  accept(socket: Socket): void {
    if (this.#makeRoom()) this.#fresh.add(socket);
    else this.#queue(socket);
    socket.once('close', () => {
      for (const sockets of [this.#idle, this.#fresh, this.#busy, this.#turns]) sockets.delete(socket);
      this.#leaveRoom(socket);
      this.#giveTurns();
      if (this.#busy.size + this.#parked.size === 0) this.#onEmpty?.();
    });
  }

  /** Frees a place if there is none. Returns false if all connections are busy. */
  #makeRoom(): boolean {
    if (this.#busy.size + this.#idle.size + this.#fresh.size < this.#max) return true;
    const [longest] = this.#idle.size > 0 ? this.#idle : this.#fresh;
    if (longest === undefined) return false;
    if (this.#fresh.delete(longest)) this.#queue(longest);
    else if (this.#idle.delete(longest)) longest.destroy();
    return true;
  }

  /** Lets a new connection wait for its turn, or closes it if the node has no free slot. */
  #queue(socket: Socket): void {
    if (this.#slots?.enterToWait() !== true) {
      socket.destroy();
      return;
    }
    this.#queued.add(socket);
    socket.on('data', () => {
      if (this.#queued.has(socket) && socket.bytesRead > QUEUED_BYTES_MAX) socket.destroy();
    });
  }

  /** Called when a request has arrived. Returns a promise if it must wait for its turn. */
  began(socket: Socket): Promise<void> | undefined {
    if (this.#idle.delete(socket) || this.#fresh.delete(socket)) this.#busy.add(socket);
    if (!this.#queued.has(socket)) return undefined;
    const earlier = this.#turns.get(socket);
    return new Promise(resolve => {
      this.#turns.set(socket, () => {
        // A client may send several requests without waiting for the answers.
        earlier?.();
        resolve();
      });
      this.#giveTurns();
    });
  }

  #giveTurns(): void {
    for (const [socket, begin] of this.#turns) {
      if (this.#busy.size >= this.#max) return;
      this.#turns.delete(socket);
      this.#leaveRoom(socket);
      this.#makeRoom();
      this.#busy.add(socket);
      begin();
    }
  }

  ended(socket: Socket): void {
    const wasParked = this.#parked.has(socket);
    if (wasParked) this.#leaveRoom(socket);
    else if (!this.#busy.delete(socket)) return;
    const isClosing = this.#onEmpty !== undefined;
    if (isClosing || (wasParked && !this.#makeRoom())) socket.destroySoon();
    else this.#idle.add(socket);
    this.#giveTurns();
  }

  /** Called before a request waits for long. Returns false if the node has no place for its connection. */
  park(socket: Socket): boolean {
    if (this.#parked.has(socket)) return true;
    if (!this.#busy.has(socket) || this.#slots?.enterToWait() !== true) return false;
    this.#busy.delete(socket);
    this.#parked.add(socket);
    this.#giveTurns();
    return true;
  }

  #leaveRoom(socket: Socket): void {
    if (this.#parked.delete(socket) || this.#queued.delete(socket)) this.#slots!.leave();
  }

  /** Waits for requests in progress, and resolves when their connections are closed. */
  async close(): Promise<void> {
    const { promise: empty, resolve } = Promise.withResolvers<void>();
    this.#onEmpty = resolve;
    this.#turns.clear();
    for (const socket of [...this.#idle, ...this.#fresh, ...this.#queued]) socket.destroy();
    if (this.#busy.size + this.#parked.size > 0) await empty;
  }

  destroy(): void {
    for (const socket of [...this.#busy, ...this.#idle, ...this.#fresh, ...this.#parked, ...this.#queued])
      socket.destroy();
  }
}

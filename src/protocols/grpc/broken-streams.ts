import { ExpiringCache } from '../../lib/brief-memory.ts';

/** The default limit of gRPC clients. */
export const USUAL_RESPONSE_BYTES_MAX = 4 * 1024 * 1024;
/** The maximum time between a large response and the end of its stream that counts as a break. */
const BREAK_MS = 2_000;
/** The number of breaks after which the client gets only smaller responses. */
const BREAKS = 2;
/** The time after which a break is forgotten. */
const REMEMBERED_MS = 10 * 60_000;
const CLIENTS_MAX = 1_000;

/**
 * Finds consumers whose gRPC library breaks the stream after a response above its default limit. Without help, they would reconnect and get
 * the same message forever. Such a client gets only responses within the default limit, until it settles a larger one or the break is
 * forgotten. Clients that state their limit are not affected.
 */
export class BrokenStreams {
  readonly #monotonicMs: () => number;
  /** The number of breaks by client. */
  readonly #breaks = new ExpiringCache<number>(REMEMBERED_MS, CLIENTS_MAX);

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  now(): number {
    return this.#monotonicMs();
  }

  /** Called when the client has ended its stream after a large response, written at `writtenMs`. */
  ended(client: string, writtenMs: number): void {
    const now = this.#monotonicMs();
    if (now - writtenMs > BREAK_MS) return;
    this.#breaks.set(client, (this.#breaks.get(client, now) ?? 0) + 1, now);
  }

  /** Called when the client has settled a large delivery. */
  hasTaken(client: string): void {
    this.#breaks.delete(client);
  }

  responseBytesMax(client: string): number {
    const breaks = this.#breaks.get(client, this.#monotonicMs()) ?? 0;
    return breaks >= BREAKS ? USUAL_RESPONSE_BYTES_MAX : Infinity;
  }
}

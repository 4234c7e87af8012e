import type { MessageSearch } from '../../broker/operators/message-search.ts';
import type { QueuedMessageRow } from '../../broker/operators/queued-message.ts';
import type { StreamPage, StreamRange } from '../../broker/operators/stream-search.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import type { Clock } from '../../lib/clock.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { decodeProperties } from '../../message/properties.ts';
import { replayedProperties } from '../../message/replay-header.ts';
import { decodeText } from '../../message/text.ts';
import type { PumpSource, SourceListener, TakenMessage } from '../pump/ends.ts';
import { RateLimiter } from '../task/rate-limiter.ts';
import type { LeaderRequests } from '../task/task-run.ts';

/** The maximum number of messages in one page, and the maximum bytes that are read of one message at once. */
const PAGE = { countMax: 1_000, bytesMax: 512 * 1024 };
/** The maximum size of messages in flight, except for a single larger one. */
const BYTES_MAX = 8 * 1024 * 1024;

export interface StreamSourceOptions {
  readonly stream: QueueRecord;
  /** The name of the stream in the header of each message. */
  readonly name: string;
  readonly ranges: readonly StreamRange[];
  readonly search: MessageSearch;
  /** Messages before this offset are done. */
  readonly next: number;
  readonly rate: number | undefined;
  /** The current maximum number of messages in flight. */
  readonly window: () => number;
}

export interface StreamSourceDependencies extends LeaderRequests {
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>;
}

export interface KeptMessage extends TakenMessage {
  /** The time to live of the message in a queue. */
  readonly expirationMs: number | undefined;
}

/** Reads a stream's messages for a pump, in their order. Their tags are their offsets. */
export class StreamSource implements PumpSource {
  readonly messageCount = 0;
  readonly #options: StreamSourceOptions;
  readonly #deps: StreamSourceDependencies;
  readonly #listener: SourceListener<KeptMessage>;
  readonly #pace: RateLimiter | undefined;
  /** The size of each message in flight, by tag. */
  readonly #inFlight = new Map<number, number>();
  #bytes = 0;
  #missed = 0;
  #undecided = 0;
  #attempts = 0;
  #isPaused = false;
  #isClosed = false;
  #roomMade: () => void = () => {};

  constructor(options: StreamSourceOptions, deps: StreamSourceDependencies, listener: SourceListener<KeptMessage>) {
    this.#options = options;
    this.#deps = deps;
    this.#listener = listener;
    this.#pace = options.rate === undefined ? undefined : new RateLimiter(options.rate);
  }

  /** The number of messages that the stream dropped before they were read. */
  get missed(): number {
    return this.#missed;
  }

  /** The number of messages that were left out because their queue does not know whether they were done. */
  get undecided(): number {
    return this.#undecided;
  }

  /** The number of messages that were skipped, so that a job with several attempts is replayed only once. */
  get attempts(): number {
    return this.#attempts;
  }

  start(): void {
    void this.#run();
  }

  settle(tag: number): void {
    this.#bytes -= this.#inFlight.get(tag)!;
    this.#inFlight.delete(tag);
    this.#roomMade();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#roomMade();
  }

  close(): void {
    this.#isClosed = true;
    this.#roomMade();
  }

  async #run(): Promise<void> {
    for (const { first, end } of this.#options.ranges) {
      let next = Math.max(first, this.#options.next);
      let coming = this.#pageOf({ first: next, end });
      while (next < end) {
        const page = await coming;
        if (page === undefined || this.#isClosed) return;
        this.#missed += page.next - next - page.looked;
        this.#undecided += page.undecided ?? 0;
        this.#attempts += page.attempts ?? 0;
        next = page.next;
        // The next page is read while the messages of this one are in flight.
        coming = this.#pageOf({ first: next, end });
        for (const row of page.rows) {
          const message = await this.#messageOf(row);
          if (!(await this.#mayGo())) return;
          if (message === undefined) this.#missed++;
          else this.#give(message);
        }
      }
    }
    this.#listener.ended?.();
  }

  async #pageOf(range: StreamRange): Promise<StreamPage | undefined> {
    if (range.first >= range.end) return undefined;
    const { ask, responseTo } = this.#deps;
    const { stream, search } = this.#options;
    return responseTo(() => ask('stream-page', stream, { ...PAGE, ...range, search, isCount: false }));
  }

  #give(message: KeptMessage): void {
    this.#inFlight.set(message.tag, message.bodyBytes);
    this.#bytes += message.bodyBytes;
    this.#listener.taken(message);
  }

  /** Waits until another message may be in flight. False: the source is closed. */
  async #mayGo(): Promise<boolean> {
    const { clock } = this.#deps;
    for (;;) {
      if (this.#isClosed) return false;
      const isFull = this.#inFlight.size >= this.#options.window() || this.#bytes >= BYTES_MAX;
      const waitMs = isFull || this.#isPaused ? undefined : (this.#pace?.waitMs(clock.monotonicMs()) ?? 0);
      if (waitMs === 0) return true;
      await new Promise<void>(resolve => {
        if (waitMs === undefined) this.#roomMade = resolve;
        else clock.after(Math.ceil(waitMs), resolve);
      });
    }
  }

  /** Undefined: the stream has dropped the message in the meantime. */
  async #messageOf(row: QueuedMessageRow): Promise<KeptMessage | undefined> {
    const { exchange, routingKey, properties, body } = decodeMessageBlock(row.block);
    const parts = [body];
    for (let through = row.block.length; through < row.length;) {
      const piece = await this.#pieceOf(row, through);
      if (piece === undefined) return undefined;
      parts.push(piece);
      through += piece.length;
    }
    const { position: offset, cameMs: timeMs = 0 } = row;
    const known = decodeProperties(properties)!;
    const { expiration } = known;
    return {
      tag: offset,
      isRedelivered: false,
      exchange: decodeText(exchange, 0, exchange.length),
      routingKey: decodeText(routingKey, 0, routingKey.length),
      properties: replayedProperties(known, { queue: this.#options.name, offset, timeMs }),
      expirationMs: expiration === undefined ? undefined : Number(expiration),
      body: parts,
      bodyBytes: parts.reduce((sum, { length }) => sum + length, 0),
    };
  }

  async #pieceOf({ priority, position }: QueuedMessageRow, skip: number): Promise<Uint8Array | undefined> {
    const { ask, responseTo } = this.#deps;
    const request = { from: { priority, position }, countMax: 1, skip, bytesMax: PAGE.bytesMax };
    const [row] = (await responseTo(() => ask('messages', this.#options.stream, request)))?.rows ?? [];
    return row?.position === position ? row.block : undefined;
  }
}

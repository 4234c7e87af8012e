import type { Duplex } from 'node:stream';
import type { BrokerConnection } from '../../broker/port/broker.ts';
import type { PacketCounts } from '../../broker/port/connection-link.ts';
import type { Clock } from '../../lib/clock.ts';
import { atEndOfTurn } from '../../lib/loop-turn.ts';
import type { OutputPool } from '../../lib/memory-pool.ts';
import { LAST_INPUT_MS, lastInputDropped, surviveFailedWrites, takeBuffered } from './last-input.ts';
import type { Output, OutputBuffer } from './output-buffer.ts';
import type { Unfinished, UploadBudget, Uploader } from './upload-budget.ts';

/** A socket, or a stream with the same methods. */
export interface ClientStream extends Duplex {
  /** Closes the connection without sending any waiting output, including that in the system's buffers. */
  resetAndDestroy(): unknown;
}

/** Tells the broker which deliveries the client's socket has taken. */
export type DeliveryMarks = Pick<BrokerConnection, 'deliveredMark' | 'flushed'>;

/** The protocol of one client. */
export interface ClientProtocol {
  readonly output: OutputBuffer;
  /** Undefined until the client has logged in. */
  readonly marks: DeliveryMarks | undefined;
  /** False: input is kept, and the socket is not read. */
  readonly mayRead: boolean;
  /** Takes a chunk, which is valid only during the call. */
  received(chunk: Uint8Array): void;
  /** Continues with the kept input. */
  goOn(): void;
  /** Called before the output is written. */
  beforeFlush(): void;
  /** Called when the client has closed the connection or its side of it, and its input has taken effect. */
  lost(): void;
  /** Ends the connection of a client that does not read its output. */
  abort(reason: string): void;
}

export interface ClientSocketOptions {
  readonly pool: OutputPool;
  /** The maximum size of output that the socket has not taken. Usually far less, because of credit. Beyond this the connection ends. */
  readonly outputBytesMax: number;
  /** Counts input and output, if present. */
  readonly packets?: PacketCounts;
  /** Undefined if the node itself is the client. The last input is then dropped when the connection breaks. */
  readonly served?: ServedClient;
}

/** A client of this node. Everything that it has sent takes effect, even if its socket has closed in the meantime. */
export interface ServedClient {
  readonly clock: Pick<Clock, 'after'>;
  /** Whether input that the protocol has taken has not had its effect yet. The protocol calls `inputMayGoOn` when that changes. */
  isWorking(): boolean;
  /** See `BrokerConnection`. */
  isConsuming(): boolean;
  /** Whether the protocol takes no input because the client does not read its answers. */
  hasUnreadReplies(): boolean;
  readonly uploads: UploadBudget | undefined;
  unfinished(): Unfinished;
  /** See `Uploader`. */
  passesAlarms?(): boolean;
  /** See `Uploader`. */
  refuse(text: string): void;
}

/** The interval at which a socket that is not being read is checked. */
const PAUSED_CHECK_MS = 10_000;
const NOTHING: Uint8Array = new Uint8Array(0);

/** The socket of one client. It passes input to the protocol, and writes the output once in each turn of the event loop. */
export class ClientSocket {
  readonly #stream: ClientStream;
  readonly #options: ClientSocketOptions;
  readonly #protocol: ClientProtocol;
  readonly #onGone: () => void;
  readonly #uploader: Uploader | undefined;
  #isFlushPlanned = false;
  #isReadPlanned = false;
  #isWriting = false;
  #isEnding = false;
  #isGone = false;
  #isPaused = false;
  /** The client has closed its side. Input may still wait. */
  #isRead = false;
  /** Writes have failed, or the stream is closed. Output is dropped. */
  #isBroken = false;
  #isClosed = false;
  /** This side has closed the connection, so waiting input is dropped. */
  #isDropped = false;
  #flushedMark = 0;
  #cancelCheck: (() => void) | undefined;
  /** The time for which input has waited after the client has gone. */
  #waitedMs = 0;

  /** `onGone` is called once, when the stream is closed and its input has taken effect. */
  constructor(stream: ClientStream, options: ClientSocketOptions, protocol: ClientProtocol, onGone: () => void) {
    this.#stream = stream;
    this.#options = options;
    this.#protocol = protocol;
    this.#onGone = onGone;
    stream.on('data', (chunk: Uint8Array) => this.#received(chunk));
    stream.on('end', () => this.#inputEnded());
    stream.on('error', () => stream.destroy());
    stream.on('close', () => this.#closed());
    const { served } = options;
    if (served === undefined) return;
    this.#uploader = {
      unfinished: served.unfinished,
      isExcused: () => !protocol.mayRead && !served.hasUnreadReplies(),
      passesAlarms: () => served.passesAlarms?.() === true,
      roomMade: () => this.inputMayGoOn(),
      refuse: text => {
        served.refuse(text);
        this.inputMayGoOn();
      },
    };
    surviveFailedWrites(stream, () => {
      this.#isBroken = true;
    });
  }

  /** Whether the socket is not being read, so that a silent client may be alive (R30). */
  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Whether the system has not yet taken all of the last output. */
  get isWriting(): boolean {
    return this.#isWriting;
  }

  /** See `UploadBudget.hasBegun`. */
  get hasUpload(): boolean {
    return this.#options.served?.uploads?.hasBegun(this.#uploader!) === true;
  }

  get isEnding(): boolean {
    return this.#isEnding;
  }

  /** Called when there is output. */
  wake(): void {
    if (this.#isFlushPlanned || this.#isGone) return;
    this.#isFlushPlanned = true;
    if (!this.#isWriting) atEndOfTurn(this.#flush);
  }

  inputMayGoOn(): void {
    if (!this.#isPaused || this.#isReadPlanned || this.#isGone) return;
    this.#isReadPlanned = true;
    setImmediate(() => {
      this.#isReadPlanned = false;
      if (this.#isGone) return;
      this.#protocol.goOn();
      this.#pauseOrResume();
    });
  }

  /** Closes the connection when all output is written. */
  end(): void {
    this.#isEnding = true;
    this.wake();
  }

  /** Closes the connection. Output that the system has taken is still sent. */
  destroy(): void {
    this.#isDropped = true;
    if (this.#isClosed) this.#gone();
    else this.#stream.destroy();
  }

  /** See `ClientStream`. */
  reset(): void {
    this.#isDropped = true;
    if (this.#isClosed) this.#gone();
    else this.#stream.resetAndDestroy();
  }

  #inputEnded(): void {
    this.#isRead = true;
    if (this.#isPaused) this.inputMayGoOn();
    else this.#pauseOrResume();
  }

  #closed(): void {
    this.#isClosed = true;
    this.#isBroken = true;
    if (this.#isDropped || this.#isEnding || this.#options.served === undefined) {
      this.#gone();
      return;
    }
    takeBuffered(this.#stream, chunk => this.#received(chunk));
    this.#isWriting = false;
    atEndOfTurn(this.#flush);
    this.#inputEnded();
  }

  #gone(): void {
    if (this.#isGone) return;
    this.#isGone = true;
    this.#cancelCheck?.();
    this.#protocol.lost();
    this.#options.served?.uploads?.leave(this.#uploader!);
    this.#onGone();
  }

  #received(chunk: Uint8Array): void {
    if (this.#isEnding) return;
    const { packets } = this.#options;
    if (packets !== undefined) packets.received++;
    // A plain view, because parts of a Buffer are Buffers, which cost more to create.
    this.#protocol.received(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength));
    this.#pauseOrResume();
  }

  #pauseOrResume(): void {
    if (this.#isGone) return;
    const { served } = this.#options;
    const mustWait = this.#isRead ? served?.isWorking() === true : served?.uploads?.mayRead(this.#uploader!) === false;
    const mustPause = (mustWait || !this.#protocol.mayRead) && !this.#isEnding;
    // Kept input is handled first.
    if (this.#isRead && !mustPause && !this.#isReadPlanned) {
      this.#protocol.lost();
      this.end();
      return;
    }
    if (mustPause === this.#isPaused) return;
    this.#isPaused = mustPause;
    if (mustPause) this.#stream.pause();
    else this.#stream.resume();
    if (mustPause && served !== undefined) this.#checkLater(served);
  }

  #checkLater(served: ServedClient): void {
    this.#cancelCheck ??= served.clock.after(PAUSED_CHECK_MS, () => {
      this.#cancelCheck = undefined;
      if (!this.#isPaused || this.#isEnding) return;
      if (this.#isRead || this.#isBroken) this.#waitedMs += PAUSED_CHECK_MS;
      // Only a read or a write shows that the system has given up the connection.
      else if (!this.#isWriting) this.#stream.write(NOTHING);
      if (this.#waitedMs < LAST_INPUT_MS[served.isConsuming() ? 'consumer' : 'publisher']) this.#checkLater(served);
      else this.#protocol.abort(lastInputDropped(this.#waitedMs));
    });
  }

  /** One write at a time: output of the meantime waits for the next one. */
  readonly #flush = (): void => {
    if (!this.#isGone) this.#protocol.beforeFlush();
    this.#isFlushPlanned = false;
    if (this.#isGone) return;
    const { output, marks } = this.#protocol;
    if (this.#isBroken) {
      for (const piece of output.take()) this.#options.pool.give(piece.bytes);
      if (this.#isEnding) this.destroy();
      else this.inputMayGoOn();
      return;
    }
    const length = output.length;
    if (length === 0) {
      if (this.#isEnding) this.#stream.end();
      // Without output, all deliveries were written, so the broker can send more.
      else if (marks !== undefined) this.#flushed(marks.deliveredMark());
      return;
    }
    if (length > this.#options.outputBytesMax) {
      this.#protocol.abort(`${length} bytes of output wait for the client`);
      return;
    }
    const { packets } = this.#options;
    if (packets !== undefined) packets.sent++;
    const pieces = output.take();
    const mark = marks?.deliveredMark() ?? 0;
    this.#isWriting = true;
    const last = pieces.length - 1;
    this.#stream.cork();
    for (let i = 0; i < last; i++) this.#stream.write(written(pieces[i]!));
    this.#stream.write(written(pieces[last]!), error => this.#written(pieces, mark, error));
    this.#stream.uncork();
  };

  #flushed(mark: number): void {
    if (mark === this.#flushedMark) return;
    this.#flushedMark = mark;
    this.#protocol.marks?.flushed(mark);
  }

  #written(pieces: readonly Output[], mark: number, error: Error | null | undefined): void {
    this.#isWriting = false;
    if (error || this.#isGone) return;
    if (!this.#isBroken) {
      for (const piece of pieces) this.#options.pool.give(piece.bytes);
      this.#flushed(mark);
    }
    this.inputMayGoOn();
    if (!this.#isFlushPlanned && !this.#isEnding) return;
    this.#isFlushPlanned = true;
    atEndOfTurn(this.#flush);
  }
}

const written = ({ bytes, length }: Output): Uint8Array => bytes.subarray(0, length);

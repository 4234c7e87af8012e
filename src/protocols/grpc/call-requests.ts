import type { Http2Session, Http2Stream } from 'node:http2';
import { Readable } from 'node:stream';
import { unzipSync } from 'node:zlib';
import type { DescMessage } from '@bufbuild/protobuf';
import { status } from '@grpc/grpc-js';
import { AdminService } from '../../gen/warren/v1/admin_pb.ts';
import { BrokerService } from '../../gen/warren/v1/broker_pb.ts';
import { grpcMethod } from '../../grpc-wire/service-methods.ts';
import { assert } from '../../lib/assert.ts';
import { attempt } from '../../lib/attempt.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { readU32 } from '../../message/primitives.ts';
import { InputBuffer } from '../socket/input-buffer.ts';
import { LAST_INPUT_MS, lastInputDropped, takeBuffered } from '../socket/last-input.ts';
import { SMALL_BYTES, type Unfinished, type UploadBudget, type Uploader } from '../socket/upload-budget.ts';
import { type RequestShape, shapeOf } from './request-shape.ts';
import { type CallError, callError } from './status.ts';

/** Handles the requests of a call. */
export interface RequestReceiver<Request> {
  /** False until the last request has been handled. The receiver calls `goOn` when it becomes true. */
  readonly mayRead: boolean;
  /** Whether a response waits for the client. A client that reads none must not keep its room in the budget. */
  readonly hasUnreadReplies?: boolean;
  /** Whether large requests are read during an alarm, because an operator may need them to end it. */
  readonly passesAlarms?: boolean;
  take(request: Request): void;
  /** Called when the client has ended its side, and all its requests have been handled. */
  inputEnded(): void;
  /** Called when the call was cancelled or its connection has ended, and the requests that had arrived have been handled. */
  lost(): void;
  fail(error: CallError): void;
}

export interface CallRequestsDeps {
  readonly clock: Pick<Clock, 'after'>;
  readonly logger: Logger;
  readonly requestBytesMax: number;
  readonly uploads: UploadBudget | undefined;
  /** The cancelled calls of the server whose requests still wait. Each function drops the requests of one. */
  readonly cancelled: Set<() => void>;
}

/** The maximum number of cancelled calls whose requests wait. The requests of further ones are dropped. */
const CANCELLED_MAX = 1_000;
/** The values of a larger request are counted before it is decoded. */
const COUNTED_BYTES = 32 * 1024;
/** A request may have `VALUES_MAX` values, or one for each `VALUE_BYTES` of the largest request. From `FREE_VALUES` on, they need room. */
const VALUES_MAX = 250_000;
const VALUE_BYTES = 128;
const FREE_VALUES = 16 * 1024;
/** By the path of the method. */
const REQUEST_TYPES = new Map(
  [BrokerService, AdminService]
    .flatMap(({ methods }) => methods)
    .map(method => [grpcMethod(method).path, method.input]),
);
/** A request begins with the flag for compression and its length ("gRPC over HTTP2", Length-Prefixed-Message). */
const PREFIX_BYTES = 5;
/**
 * The HTTP/2 window after `widen`. A client can send a whole window to a call that is not read, so it must not exceed what the budget for
 * large messages leaves to each call.
 */
const WIDE_WINDOW_BYTES = SMALL_BYTES;
/** A connection is widened once, because Node.js ends it when more than ten of its settings are unacknowledged. */
const WIDENED = new WeakSet<Http2Session>();

const HEARTBEAT = Symbol('heartbeat');

/** The part of a call of grpc-js that reading needs. */
export interface ReadCall {
  getPath(): string;
  getPeer(): string;
  on(event: 'cancelled', listener: () => void): unknown;
}

/**
 * Reads the requests of a call from its HTTP/2 stream. grpc-js would keep up to 16 requests of any size for each call, and drop them
 * when the client goes.
 */
export class CallRequests<Request> {
  readonly #stream: Http2Stream;
  readonly #decode: (bytes: Uint8Array) => Request;
  readonly #receiver: RequestReceiver<Request>;
  readonly #deps: CallRequestsDeps;
  readonly #peer: string;
  /** Undefined for the standard services, whose requests are tiny. */
  readonly #type: DescMessage | undefined;
  readonly #input = new InputBuffer();
  #state: 'open' | 'ended' | 'told-of-end' | 'cancelled' | 'stopped' = 'open';
  #isReading = false;
  #hasHeartbeats = false;
  #hasReceived = false;
  /** The next request, or the one that the receiver has not handled yet. */
  #unfinished = this.#input.unfinished;
  #isBegun = false;
  /** The memory to decompress and decode the next request, while it waits for room; otherwise 0. */
  #plainBytes = 0;
  /** A large request is decompressed in a turn of its own, because thirty of them in one turn would stop the node for seconds (R10). */
  #isOwnTurn = false;
  readonly #uploader: Uploader = {
    unfinished: () => this.#unfinished,
    isExcused: () => !this.#receiver.mayRead && this.#receiver.hasUnreadReplies !== true,
    passesAlarms: () => this.#receiver.passesAlarms === true,
    roomMade: () => void setImmediate(this.#takeTurn),
    // The request is not at fault, so the client may send it again.
    refuse: text => this.#receiver.fail(callError(status.ABORTED, 'DISMISSED', text)),
  };
  #cancelDeadline: () => void = () => {};

  /** Must be called in the turn in which the call begins. */
  constructor(
    call: ReadCall,
    decode: (bytes: Uint8Array) => Request,
    receiver: RequestReceiver<Request>,
    deps: CallRequestsDeps,
  ) {
    this.#stream = streamOf(call);
    this.#decode = decode;
    this.#receiver = receiver;
    this.#deps = deps;
    this.#peer = call.getPeer();
    this.#type = REQUEST_TYPES.get(call.getPath());
    this.#stream.removeAllListeners('data');
    this.#stream.on('data', this.#received);
    this.#stream.on('end', () => this.#ended());
    call.on('cancelled', () => this.#cancelled());
  }

  /** Whether the client receives no more responses. */
  get isCancelled(): boolean {
    return this.#state === 'cancelled';
  }

  /** Whether the last request had room in the budget for large messages, so that no alarm may hold it. */
  get isBegun(): boolean {
    return this.#isBegun;
  }

  /** From now on, empty requests are not passed on. */
  acceptHeartbeats(): void {
    this.#hasHeartbeats = true;
  }

  /** Whether bytes have arrived since the last call, or none could: the stream is not read, or the client has ended its side. */
  takeSignOfLife(): boolean {
    const hasReceived = this.#hasReceived;
    this.#hasReceived = false;
    return hasReceived || this.#state !== 'open' || this.#stream.isPaused();
  }

  /** Passes on requests as long as the receiver takes them. */
  goOn(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    const { uploads } = this.#deps;
    while (this.#state !== 'stopped' && this.#receiver.mayRead) {
      if (this.#isBegun) uploads?.leave(this.#uploader);
      this.#isBegun = false;
      const request = this.#next();
      if (request === undefined) break;
      if (request === HEARTBEAT) continue;
      this.#isBegun = uploads?.hasBegun(this.#uploader) === true;
      this.#receiver.take(request);
    }
    this.#isReading = false;
    this.#input.retain();
    if (this.#state === 'stopped') return;
    if (!this.#isBegun) this.#unfinished = this.#measureNext();
    const hasRoom = uploads?.mayRead(this.#uploader) !== false;
    if (!this.#receiver.mayRead || this.#plainBytes > 0 || (this.#state === 'open' && !hasRoom)) this.#stream.pause();
    else if (this.#state === 'open') this.#stream.resume();
    else if (this.#state === 'cancelled') this.#receiver.lost();
    else if (this.#state === 'ended') {
      this.#state = 'told-of-end';
      this.#receiver.inputEnded();
    }
  }

  /** Lets the client of this connection send more than HTTP/2's default of 64 KiB before it must wait for the node. */
  widen(): void {
    const { session } = this.#stream;
    if (session === undefined || session.destroyed || WIDENED.has(session)) return;
    WIDENED.add(session);
    session.setLocalWindowSize(WIDE_WINDOW_BYTES);
    session.settings({ initialWindowSize: WIDE_WINDOW_BYTES });
  }

  /** Drops all further requests. It must be called at the end of the call. */
  stop(): void {
    this.#state = 'stopped';
    this.#cancelDeadline();
    this.#deps.uploads?.leave(this.#uploader);
    this.#deps.cancelled.delete(this.#drop);
    this.#stream.off('data', this.#received);
    this.#stream.resume();
  }

  readonly #received = (chunk: Uint8Array): void => {
    this.#hasReceived = true;
    this.#input.push(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength));
    this.goOn();
  };

  readonly #takeTurn = (): void => {
    this.#isOwnTurn = true;
    this.goOn();
    this.#isOwnTurn = false;
  };

  readonly #drop = (): void => this.#receiver.lost();

  #ended(): void {
    if (this.#state !== 'open') return;
    this.#state = 'ended';
    this.goOn();
  }

  #cancelled(): void {
    if (this.#state === 'stopped') return;
    this.#stream.off('data', this.#received);
    takeBuffered(this.#stream, this.#received);
    if (this.#isStopped) return;
    this.#state = 'cancelled';
    this.goOn();
    if (this.#isStopped) return;
    const { cancelled, clock, logger } = this.#deps;
    const giveUp = (waitedMs: number): void => {
      logger.warn({ connection: this.#peer }, `call ended: ${lastInputDropped(waitedMs)}`);
      this.#drop();
    };
    if (cancelled.size >= CANCELLED_MAX) giveUp(0);
    else {
      cancelled.add(this.#drop);
      this.#cancelDeadline = clock.after(LAST_INPUT_MS.publisher, () => giveUp(LAST_INPUT_MS.publisher));
    }
  }

  get #isStopped(): boolean {
    return this.#state === 'stopped';
  }

  /** A compressed request may turn out to have any size. */
  #measureNext(): Unfinished {
    const plainBytes = this.#plainBytes;
    if (plainBytes > 0) return { heldBytes: plainBytes, wholeBytes: plainBytes, isSizeKnown: true };
    const { bytes, start, heldBytes, unfinished } = this.#input;
    if (heldBytes === 0 || bytes[start] === 0) return unfinished;
    return { heldBytes, wholeBytes: this.#deps.requestBytesMax, isSizeKnown: false };
  }

  /** Whether the next request has room when it is decompressed and decoded. Until then only its bytes are kept. */
  #hasRoomFor(plainBytes: number): boolean {
    this.#plainBytes = plainBytes;
    this.#unfinished = this.#measureNext();
    if (this.#deps.uploads?.mayRead(this.#uploader) === false) return false;
    this.#plainBytes = 0;
    return true;
  }

  #next(): Request | typeof HEARTBEAT | undefined {
    if (this.#plainBytes > 0 && !this.#hasRoomFor(this.#plainBytes)) return undefined;
    const { bytes, start, end } = this.#input;
    if (end - start < PREFIX_BYTES) return undefined;
    const length = readU32(bytes, start + 1);
    const { requestBytesMax } = this.#deps;
    if (length > requestBytesMax) return this.#tooLarge(`${length}`);
    const requestEnd = start + PREFIX_BYTES + length;
    if (requestEnd > end) {
      this.#input.expectedBytes = PREFIX_BYTES + length;
      return undefined;
    }
    const content = bytes.subarray(start + PREFIX_BYTES, requestEnd);
    let plain = bytes[start] === 0 ? content : unzipped(content, Math.min(SMALL_BYTES, requestBytesMax));
    if (plain === 'too-large' && leastPlainBytes(content) <= requestBytesMax) {
      if (!this.#hasRoomFor(requestBytesMax)) return undefined;
      if (!this.#isOwnTurn) {
        this.#plainBytes = requestBytesMax;
        return void setImmediate(this.#takeTurn);
      }
      this.#isOwnTurn = false;
      plain = unzipped(content, requestBytesMax);
    }
    if (plain === 'too-large') return this.#tooLarge('decompressed');
    if (plain?.length === 0 && this.#hasHeartbeats) {
      this.#input.takeTo(requestEnd);
      return HEARTBEAT;
    }
    const request = plain === undefined ? this.#undecodable(undefined) : this.#decoded(plain, plain !== content);
    if (request !== undefined) this.#input.takeTo(requestEnd);
    return request;
  }

  /** Undefined: the request was refused, or waits for room. */
  #decoded(plain: Uint8Array, wasCompressed: boolean): Request | undefined {
    const shape = plain.length > COUNTED_BYTES ? this.#shapeOf(plain) : { values: 0 };
    if (shape === undefined || !('values' in shape)) return this.#undecodable(shape);
    const valueBytes = shape.values > FREE_VALUES ? shape.values * VALUE_BYTES : 0;
    const neededBytes = Math.min(plain.length + valueBytes, this.#deps.requestBytesMax);
    if ((wasCompressed || valueBytes > 0) && !this.#hasRoomFor(neededBytes)) return undefined;
    return attempt(() => this.#decode(plain)) ?? this.#undecodable(this.#shapeOf(plain, true));
  }

  #shapeOf(plain: Uint8Array, checksStrings = false): RequestShape | undefined {
    const valuesMax = Math.max(VALUES_MAX, Math.floor(this.#deps.requestBytesMax / VALUE_BYTES));
    return this.#type === undefined ? { values: 0 } : shapeOf(this.#type, plain, valuesMax, checksStrings);
  }

  #undecodable(shape: RequestShape | undefined): undefined {
    if (shape === undefined || 'values' in shape)
      this.#receiver.fail(callError(status.INTERNAL, 'INVALID', 'a request cannot be decoded'));
    else if ('fault' in shape) this.#receiver.fail(callError(status.INVALID_ARGUMENT, 'INVALID', shape.fault));
    else this.#receiver.fail(callError(status.RESOURCE_EXHAUSTED, 'TOO_LARGE', shape.excess));
  }

  /** The words are those of grpc-js. */
  #tooLarge(size: string): undefined {
    const text = `Received message larger than max (${size} vs ${this.#deps.requestBytesMax})`;
    this.#receiver.fail(callError(status.RESOURCE_EXHAUSTED, 'TOO_LARGE', text));
  }
}

/** gzip ends with the size of its last member (RFC 1952, ISIZE). 0 for deflate. */
const leastPlainBytes = (bytes: Uint8Array): number =>
  bytes[0] === 0x1f ? new DataView(bytes.buffer, bytes.byteOffset).getUint32(bytes.length - 4, true) : 0;

/** Decompresses gzip and deflate, the encodings that grpc-js offers. Undefined for anything else. */
function unzipped(bytes: Uint8Array, bytesMax: number): Uint8Array | 'too-large' | undefined {
  try {
    const { buffer, byteOffset, length } = unzipSync(bytes, { maxOutputLength: bytesMax });
    return new Uint8Array(buffer, byteOffset, length);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE' ? 'too-large' : undefined;
  }
}

/** grpc-js has no public way to the stream. */
export function streamOf(call: object): Http2Stream {
  const { stream } = (call as { readonly call: { readonly stream?: unknown } }).call;
  assert(stream instanceof Readable, 'a call of grpc-js has its HTTP/2 stream');
  return stream as Http2Stream;
}

/**
 * A connection takes calls until it is retired, and closes after the last one. So a GOAWAY, an expired token or a full connection ends
 * no call. Only silence does: a peer that sends nothing gets health checks, and if it answers none, the sockets are destroyed.
 * After a GOAWAY, the channel opens another socket for these checks, and TCP keepalive watches the old one.
 */
import type { Socket } from 'node:net';
import { create, type DescMethod, type MessageInitShape, type MessageShape } from '@bufbuild/protobuf';
import {
  type CallOptions,
  type Client,
  type ClientDuplexStream,
  connectivityState,
  InterceptingCall,
  type Interceptor,
  type Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { Health, HealthCheckResponse_ServingStatus as Serving } from '../../gen/grpc/health/v1/health_pb.ts';
import { HEARTBEATS } from '../../grpc-wire/heartbeats.ts';
import { grpcMethod, METHODS } from '../../grpc-wire/service-methods.ts';
import { BACKGROUND } from '../../lib/clock.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { errorInfoOf, isPassing, toWarrenError, WarrenError } from '../values/errors.ts';
import { type DialOptions, dial, dialFailure } from './dial.ts';
import { afterRunning, Blocks, detached, setImmediate } from './event-loop.ts';
import { exchangeHeartbeats } from './heartbeats.ts';
import type { Route } from './routes.ts';

export type Input<Method extends DescMethod> = MessageInitShape<Method['input']>;
export type Output<Method extends DescMethod> = MessageShape<Method['output']>;
export type Duplex<Method extends DescMethod> = ClientDuplexStream<MessageShape<Method['input']>, Output<Method>>;

/** The time after which an attempt to connect fails. */
export const CONNECT_TIMEOUT_MS = 3_000;
export const CALL_TIMEOUT_MS = 10_000;
/** The time that a node has to answer the end of a stream or of the client. */
export const END_TIMEOUT_MS = 1_000;
const CHECK_AFTER_MS = 5_000;
/** A node that sends no byte for this time has not answered a health check, and is left. */
const SILENCE_MAX_MS = CHECK_AFTER_MS + 5_000;
const SILENCE_STEP_MS = 500;
/**
 * Further streams use another connection. HTTP/2 lets calls beyond the peer's limit wait, and a proxy may allow only 100
 * (RFC 9113, 6.5.2). The others are for requests.
 */
const STREAMS_MAX = 90;

/** More than the framing of a response by gRPC, HTTP/2 and TLS. */
const FRAMING_BYTES = 200;

/** Ends a stream that has no open request. Traces show a cancelled call as failed, so only a late one is cancelled. */
export function finish<Request, Response>(stream: ClientDuplexStream<Request, Response>): void {
  stream.once(
    'status',
    afterRunning(BACKGROUND, END_TIMEOUT_MS, () => stream.cancel()),
  );
  stream.end();
}

/** A missing queue or permission proves that the node has accepted the login. The call then succeeds, also in traces. */
const loginOnly: Interceptor = (options, nextCall) =>
  new InterceptingCall(nextCall(options), {
    start: (metadata, _listener, start) =>
      start(metadata, {
        onReceiveStatus(outcome, next) {
          const reason = errorInfoOf(outcome)?.reason;
          const isAccepted =
            outcome.code !== status.UNAUTHENTICATED && (reason === 'NO_QUEUE' || reason === 'ACCESS_REFUSED');
          next(isAccepted ? { ...outcome, code: status.OK } : outcome);
        },
      }),
  });

/** A connection to one node, with its login. Its timeouts count only the time in which the event loop runs. */
export class Connection {
  readonly route: Route;
  readonly blocks = new Blocks();
  readonly #client: Client;
  readonly #metadata: Metadata;
  readonly #end = new AbortController();
  #sockets: Socket[] = [];
  #tlsCode: string | undefined;
  #unfit: WarrenError | undefined;
  #lost: ((reason?: string) => void) | undefined;
  /** The open calls, without those that only check the node. */
  #calls = 0;
  #streams = 0;
  #silentMs = 0;
  /** More than the bytes that were read for whole responses. */
  #wholeBytes = 0;
  #isRetired = false;

  constructor(route: Route, options: DialOptions, metadata: Metadata) {
    this.route = route;
    this.#metadata = metadata.clone();
    this.#metadata.set(HEARTBEATS, '1');
    this.#client = dial(route, options, {
      signal: this.#end.signal,
      opened: socket => {
        socket.setKeepAlive(true, SILENCE_MAX_MS).on('error', () => {});
        this.#sockets = [...this.#sockets.filter(({ destroyed }) => !destroyed), socket];
        if (this.isDestroyed) socket.destroy();
      },
      refused: ({ code }) => {
        this.#tlsCode = code;
      },
      unfit: error => {
        this.#unfit = error;
        this.destroy();
      },
    });
  }

  get isDestroyed(): boolean {
    return this.#end.signal.aborted;
  }

  /** Whether a machine has accepted the TCP connection. */
  get isAccepted(): boolean {
    return this.#sockets.length > 0;
  }

  get #isClosed(): boolean {
    return this.isDestroyed || (this.#isRetired && this.#calls === 0);
  }

  /** Whether the connection takes no further calls. */
  get isRetired(): boolean {
    return this.#isRetired;
  }

  get #isReady(): boolean {
    return this.#client.getChannel().getConnectivityState(false) === connectivityState.READY;
  }

  get #bytesRead(): number {
    return this.#sockets.reduce((sum, { bytesRead }) => sum + bytesRead, 0);
  }

  /** Whether the node leaves a health check open for `END_TIMEOUT_MS`, and sends nothing else, either. */
  isSilent(): Promise<boolean> {
    const bytes = this.#bytesRead;
    return new Promise(resolve => {
      afterRunning(BACKGROUND, END_TIMEOUT_MS, () => resolve(this.#bytesRead === bytes));
      void detached(() => this.#request(Health.method.check, {})).then(() => resolve(false));
    });
  }

  /** Connects and logs in. Returns why the node does not serve this client. */
  async establish(): Promise<WarrenError | undefined> {
    let timeout: string | undefined;
    const cancel = afterRunning(BACKGROUND, CONNECT_TIMEOUT_MS, () => {
      if (this.#isReady) return;
      timeout = `no answer for ${CONNECT_TIMEOUT_MS} ms`;
      this.destroy();
    });
    const refusal = await this.#hello();
    cancel();
    if (refusal === undefined) return undefined;
    const hasAnswered = this.#isReady || refusal.code !== 'UNAVAILABLE';
    this.destroy();
    if (hasAnswered || this.#unfit) return this.#unfit ?? refusal;
    return new WarrenError(
      'UNAVAILABLE',
      dialFailure(this.route, timeout ?? refusal.message, this.#sockets.length > 0, this.#tlsCode),
    );
  }

  /** Calls `lost` when further calls need another connection. It has no reason if this one is only full. */
  watch(lost: (reason?: string) => void): void {
    this.#lost = lost;
    const ended = (): void => lost('the connection has ended');
    this.#client.getChannel().watchConnectivityState(connectivityState.READY, Number.POSITIVE_INFINITY, ended);
    this.#watchSilence(0, 0);
  }

  /** Closes the connection after its last call. Until then, consumers keep their messages, whatever has happened to another call. */
  retire(): void {
    this.#isRetired = true;
    if (this.#calls > 0) return;
    this.#client.close();
    BACKGROUND.after(END_TIMEOUT_MS, () => this.destroy());
  }

  /** Ends all calls with UNAVAILABLE. */
  destroy(): void {
    this.#isRetired = true;
    this.#client.close();
    for (const socket of this.#sockets) socket.destroy();
    this.#end.abort();
  }

  /** `hasJobs`: see `HeartbeatOptions`. */
  open<Method extends DescMethod>(method: Method, hasJobs?: () => boolean): Duplex<Method> {
    const { path, requestSerialize, responseDeserialize } = grpcMethod(method);
    const stream = detached(() =>
      this.#client.makeBidiStreamRequest(path, requestSerialize, this.#counting(responseDeserialize), this.#metadata),
    );
    exchangeHeartbeats(stream, {
      empty: create<Method['input']>(method.input),
      partialBytes: () => this.#bytesRead - this.#wholeBytes,
      hasJobs,
    });
    // grpc-js still opens a call that is cancelled in its first turn, and never ends it.
    const cancel = stream.cancel.bind(stream);
    stream.cancel = () => void setImmediate(cancel);
    this.#calls++;
    if (++this.#streams === STREAMS_MAX) this.#lost?.();
    return stream.once('status', () => {
      this.#streams--;
      this.#callEnded();
    });
  }

  #counting<Response>(deserialize: (bytes: Buffer) => Response): typeof deserialize {
    return bytes => {
      this.#wholeBytes += 2 * bytes.length + FRAMING_BYTES;
      return deserialize(bytes);
    };
  }

  /** Sends one request, and returns all of its responses. */
  ask<Method extends DescMethod>(
    method: Method,
    request: Input<Method>,
  ): Promise<Result<Output<Method>[], ServiceError>> {
    const answer = this.#request(method, request);
    this.#calls++;
    return answer.finally(() => this.#callEnded());
  }

  #request<Method extends DescMethod>(
    method: Method,
    request: Input<Method>,
    options: CallOptions = {},
  ): Promise<Result<Output<Method>[], ServiceError>> {
    const { path, requestSerialize, responseDeserialize } = grpcMethod(method);
    const message = create<Method['input']>(method.input, request);
    const call = this.#client.makeServerStreamRequest(
      path,
      requestSerialize,
      this.#counting(responseDeserialize),
      message,
      this.#metadata,
      options,
    );
    const responses: Output<Method>[] = [];
    const late = () => call.call?.cancelWithStatus(status.DEADLINE_EXCEEDED, `no answer for ${CALL_TIMEOUT_MS} ms`);
    return new Promise(resolve => {
      call
        .on('status', afterRunning(BACKGROUND, CALL_TIMEOUT_MS, late))
        .on('data', response => responses.push(response))
        .on('error', error => resolve(failed(error as ServiceError)))
        .on('end', () => resolve(succeeded(responses)));
    });
  }

  #callEnded(): void {
    this.#calls--;
    if (this.#isRetired) this.retire();
  }

  async #hello(): Promise<WarrenError | undefined> {
    const answer = await this.#request(
      METHODS.describeQueue,
      { name: 'warren.client.hello' },
      { interceptors: [loginOnly] },
    );
    if (answer.ok) return undefined;
    const error = toWarrenError(answer.error);
    return isPassing(answer.error) ? new WarrenError('UNAVAILABLE', error.message) : error;
  }

  #watchSilence(ageMs: number, earlierBytes: number): void {
    if (this.#isClosed) return;
    this.blocks.tick();
    const bytes = this.#bytesRead;
    this.#silentMs = bytes === earlierBytes ? this.#silentMs + SILENCE_STEP_MS : 0;
    if (this.#silentMs >= SILENCE_MAX_MS) {
      this.#lost?.(`no answer for ${SILENCE_MAX_MS} ms`);
      this.destroy();
      return;
    }
    // A node that loses its majority ends all calls. A client without calls must ask.
    const isIdleCheckDue = this.#calls === 0 && ageMs > 0 && ageMs % CHECK_AFTER_MS === 0;
    // Each step has its own check, because a proxy can pass one of them to a frozen node.
    if (isIdleCheckDue || this.#silentMs >= CHECK_AFTER_MS) void this.#checkHealth();
    BACKGROUND.after(SILENCE_STEP_MS, () => this.#watchSilence(ageMs + SILENCE_STEP_MS, bytes));
  }

  /** The health service needs no login. */
  async #checkHealth(): Promise<void> {
    const health = await this.#request(Health.method.check, {});
    // A refused socket is an answer, too: a proxy that shuts down still serves its open calls.
    if (health.ok || health.error.code !== status.DEADLINE_EXCEEDED) this.#silentMs = 0;
    const isInDoubt = health.ok ? health.value[0]?.status !== Serving.SERVING : isPassing(health.error);
    const refusal = isInDoubt && this.#calls === 0 && !this.#isRetired ? await this.#hello() : undefined;
    if (refusal !== undefined) this.#lost?.(refusal.message);
  }
}

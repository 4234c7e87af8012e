import type { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { create, type DescMethod, type MessageInitShape, type MessageShape } from '@bufbuild/protobuf';
import {
  type Client,
  type ClientDuplexStream,
  connectivityState,
  type Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { Health, HealthCheckResponse_ServingStatus as Serving } from '../gen/grpc/health/v1/health_pb.ts';
import { grpcMethod, METHODS } from '../grpc-wire/service-methods.ts';
import { BACKGROUND } from '../lib/clock.ts';
import { failed, type Result, succeeded } from '../lib/result.ts';
import { type DialOptions, dial, dialFailure, PING_EVERY_MS } from './dial.ts';
import { isPassing, toWarrenError, WarrenError } from './errors.ts';
import { afterRunning } from './event-loop.ts';
import type { Route } from './routes.ts';

export type Input<Method extends DescMethod> = MessageInitShape<Method['input']>;
export type Output<Method extends DescMethod> = MessageShape<Method['output']>;
export type Duplex<Method extends DescMethod> = ClientDuplexStream<MessageShape<Method['input']>, Output<Method>>;

/** The time after which the next node is tried. */
export const CONNECT_TIMEOUT_MS = 3_000;
export const CALL_TIMEOUT_MS = 10_000;
/** A node that sends no byte for this time has not answered a ping, and is left. */
const SILENCE_MAX_MS = PING_EVERY_MS + 5_000;
const SILENCE_STEP_MS = 500;

/** A connection to one node, with its login. Its timeouts count only the time in which the event loop runs. */
export class Connection {
  readonly route: Route;
  readonly #client: Client;
  readonly #metadata: Metadata;
  readonly #sockets: Socket[] = [];
  #lost: ((reason: string) => void) | undefined;
  #calls = 0;
  #isRetired = false;

  constructor(route: Route, options: DialOptions, metadata: Metadata) {
    this.route = route;
    this.#metadata = metadata;
    this.#client = dial(route, options, socket => {
      this.#sockets.push(socket);
      this.#watchSilence(socket, 0, 0);
    });
  }

  /** Whether the connection takes no further calls. */
  get isRetired(): boolean {
    return this.#isRetired;
  }

  get #isReady(): boolean {
    return this.#client.getChannel().getConnectivityState(false) === connectivityState.READY;
  }

  /** Connects and logs in. Returns why the node does not serve this client. If it does, `lost` is called when that ends. */
  async establish(lost: (reason: string) => void): Promise<WarrenError | undefined> {
    let timeout: string | undefined;
    const cancel = afterRunning(BACKGROUND, CONNECT_TIMEOUT_MS, () => {
      if (this.#isReady) return;
      timeout = `no answer for ${CONNECT_TIMEOUT_MS} ms`;
      this.#client.close();
    });
    const refusal = await this.#hello();
    cancel();
    if (refusal === undefined) {
      this.#lost = lost;
      const ended = (): void => lost('the connection has ended');
      this.#client.getChannel().watchConnectivityState(connectivityState.READY, Number.POSITIVE_INFINITY, ended);
      this.#watchHealth();
      return undefined;
    }
    const hasAnswered = this.#isReady || refusal.code !== 'UNAVAILABLE';
    this.retire();
    if (hasAnswered) return refusal;
    for (const socket of this.#sockets) socket.destroy();
    return new WarrenError(
      'UNAVAILABLE',
      dialFailure(this.route, timeout ?? refusal.message, this.#sockets.length > 0),
    );
  }

  /** Closes the connection after its last call. Until then, consumers keep their messages, whatever has happened to another call. */
  retire(): void {
    this.#isRetired = true;
    if (this.#calls === 0) this.#client.close();
  }

  open<Method extends DescMethod>(method: Method): Duplex<Method> {
    const { path, requestSerialize, responseDeserialize } = grpcMethod(method);
    return this.#counted(
      this.#client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, this.#metadata),
    );
  }

  /** Sends one request, and returns all of its responses. */
  ask<Method extends DescMethod>(
    method: Method,
    request: Input<Method>,
  ): Promise<Result<Output<Method>[], ServiceError>> {
    const { path, requestSerialize, responseDeserialize } = grpcMethod(method);
    const message = create<Method['input']>(method.input, request);
    const call = this.#client.makeServerStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      message,
      this.#metadata,
    );
    const responses: Output<Method>[] = [];
    const late = () => call.call?.cancelWithStatus(status.DEADLINE_EXCEEDED, `no answer for ${CALL_TIMEOUT_MS} ms`);
    return new Promise(resolve => {
      this.#counted(call)
        .on('status', afterRunning(BACKGROUND, CALL_TIMEOUT_MS, late))
        .on('data', response => responses.push(response))
        .on('error', error => resolve(failed(error as ServiceError)))
        .on('end', () => resolve(succeeded(responses)));
    });
  }

  #counted<Call extends EventEmitter>(call: Call): Call {
    this.#calls++;
    return call.once('status', () => {
      this.#calls--;
      if (this.#isRetired) this.retire();
    });
  }

  async #hello(): Promise<WarrenError | undefined> {
    const answer = await this.ask(METHODS.describeQueue, { name: 'warren.client.hello' });
    if (answer.ok) return undefined;
    const error = toWarrenError(answer.error);
    if (isPassing(answer.error)) return new WarrenError('UNAVAILABLE', error.message);
    // A missing queue or permission proves that the node has accepted the login.
    return error.code === 'NO_QUEUE' || error.code === 'ACCESS_REFUSED' ? undefined : error;
  }

  #watchSilence(socket: Socket, bytesRead: number, silentMs: number): void {
    if (socket.destroyed) return;
    if (silentMs >= SILENCE_MAX_MS) {
      // A DNS name can lead to several sockets, of which the channel uses one.
      if (bytesRead > 0) this.#lost?.(`no answer for ${SILENCE_MAX_MS} ms`);
      socket.destroy();
      return;
    }
    BACKGROUND.after(SILENCE_STEP_MS, () =>
      this.#watchSilence(socket, socket.bytesRead, socket.bytesRead === bytesRead ? silentMs + SILENCE_STEP_MS : 0),
    );
  }

  /** A node that loses its majority ends all calls. A client without calls must ask; the health service needs no login. */
  #watchHealth(): void {
    BACKGROUND.after(PING_EVERY_MS, () => {
      if (this.#isRetired) return;
      if (this.#calls === 0) void this.#checkHealth();
      this.#watchHealth();
    });
  }

  async #checkHealth(): Promise<void> {
    const health = await this.ask(Health.method.check, {});
    const isInDoubt = health.ok ? health.value[0]?.status !== Serving.SERVING : isPassing(health.error);
    const refusal = isInDoubt && !this.#isRetired ? await this.#hello() : undefined;
    if (refusal !== undefined) this.#lost?.(refusal.message);
  }
}

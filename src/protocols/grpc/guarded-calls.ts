import {
  type Metadata,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
  type ServerMethodDefinition,
} from '@grpc/grpc-js';
import { Health } from '../../gen/grpc/health/v1/health_pb.ts';
import { AdminService } from '../../gen/warren/v1/admin_pb.ts';
import { BrokerService } from '../../gen/warren/v1/broker_pb.ts';
import { grpcMethod } from '../../grpc-wire/service-methods.ts';
import { CallRequests, type CallRequestsDeps, type RequestReceiver, streamOf } from './call-requests.ts';
import type { CallerLogin } from './login.ts';
import { type CallError, toServiceError } from './status.ts';

/**
 * grpc-js reads, decompresses and decodes a request before its handler can ask who has sent it. So all requests are read by `CallRequests`,
 * after the login and within the budget. The streams of applications do that themselves; for all other calls, this interceptor does it.
 */

/** The maximum size of a request that needs no login. */
const OPEN_REQUEST_BYTES_MAX = 8 * 1024;
const STATUS_PATH = grpcMethod(AdminService.method.getStatus).path;

/** Health needs no login. The status checks the login itself, because a node that serves no clients responds, too. */
const isOpen = (path: string): boolean => path.startsWith(`/${Health.typeName}/`) || path === STATUS_PATH;

type Method = ServerMethodDefinition<unknown, unknown>;
type Listener = Parameters<ServerInterceptingCallInterface['start']>[0];

export const guardCalls =
  (login: CallerLogin, reading: CallRequestsDeps): ServerInterceptor =>
  (method, call) => {
    const { path, requestStream } = method;
    const { metadata } = call as unknown as { readonly metadata: Metadata };
    login.strangers.called(call.getPeer(), streamOf({ call }), metadata, isOpen(path));
    if (isOpen(path)) return new GuardedCall(method, call, { ...reading, requestBytesMax: OPEN_REQUEST_BYTES_MAX });
    const readsItself = requestStream && path.startsWith(`/${BrokerService.typeName}/`);
    return readsItself ? (call as ServerInterceptingCall) : new GuardedCall(method, call, reading, login);
  };

/** A call with one request, or with one response for each request. A request keeps its room in the budget until it is answered. */
class GuardedCall extends ServerInterceptingCall implements RequestReceiver<unknown> {
  readonly passesAlarms = true;
  readonly #isStream: boolean;
  readonly #call: ServerInterceptingCallInterface;
  readonly #login: CallerLogin | undefined;
  readonly #requests: CallRequests<unknown>;
  #listener: Listener | undefined;
  #isOver = false;
  mayRead = false;
  hasUnreadReplies = false;

  constructor(method: Method, call: ServerInterceptingCallInterface, reading: CallRequestsDeps, login?: CallerLogin) {
    super(call);
    this.#isStream = method.requestStream;
    this.#call = call;
    this.#login = login;
    const read = { call, getPath: () => method.path, getPeer: () => call.getPeer(), on: () => {} };
    // The request outlives the turn, in which alone its bytes are valid.
    this.#requests = new CallRequests(read, bytes => method.requestDeserialize(Buffer.from(bytes)), this, reading);
  }

  override start(listener: Listener): void {
    this.#listener = listener;
    this.#call.start({
      onReceiveMetadata: metadata => void this.#begin(metadata),
      onReceiveMessage: () => {},
      onReceiveHalfClose: () => {},
      onCancel: () => {
        this.lost();
        listener.onCancel();
      },
    });
  }

  async #begin(metadata: Metadata): Promise<void> {
    const caller = {
      metadata,
      getPeer: () => this.getPeer(),
      getHost: () => this.getHost(),
      getAuthContext: () => this.getAuthContext(),
    };
    const known = await this.#login?.authenticate(caller);
    if (this.#isOver) return;
    if (known?.ok === false) return this.fail(known.error);
    this.#listener!.onReceiveMetadata(metadata);
    this.#readNext();
  }

  /** grpc-js would read 16 requests ahead. */
  override startRead(): void {}

  override sendMessage(message: unknown, sent: () => void): void {
    this.hasUnreadReplies = true;
    this.#call.sendMessage(message, () => {
      this.hasUnreadReplies = false;
      sent();
      if (this.#isStream) this.#readNext();
      else this.#requests.stop();
    });
  }

  #readNext(): void {
    this.mayRead = true;
    this.#requests.goOn();
  }

  take(request: unknown): void {
    this.mayRead = false;
    this.#listener!.onReceiveMessage(request);
    if (!this.#isStream) this.inputEnded();
  }

  inputEnded(): void {
    this.#listener!.onReceiveHalfClose();
  }

  lost(): void {
    this.#isOver = true;
    this.#requests.stop();
  }

  fail(error: CallError): void {
    this.lost();
    this.#call.sendStatus(toServiceError(error));
  }
}

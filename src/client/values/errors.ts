import { inspect } from 'node:util';
import { fromBinary } from '@bufbuild/protobuf';
import { anyUnpack } from '@bufbuild/protobuf/wkt';
import { type ServiceError, status } from '@grpc/grpc-js';
import { type ErrorInfo, ErrorInfoSchema } from '../../gen/google/rpc/error_details_pb.ts';
import { StatusSchema } from '../../gen/google/rpc/status_pb.ts';
import type { RefusalCode } from '../../http-api/common.ts';

/** The code of an error. Later brokers may send other codes. */
export type ErrorCode =
  /** No node was reached, or none answered in time. */
  | 'UNAVAILABLE'
  /** The user or the password is wrong. */
  | 'UNAUTHENTICATED'
  /** The user lacks a permission. */
  | 'ACCESS_REFUSED'
  | 'NO_VHOST'
  | 'NO_QUEUE'
  | 'NO_EXCHANGE'
  /** The queue or exchange exists with other settings, which the text names. */
  | 'INEQUIVALENT'
  | 'IN_USE'
  | 'NOT_EMPTY'
  | 'LOCKED'
  | 'EXCLUSIVE_CONSUMER'
  | 'INVALID'
  | 'TOO_LARGE'
  /** No queue receives the message. */
  | 'UNROUTABLE'
  /** A queue has refused the message, for example because it is full. */
  | 'REJECTED'
  /** A message was not settled in time. All messages of a consumer return to the queue; a worker keeps its other jobs. */
  | 'ACKNOWLEDGEMENT_TIMEOUT'
  /** The wait for a confirm has ended. The message may be in its queue. */
  | 'UNCONFIRMED'
  /** The message has ended without a result: it has failed, was cancelled, or is unknown. */
  | 'NO_RESULT'
  /** The publish was cancelled before it was sent, or the wait for a result has ended. */
  | 'ABORTED'
  /** The client has its maximum number of waiting publishes, or the node that of waiting requests. */
  | 'TOO_MANY'
  /** The reason of `Message.signal`: the message was cancelled, or is delivered again. */
  | 'CANCELLED'
  /** The client or the consumer is closed. */
  | 'CLOSED'
  /** The nodes are too old for the call. */
  | 'NOT_IMPLEMENTED'
  /** The reason of `Job.signal`: the attempt has taken longer than `timeoutMs`. */
  | 'TIMEOUT'
  /** Only for `onError`: a handler has thrown the error in `cause`. */
  | 'JOB_FAILED'
  /** Only for `onError`: a call has succeeded, but a part of it has no effect. */
  | 'WARNING'
  | (string & {});

/** An application can load two copies of the client, such as `warren/client` and `warren-client`. Their errors have the same marks. */
const markOf = (name: string): symbol => Symbol.for(`warren.${name}`);

/** Lets `instanceof` recognise the errors of each copy of this class. Subclasses keep the usual test. */
export function markClass(errors: abstract new (...args: never[]) => Error, name: string): void {
  Object.defineProperty(errors.prototype, markOf(name), { value: true });
  Object.defineProperty(errors, Symbol.hasInstance, {
    value(this: unknown, error: unknown): boolean {
      return this === errors ? markOf(name) in Object(error) : Function.prototype[Symbol.hasInstance].call(this, error);
    },
  });
}

/** The class of all errors that this client throws. */
export class WarrenError extends Error {
  override readonly name = 'WarrenError';
  /** The reason, for programs. */
  readonly code: ErrorCode;

  constructor(code: ErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}
markClass(WarrenError, 'WarrenError');

/** The error for a bad value. It is also a `TypeError`, which earlier releases have thrown for some values. */
export function invalid(text: string): WarrenError {
  const error = Object.assign(new TypeError(text), { name: 'WarrenError', code: 'INVALID' } as const);
  return Object.defineProperty(error, markOf('WarrenError'), { value: true });
}

/** The text of any thrown value. */
export function messageOf(thrown: unknown): string {
  try {
    const { message } = Object(thrown) as Partial<Error>;
    const text = typeof message === 'string' && message !== '' ? message : String(thrown ?? '');
    if (text !== '[object Object]') return text;
  } catch {
    // The value has no `toString`.
  }
  return inspect(thrown, { breakLength: Number.POSITIVE_INFINITY });
}

export const closed = (): WarrenError => new WarrenError('CLOSED', 'the client is closed');
export const notSent = (): WarrenError => new WarrenError('ABORTED', 'given up before it was sent');

export const lostMessage = (cause = 'the consumer has ended or lost its connection'): WarrenError =>
  new WarrenError('CANCELLED', `${cause}: the message is delivered again`);

/** Errors of a node or of the connection: the request is repeated on another node. */
const PASSING: ReadonlySet<status> = new Set([
  status.UNAVAILABLE,
  status.CANCELLED,
  status.UNKNOWN,
  status.INTERNAL,
  status.ABORTED,
  status.DEADLINE_EXCEEDED,
]);

const REFUSALS: { readonly [code in status]?: ErrorCode } = {
  [status.INVALID_ARGUMENT]: 'INVALID',
  [status.NOT_FOUND]: 'NO_QUEUE',
  [status.PERMISSION_DENIED]: 'ACCESS_REFUSED',
  [status.RESOURCE_EXHAUSTED]: 'TOO_MANY',
};

/** grpc-js reports a request that it cannot encode as INTERNAL, but no other node would help. */
export const isPassing = ({ code, details = '' }: ServiceError): boolean =>
  PASSING.has(code) && !details.startsWith('Request message serialization failure');

/** Returns the reason and the facts of an error, which are in the details of gRPC's error model. */
export function errorInfoOf({ metadata }: Pick<ServiceError, 'metadata'>): ErrorInfo | undefined {
  const [bytes] = metadata?.get('grpc-status-details-bin') ?? [];
  const [detail] = Buffer.isBuffer(bytes) ? fromBinary(StatusSchema, bytes).details : [];
  return detail && anyUnpack(detail, ErrorInfoSchema);
}

/** The HTTP API of nodes before 0.8.0 sends no code. Their texts are released, and cannot change. */
function earlierCode(text: string): RefusalCode | undefined {
  if (text.startsWith('this node does not know')) return 'NOT_IMPLEMENTED';
  return text.startsWith('inequivalent') ? 'INEQUIVALENT' : undefined;
}

/** Converts the error of a call. */
export function toWarrenError(error: ServiceError): WarrenError {
  const text = error.details || error.message;
  if (error.code === status.UNAUTHENTICATED) return new WarrenError('UNAUTHENTICATED', text);
  const info = errorInfoOf(error);
  const reason =
    info?.reason === 'REFUSED' ? (info.metadata.code ?? earlierCode(text)) || REFUSALS[error.code] : info?.reason;
  return new WarrenError(reason ?? (isPassing(error) ? 'UNAVAILABLE' : (status[error.code] ?? 'UNKNOWN')), text);
}

import { create, toBinary } from '@bufbuild/protobuf';
import { anyPack } from '@bufbuild/protobuf/wkt';
import { Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { type BrokerError, brokerErrorText } from '../../broker/port/broker-error.ts';
import { ErrorInfoSchema } from '../../gen/google/rpc/error_details_pb.ts';
import { StatusSchema } from '../../gen/google/rpc/status_pb.ts';
import { unreachable } from '../../lib/assert.ts';

const DOMAIN = 'warren';
const DETAILS_KEY = 'grpc-status-details-bin';
/** An error travels in trailers, and HTTP/2 sends none above 64 KiB. The text is in them twice, once with three characters for a byte. */
const TEXT_BYTES_MAX = 8_192;
const FACT_BYTES_MAX = 512;

/** An error for clients. Programs decide by the code; the reason distinguishes cases with the same code. */
export interface CallError {
  readonly code: status;
  /** A stable word such as NO_QUEUE. */
  readonly reason: string;
  readonly text: string;
  readonly facts: Readonly<Record<string, string>>;
}

export const callError = (
  code: status,
  reason: string,
  text: string,
  facts: Readonly<Record<string, string>> = {},
): CallError => ({ code, reason, text, facts });

export const isCallError = (value: object): value is CallError => 'reason' in value;

/** Fails a call with a stream of responses, so that the client does not take the first part of a list for the whole list. */
export class RefusedCall extends Error {
  readonly error: CallError;

  constructor(error: CallError) {
    super(error.text);
    this.error = error;
  }
}

export const invalidArgument = (text: string): CallError => callError(status.INVALID_ARGUMENT, 'INVALID', text);

/** Returns the error in the form of grpc-js, with the details in the trailer that the gRPC error model defines. */
export function toServiceError(error: CallError): ServiceError {
  const { code, reason, text, facts } = withinTrailers(error);
  const info = create(ErrorInfoSchema, { reason, domain: DOMAIN, metadata: { ...facts } });
  const details = create(StatusSchema, { code, message: text, details: [anyPack(ErrorInfoSchema, info)] });
  const metadata = new Metadata();
  metadata.set(DETAILS_KEY, Buffer.from(toBinary(StatusSchema, details)));
  return Object.assign(new Error(text), { code, details: text, metadata });
}

/** Shortens the names that a client has sent, and the text. */
function withinTrailers(error: CallError): CallError {
  let { text } = error;
  const facts = Object.entries(error.facts).map(([name, value]) => {
    const short = shortened(value, FACT_BYTES_MAX);
    if (short !== value) text = text.replaceAll(value, () => short);
    return [name, short];
  });
  return { ...error, text: statusText(text), facts: Object.fromEntries(facts) };
}

export const statusText = (text: string): string => shortened(text, TEXT_BYTES_MAX);

/**
 * Keeps the beginning and the end, which both may say what is wrong.
 * The conversion to UTF-8 replaces lone surrogates, with which grpc-js would throw, and never end the call.
 */
function shortened(text: string, bytesMax: number): string {
  const bytes = Buffer.from(text);
  if (bytes.length <= bytesMax) return bytes.toString();
  return `${bytes.subarray(0, bytesMax / 2)}...${bytes.subarray(-bytesMax / 2)}`;
}

export function fromBrokerError(error: BrokerError): CallError {
  const text = brokerErrorText(error);
  switch (error.code) {
    case 'login-refused':
      return callError(status.UNAUTHENTICATED, 'ACCESS_REFUSED', error.isProven ? text : 'wrong user or password');
    case 'access-refused':
      return callError(status.PERMISSION_DENIED, 'ACCESS_REFUSED', text, error.isTransient && { limit: 'reached' });
    case 'no-vhost':
      return callError(status.NOT_FOUND, 'NO_VHOST', text, { vhost: error.vhost });
    case 'no-user':
      return callError(status.NOT_FOUND, 'NO_USER', text, { user: error.user });
    case 'no-exchange':
      return callError(status.NOT_FOUND, 'NO_EXCHANGE', text, place(error));
    case 'no-queue':
      return callError(status.NOT_FOUND, 'NO_QUEUE', text, place(error));
    case 'inequivalent': {
      const { argument, received, current } = error;
      const facts = { ...place(error), argument, received, current };
      return callError(status.FAILED_PRECONDITION, 'INEQUIVALENT', text, facts);
    }
    case 'locked':
      return callError(status.FAILED_PRECONDITION, 'LOCKED', text, place(error));
    case 'exclusive-consumer':
      return callError(status.FAILED_PRECONDITION, 'EXCLUSIVE_CONSUMER', text, place(error));
    case 'in-use':
      return callError(status.FAILED_PRECONDITION, 'IN_USE', text, place(error));
    case 'not-empty':
      return callError(status.FAILED_PRECONDITION, 'NOT_EMPTY', text, place(error));
    case 'more-than-shown':
      return callError(status.FAILED_PRECONDITION, 'NOT_EMPTY', text);
    case 'exists':
      return callError(status.ALREADY_EXISTS, 'EXISTS', text);
    case 'protected':
      return callError(status.FAILED_PRECONDITION, 'PROTECTED', text);
    case 'unknown-exchange-type':
    case 'invalid':
      return invalidArgument(text);
    case 'not-implemented':
      return callError(status.UNIMPLEMENTED, 'NOT_IMPLEMENTED', text);
    case 'too-large':
      return callError(status.INVALID_ARGUMENT, 'TOO_LARGE', text, { bytesMax: String(error.bytesMax) });
    case 'unavailable':
      return callError(status.UNAVAILABLE, 'UNAVAILABLE', text);
    default:
      return unreachable(error);
  }
}

const place = ({ vhost, name }: { readonly vhost: string; readonly name: string }) => ({ vhost, name });

import { type BrokerError, brokerErrorText } from '../../../broker/port/broker-error.ts';
import type { RefusalCode } from '../../../http-api/common.ts';
import { MORE_THAN_SHOWN } from '../../../http-api/dry-runs.ts';

/**
 * An error in the form of RabbitMQ's HTTP API. Actions throw it, and the server answers with it. `message` is a sentence for people;
 * RabbitMQ's reason is a word for programs.
 */
export class Refusal extends Error {
  readonly status: number;
  readonly body: { readonly error: string; readonly reason: string };
  /** The cause for callers over gRPC, where RabbitMQ's `error` does not tell it. */
  code: RefusalCode | undefined;

  constructor(status: number, error: string, reason: string, message = reason) {
    super(message);
    this.status = status;
    this.body = { error, reason };
  }

  withCode(code: RefusalCode): this {
    this.code = code;
    return this;
  }
}

/** The credentials are missing or wrong. */
export class Unauthenticated extends Refusal {
  /** Whether the request had no credentials at all. */
  readonly isAnonymous: boolean;

  constructor(reason?: string) {
    super(401, 'not_authorized', reason ?? '');
    this.isAnonymous = reason === undefined;
  }
}

/** Input that release 1.1.0 ignored or replaced. `warren status` reports it until the upgrade is finished. */
export class StrictRefusal extends Refusal {
  constructor(reason: string) {
    super(400, 'bad_request', reason);
  }
}

const NOT_AUTHORISED = 'not_authorised';

/** `missing` is an error, or follows "there is no". The text is exactly RabbitMQ's, because tools compare it. Command lines print what is missing. */
export const notFound = (missing: BrokerError | string): Refusal => {
  const text = typeof missing === 'string' ? `there is no ${missing}` : brokerErrorText(missing);
  return new Refusal(404, 'Object Not Found', 'Not Found', text);
};
export const badRequest = (reason: string): Refusal => new Refusal(400, 'bad_request', reason);
/** The answer to an authenticated user without the permission. RabbitMQ sends 401, never 403. */
export const notAuthorised = (reason: string): Refusal => new Refusal(401, NOT_AUTHORISED, reason);
export const isNotAuthorised = ({ body }: Refusal): boolean => body.error === NOT_AUTHORISED;
/** The client should try again later. */
export const tooMany = (reason: string): Refusal => new Refusal(429, 'too_many_requests', reason);
export const unavailable = (reason: string): Refusal => new Refusal(503, 'service_unavailable', reason);

/** Returns the refusal for an error of the broker. Most errors are faults of the request, with status 400. */
export function refusalOf(error: BrokerError): Refusal {
  const text = brokerErrorText(error);
  switch (error.code) {
    case 'login-refused':
      return new Unauthenticated(error.isProven ? text : 'Login failed');
    case 'access-refused':
      return notAuthorised(text);
    case 'no-queue':
    case 'no-exchange':
      return new Refusal(404, 'not_found', text);
    case 'no-vhost':
      return new Refusal(404, 'not_found', 'vhost_not_found', text);
    case 'unavailable':
      return unavailable(text);
    case 'not-implemented':
      return badRequest(text).withCode('NOT_IMPLEMENTED');
    case 'more-than-shown':
      return new Refusal(409, MORE_THAN_SHOWN, text);
    case 'exists':
    case 'protected':
      return new Refusal(412, 'precondition_failed', text);
    case 'inequivalent': {
      const { kind, name, vhost, argument, received, current } = error;
      const what = `inequivalent arg '${argument}' for ${kind} '${name}' in vhost '${vhost}'`;
      return badRequest(`${what}: received ${received} but current is ${current}`).withCode('INEQUIVALENT');
    }
    default:
      return badRequest(text);
  }
}

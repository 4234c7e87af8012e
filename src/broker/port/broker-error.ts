import { unreachable } from '../../lib/assert.ts';
import { failed } from '../../lib/result.ts';

/**
 * The errors of a request, without the numbers of any protocol. Adapters translate them: AMQP into reply codes and RabbitMQ's texts, gRPC
 * into status codes. `BrokerError` values are answers and are never thrown. `isTransient`: the same request may succeed later,
 * although the code is that of a lasting refusal, as with a limit of connections.
 */
export type BrokerError =
  /**
   * `isProven`: the password was right, so the client may get the exact reason. `isLocked`: the account is locked, so a certificate with
   * its name opens no other account either.
   */
  | {
      readonly code: 'login-refused';
      readonly text: string;
      readonly isProven?: true;
      readonly isLocked?: true;
    }
  | { readonly code: 'access-refused'; readonly text: string; readonly isTransient?: true }
  | { readonly code: 'no-vhost'; readonly vhost: string }
  | { readonly code: 'no-user'; readonly user: string }
  | { readonly code: 'no-exchange'; readonly vhost: string; readonly name: string }
  | { readonly code: 'no-queue'; readonly vhost: string; readonly name: string }
  /** A declaration that differs from what exists: `inequivalent arg 'durable' for queue 'q' in vhost '/': received ... but current is ...`. */
  | {
      readonly code: 'inequivalent';
      readonly kind: 'exchange' | 'queue';
      readonly vhost: string;
      readonly name: string;
      readonly argument: string;
      readonly received: string;
      readonly current: string;
    }
  /** An exclusive queue of another connection, or a queue with an exclusive consumer. */
  | { readonly code: 'locked'; readonly vhost: string; readonly name: string }
  | { readonly code: 'exclusive-consumer'; readonly vhost: string; readonly name: string }
  | { readonly code: 'in-use'; readonly kind: 'exchange' | 'queue'; readonly vhost: string; readonly name: string }
  | { readonly code: 'unknown-exchange-type'; readonly type: string }
  | { readonly code: 'not-empty'; readonly vhost: string; readonly name: string }
  /** The request would delete or repeat more than its dry run has shown. It has changed nothing. */
  | { readonly code: 'more-than-shown'; readonly text: string }
  /** A new object was wanted, and there is already one with this name. */
  | { readonly code: 'exists'; readonly text: string }
  /** A vhost that cannot be deleted until its protection is lifted. */
  | { readonly code: 'protected'; readonly text: string }
  /**
   * A value that is never valid; the text says which values are. `isRightElsewhere`: another broker may accept it, with a plugin or in a
   * later release.
   */
  | { readonly code: 'invalid'; readonly text: string; readonly isRightElsewhere?: true; readonly isTransient?: true }
  /** The protocol has this, but this broker does not offer it. */
  | { readonly code: 'not-implemented'; readonly text: string }
  | { readonly code: 'too-large'; readonly bytes: number; readonly bytesMax: number }
  /** The operation needs a majority or a node that does not answer. It may or may not have happened. */
  | { readonly code: 'unavailable'; readonly text: string };

/** Whether the same request may succeed later, without a change by the client or an operator. */
export const isTransient = (error: BrokerError): boolean =>
  error.code === 'unavailable' || error.code === 'exclusive-consumer' || 'isTransient' in error;

export const invalid = (text: string) => failed<BrokerError>({ code: 'invalid', text });

export const moreThanShown = (cause: string): BrokerError => ({
  code: 'more-than-shown',
  text: `${cause}; nothing was changed`,
});

/** The error for a missing object that has no code of its own. */
export const noSuch = (kind: string, place: { readonly vhost: string; readonly name: string }): BrokerError => ({
  code: 'invalid',
  text: `there is no ${kind} ${named(place)}`,
});

/** The error for a feature of this release while the cluster still has nodes of an earlier one. `what` ends with a verb: `policies are`. */
export const notBeforeUpgrade = (what: string): BrokerError => ({
  code: 'not-implemented',
  text: `${what} not supported before the upgrade of the cluster is finished: warren cluster finish-upgrade`,
});

/** The error for a request that the node has not begun, because it serves no clients. */
export const notServing = (reason = 'the node waits for its cluster') =>
  ({ code: 'unavailable', text: `${reason}; the request had no effect` }) as const satisfies BrokerError;

export const NOT_SERVING = notServing();

/** The error for a request that was in progress when the node lost its incarnation (R24). */
export const INTERRUPTED = {
  code: 'unavailable',
  text: 'the node has lost contact with its cluster; the request may have taken effect',
} as const satisfies BrokerError;

/** The text of an error, for operators and for protocols that have no texts of their own. */
export function brokerErrorText(error: BrokerError): string {
  switch (error.code) {
    case 'no-vhost':
      return `there is no virtual host '${error.vhost}'`;
    case 'no-user':
      return `there is no user '${error.user}'`;
    case 'no-exchange':
      return `there is no exchange ${named(error)}`;
    case 'no-queue':
      return `there is no queue ${named(error)}`;
    case 'inequivalent':
      return `${error.kind} ${named(error)} exists with ${error.argument} ${error.current}, not ${error.received}`;
    case 'locked':
      return `queue ${named(error)} belongs to another connection alone`;
    case 'exclusive-consumer':
      return `queue ${named(error)} has or would get an exclusive consumer`;
    case 'in-use':
      return `${error.kind} ${named(error)} is in use`;
    case 'unknown-exchange-type':
      return `there is no exchange type '${error.type}'`;
    case 'not-empty':
      return `queue ${named(error)} is not empty`;
    case 'too-large':
      return `the message has ${error.bytes} bytes; the maximum is ${error.bytesMax}`;
    case 'login-refused':
    case 'access-refused':
    case 'more-than-shown':
    case 'exists':
    case 'protected':
    case 'invalid':
    case 'not-implemented':
    case 'unavailable':
      return error.text;
    default:
      return unreachable(error);
  }
}

const named = ({ vhost, name }: { readonly vhost: string; readonly name: string }): string =>
  `'${name}' in virtual host '${vhost}'`;

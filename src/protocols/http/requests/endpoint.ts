import type { LoopShare } from '../../../admin/lists/loop-share.ts';
import type { RateMeter } from '../../../admin/lists/rate-meter.ts';
import type { Management } from '../../../admin/management.ts';
import type { Connection, Waits } from '../../../admin/messages/waits.ts';
import type { Broker } from '../../../broker/port/broker.ts';
import type { LoginAttempts } from '../../../broker/service/login-attempts.ts';
import type { Method } from '../../../http-api/paths.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import type { IdleQueues } from '../state/idle-queues.ts';
import type { PageIssuer } from '../state/page-issuer.ts';
import type { PageSessions } from '../state/page-sessions.ts';
import type { BodyKind } from './body.ts';
import type { Caller, Tag } from './caller.ts';
import type { BodyCheck } from './fields.ts';
import { toJsonText } from './json.ts';

/** Services of the server that every action can use. */
interface ActionContext {
  readonly broker: Broker;
  readonly management: Management;
  readonly clock: Clock;
  readonly share: LoopShare;
  readonly rates: RateMeter;
  readonly idleQueues: IdleQueues;
  readonly waits: Waits;
  readonly logger: Logger;
  /** Login sessions of the web UI. */
  readonly sessions: PageSessions;
  /** Undefined if the web UI cannot log in with tokens. */
  readonly issuer: PageIssuer | undefined;
  /** The address of a trace, with `{trace}` for its id. Undefined if the web UI has no links to traces. */
  readonly traceLink: string | undefined;
  /** The configuration of this node, without secrets. */
  readonly settings: readonly { readonly path: string; readonly value: string }[];
  /** Counts the logins to this node. */
  readonly logins: LoginAttempts;
}

export interface Call<Body = unknown> extends ActionContext {
  readonly method: Method;
  readonly caller: Caller;
  /** The decoded parameters of the path. */
  readonly path: Readonly<Record<string, string>>;
  readonly query: Readonly<Record<string, string>>;
  /** The body as returned by the action's check. */
  readonly body: Body;
  /** Headers of the request by lower-case name. */
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  /** Whether the connection between the client and the next proxy is encrypted. */
  readonly isSecure: boolean;
  readonly connection: Connection;
}

export interface HttpResponse<Answer = never> {
  /** The type of the JSON in the body. It exists only for the compiler. */
  readonly answer?: Answer;
  readonly status: number;
  /** The body as JSON text, as the bytes of that text in pieces, or as a stream of any bytes. */
  readonly body?: string | readonly Uint8Array[] | AsyncIterable<Uint8Array>;
  readonly headers?: Readonly<Record<string, string>>;
}

export const ok = <const Answer>(value: Answer): HttpResponse<Answer> => ({
  status: 200,
  body: toJsonText(value),
});
/** `location` is the address of the new object. */
export const created = (location?: string): HttpResponse =>
  location === undefined ? { status: 201 } : { status: 201, headers: { location } };
export const NO_CONTENT: HttpResponse = { status: 204 };
/** The answer to a `PUT`, with warnings about parts without effect and about what the change takes away. */
export const stored = (wasThere: boolean, warnings: readonly string[]): HttpResponse =>
  withWarnings(wasThere ? NO_CONTENT : created(), warnings);

/** Proxies such as nginx refuse answers with more than 4 KiB of headers. A longer header is shortened. */
const WARNING_LENGTH_MAX = 3_000;

/** Adds the header `Warning`, if there are any. The first ones must be the most important. */
export function withWarnings<Answer = never>(
  response: HttpResponse<Answer>,
  warnings: readonly string[],
): HttpResponse<Answer> {
  if (warnings.length === 0) return response;
  const quote = (text: string): string => `299 - "${text.replace(/["\\]/g, '\\$&').replace(/[^ -~]/g, '?')}"`;
  const quoted: string[] = [];
  let length = 0;
  for (const warning of warnings) {
    // Quoting can double the length.
    const text = quote(warning.slice(0, WARNING_LENGTH_MAX / 2 - 10));
    length += text.length;
    if (length > WARNING_LENGTH_MAX) break;
    quoted.push(text);
  }
  if (quoted.length < warnings.length) quoted.push(quote('there are more warnings'));
  return { ...response, headers: { ...response.headers, warning: quoted.join(', ') } };
}

/** The handler of one method at one path. */
export interface Action<Answer = unknown> {
  /** The tag that every caller needs. `run` checks the permissions for names. */
  readonly tag: Tag | 'anybody';
  /** Undefined if the action ignores the body. */
  readonly body?: BodyCheck<unknown>;
  /** The size limit of the body. Undefined for the default. */
  readonly bodyKind?: BodyKind;
  readonly run: (call: Call<never>) => HttpResponse<Answer> | Promise<HttpResponse<Answer>>;
}

export const METHODS: readonly Method[] = ['GET', 'PUT', 'POST', 'DELETE'];

/** The actions of one path by method. */
export interface Endpoint extends Readonly<Partial<Record<Method, Action>>> {
  /** One sentence for the manual and the description of the API. It may have links, with paths below `docs`. */
  readonly about: string;
}

/** Endpoints by path, such as `/queues/:vhost/:queue`. */
export type Endpoints = Readonly<Record<string, Endpoint>>;

/** Returns the methods of an endpoint. */
export const methodsOf = (endpoint: Endpoint): Method[] => METHODS.filter(method => endpoint[method] !== undefined);

type AnswerIn<Response> = Response extends unknown ? Exclude<Response['answer' & keyof Response], undefined> : never;

export const action = <Body, Response extends HttpResponse<unknown>>(
  tag: Action['tag'],
  run: (call: Call<Body>) => Response | Promise<Response>,
  body?: BodyCheck<Body>,
) => ({ tag, run, ...(body === undefined ? {} : { body }) }) as Action<AnswerIn<Response>>;

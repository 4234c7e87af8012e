import { type Answer, type Method, type Names, type Path, at as pathAt } from '../../../src/http-api/paths.ts';
import { fromJsonText } from '../../../src/lib/exact-json.ts';
import { heardTime } from './clock.ts';
import { capitalized } from './format.ts';
import { majorityText } from './majority.ts';
import { tokenHeader } from './token.ts';

/** The node refused the request or did not answer. */
export class ApiError extends Error {
  /** The HTTP status; 0 if there was no answer. */
  readonly status: number;
  /** The field `error` of the answer. */
  readonly code?: unknown;
  constructor(status: number, text: string, code?: unknown) {
    super(text);
    this.status = status;
    this.code = code;
  }
}

/** The session has ended, or belongs to another user by now. The web UI asks for a login. */
export class SignedOutError extends ApiError {}

/** A path below `/api`, with encoded names. */
export function at<Route extends string>(route: Route, ...names: Names<Route>): Path<Route> {
  // Browsers treat these names as parts of a relative path, even if they are encoded.
  const name = names.find(one => one === '.' || one === '..');
  if (name !== undefined)
    throw new ApiError(0, `Browsers cannot request an object named '${name}'; the command line can.`);
  return pathAt<Route>(route, ...names);
}

/** Whether the user was active since the last request. Periodic requests of the web UI do not extend the session. */
let hasActed = true;
for (const act of ['pointerdown', 'keydown', 'wheel']) {
  addEventListener(act, () => (hasActed = true), { capture: true, passive: true });
}

function pageHeader(): string {
  const value = hasActed ? 'person' : 'poll';
  hasActed = false;
  return value;
}

const SESSION = 'warren/session';
let shownUser: string | undefined;

/** Sets the user for whom the web UI sends requests. The node refuses them if another tab has changed the session's user. */
export function askAs(user: string): void {
  shownUser = user;
}

/** `warren/session` answers for any user. */
const userHeader = (path: string): Readonly<Record<string, string>> =>
  shownUser === undefined || path === SESSION ? {} : { 'x-warren-user': encodeURIComponent(shownUser) };

const signedOut = new Set<() => void>();
/** Calls `heard` when the session has ended or belongs to another user. Returns a function that removes the listener. */
export function onSignedOut(heard: () => void): () => void {
  signedOut.add(heard);
  return () => signedOut.delete(heard);
}

export async function api<M extends Method, P extends string>(
  method: M,
  path: P,
  body?: unknown,
  signal?: AbortSignal,
): Promise<Answer<M, P>> {
  const text = await apiText(method, path, body, signal);
  return (text === '' ? undefined : fromJsonText(text)) as Answer<M, P>;
}

/** Creates an object; `what` names it, such as `a user called worker`. An existing one is not changed. Returns the answer. */
export async function putNew(what: string, path: string, body: unknown): Promise<string> {
  try {
    return await apiText('PUT', path, body, undefined, { 'if-none-match': '*' });
  } catch (error) {
    const isThere = error instanceof ApiError && error.status === 412;
    throw isThere ? new ApiError(412, `${capitalized(what)} exists already. Nothing was changed.`) : error;
  }
}

async function apiText(
  method: Method,
  path: string,
  body?: unknown,
  signal?: AbortSignal,
  headers?: Readonly<Record<string, string>>,
): Promise<string> {
  const response = await answerOf(method, path, body, signal, headers);
  const text = await response.text();
  if (response.ok) return text;
  throw refusal(path, response.status, text);
}

/** The answer as a file. */
export async function apiFile(path: string): Promise<Blob> {
  const response = await answerOf('GET', path, undefined);
  if (response.ok) return response.blob();
  throw refusal(path, response.status, await response.text());
}

/** The number of changes that the web UI has made. Earlier answers may be outdated. */
let changes = 0;
export const changeCount = (): number => changes;

async function answerOf(
  method: Method,
  path: string,
  body: unknown,
  signal?: AbortSignal,
  headers?: Readonly<Record<string, string>>,
): Promise<Response> {
  try {
    const response = await fetch(`api/${path}`, {
      method,
      credentials: 'same-origin',
      // Other sites cannot set this header.
      headers: {
        'x-warren-page': pageHeader(),
        ...userHeader(path),
        ...tokenHeader(),
        ...headers,
        ...(body === undefined ? {} : { 'content-type': 'application/json' }),
      },
      ...(body === undefined ? {} : { body: body instanceof Blob ? body : JSON.stringify(body) }),
      ...(signal === undefined ? {} : { signal }),
    });
    heardTime(response.headers.get('date'));
    if (method !== 'GET') changes++;
    return response;
  } catch (error) {
    if (signal?.aborted) throw error;
    throw new ApiError(0, 'The node does not answer.');
  }
}

function refusal(path: string, status: number, text: string): ApiError {
  let answer: { readonly error?: unknown; readonly reason?: unknown } = {};
  try {
    answer = JSON.parse(text) ?? {};
  } catch {
    // The answer may come from a proxy, in another format.
  }
  // Some errors quote strings as Erlang does, because RabbitMQ's tools compare them.
  const reason = typeof answer.reason === 'string' ? answer.reason.replace(/<<(".*?")(?:\/utf8)?>>/gs, '$1') : '';
  // A user who is logged in but lacks a permission gets `not_authorised`.
  if (status === 401 && answer.error !== 'not_authorised' && path !== SESSION) {
    for (const heard of signedOut) heard();
    return new SignedOutError(status, reason);
  }
  if (status === 401) return new ApiError(status, reason || 'Sign in first.');
  if (status === 404 && (reason === '' || reason === 'Not Found'))
    return new ApiError(status, 'Not found. It may have been deleted.');
  return new ApiError(status, majorityText(reason) || reason || `The node answered ${status}.`, answer.error);
}

export const textOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

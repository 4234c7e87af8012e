import type { DescMethod } from '@bufbuild/protobuf';
import { type ServiceError, status } from '@grpc/grpc-js';
import { AdminService } from '../../gen/warren/v1/admin_pb.ts';
import { METHODS } from '../../grpc-wire/service-methods.ts';
import { type Answer, at, type Method as HttpMethod, type Names, type Path } from '../../http-api/paths.ts';
import { BACKGROUND, type Clock, DELAY_MAX_MS } from '../../lib/clock.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { closed, isAtLimit, isPassing, notSent, toWarrenError, WarrenError } from '../values/errors.ts';
import { jsonOf } from '../values/json.ts';
import { type Connection, type Duplex, END_TIMEOUT_MS, type Input, type Output } from './connection.ts';
import { afterRunning, detached } from './event-loop.ts';
import { NodeSearch, type SearchOptions } from './node-search.ts';
import { type ConnectionState, type Listeners, Notices } from './notices.ts';
import { Routes } from './routes.ts';

type Methods = typeof METHODS;
type StreamName = 'publish' | 'consume' | 'jobs';
type CallName = Exclude<keyof Methods, StreamName>;
export type Stream<Name extends StreamName> = Duplex<Methods[Name]>;

/** The subset of `Link` that is needed to declare a queue. */
export type Declaring = Pick<Link, 'api' | 'notices' | 'vhost'>;

export interface LinkOptions extends SearchOptions, Listeners {
  /** The index of the address that is tried first. */
  readonly first?: number;
  /** The release of the consumers. */
  readonly release?: string | undefined;
  readonly stackTraces?: boolean | undefined;
  /** The time after which a request without an answer fails. */
  readonly timeoutMs: number;
  /** Runs on the first connection, before any other call. If it fails, the attempt to connect fails. */
  readonly prepare?: (link: Declaring) => Promise<void>;
  /** Set if the application's connection options are invalid. Each call then fails with this error. */
  readonly invalid?: WarrenError;
}

/** The pause between two attempts doubles within these limits. */
export const PAUSE_MIN_MS = 50;
export const PAUSE_MAX_MS = 2_000;
const HURRIED_PAUSE_MS = 250;
/** The pause after a refused login, unless a call needs the connection sooner. */
const REFUSED_PAUSE_MS = 30_000;
/** The time after which the same failure of an address is reported again. */
const REPORT_EVERY_MS = 60_000;

/** Returns the path of a route of the HTTP API. Half of a surrogate pair is replaced, as in protobuf. */
export const pathOf = <Route extends string>(route: Route, ...names: Names<Route>): Path<Route> =>
  at(route, ...(names.map(name => Buffer.from(name).toString()) as Names<Route>));

const CALL_API = AdminService.method.callApi;

async function callApi<M extends HttpMethod, P extends string>(
  send: (request: Input<typeof CALL_API>) => Promise<Output<typeof CALL_API>[]>,
  method: M,
  path: P,
  body?: object,
): Promise<Answer<M, P>> {
  const parts = await send({
    method,
    path,
    body: Buffer.from(body === undefined ? '' : jsonOf('the request', body)),
  });
  return JSON.parse(Buffer.concat(parts.map(part => part.body)).toString() || 'null');
}

/**
 * The connection to one node of the cluster at a time. After a failure, the link connects again at once, so that its state is right
 * although the application is idle. That keeps the process alive only while a call waits.
 */
export class Link {
  readonly notices: Notices;
  readonly #options: LinkOptions;
  readonly #clock: Clock;
  readonly #routes: readonly Routes[];
  #next: number;
  #hurriesUntilMs = 0;
  /** Whether a call or a connection has been cut off. The node may still count it against a limit of connections. */
  #wasCutOff = false;
  #state: ConnectionState = 'reconnecting';
  #connection: Connection | undefined;
  /** The current connection, and earlier ones that may still have calls. */
  #connections: Connection[] = [];
  #connecting: Promise<boolean> | undefined;
  #search: NodeSearch | undefined;
  /** The calls that wait for a connection. */
  readonly #waits = new Set<(outcome: Result<Connection, unknown>) => void>();
  /** The last failure of each address, and when it was reported. */
  readonly #failures = new Map<string, { readonly text: string; readonly atMs: number }>();
  /** Called when the link is closed. */
  readonly #closings = new Set<() => void>();

  constructor(options: LinkOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
    this.notices = new Notices(options);
    this.#routes = options.addresses.map(address => new Routes(address));
    // A random first address spreads the clients over the nodes.
    this.#next = options.first ?? Math.floor(Math.random() * options.addresses.length);
  }

  get timeoutMs(): number {
    return this.#options.timeoutMs;
  }

  get vhost(): string {
    return this.#options.vhost;
  }

  get release(): string | undefined {
    return this.#options.release;
  }

  get sendsStackTraces(): boolean {
    return this.#options.stackTraces !== false;
  }

  get state(): ConnectionState {
    return this.#state;
  }

  get isClosed(): boolean {
    return this.#state === 'closed';
  }

  /** Resolves with the current connection, or the next one. Rejects when the time is over, the login is refused, or the link is closed. */
  connection(withinMs?: number, signal?: AbortSignal): Promise<Connection> {
    if (this.isClosed) return Promise.reject(closed());
    if (this.#connection?.isRetired === false) return Promise.resolve(this.#connection);
    if (this.#options.invalid || signal?.aborted) return Promise.reject(this.#options.invalid ?? notSent());
    return new Promise((resolve, reject) => {
      const end = (outcome: Result<Connection, unknown>): void => {
        cancel();
        signal?.removeEventListener('abort', abort);
        this.#waits.delete(end);
        if (outcome.ok) resolve(outcome.value);
        else reject(outcome.error);
      };
      const abort = (): void => end(failed(notSent()));
      // A timer keeps the process alive, so a wait without a deadline has one, too.
      const cancel =
        withinMs === undefined
          ? this.#clock.every(DELAY_MAX_MS, () => {})
          : afterRunning(this.#clock, withinMs, () => end(failed(this.unavailable())));
      signal?.addEventListener('abort', abort);
      this.#waits.add(end);
      void this.#reconnect();
    });
  }

  /** Keeps the pauses between attempts short for this time. */
  hurry(forMs: number): void {
    this.#hurriesUntilMs = this.#clock.monotonicMs() + forMs;
  }

  get #pauseMaxMs(): number {
    return this.#clock.monotonicMs() < this.#hurriesUntilMs ? HURRIED_PAUSE_MS : PAUSE_MAX_MS;
  }

  /** The error of a request whose time is over. */
  unavailable(): WarrenError {
    const { addresses, timeoutMs } = this.#options;
    const reasons = addresses.map(address => this.#failures.get(address)?.text ?? `${address}: no answer`);
    return new WarrenError('UNAVAILABLE', `no node was available for ${timeoutMs} ms. ${reasons.join('. ')}`);
  }

  /** Called when a call has failed. Returns whether it can be repeated, and replaces the connection if that is the cause. */
  failed(connection: Connection, error: ServiceError): boolean {
    if (error.code === status.UNAUTHENTICATED && typeof this.#options.login === 'function') {
      // The token has expired. The next connection has a new one.
      this.#lost(connection);
      return true;
    }
    if (this.#wasCutOff && isAtLimit(error)) {
      this.#reportOnce(connection.route.address, toWarrenError(error));
      return true;
    }
    this.#wasCutOff ||= isPassing(error);
    // With ABORTED, the node has ended only this call.
    if (isPassing(error) && error.code !== status.ABORTED) this.#lost(connection, toWarrenError(error).message);
    return isPassing(error);
  }

  async open<Name extends StreamName>(
    name: Name,
    hasJobs?: () => boolean,
  ): Promise<{ readonly connection: Connection; readonly stream: Stream<Name> }> {
    for (;;) {
      const connection = await this.connection();
      if (!connection.isRetired) return { connection, stream: connection.open<Methods[Name]>(METHODS[name], hasJobs) };
    }
  }

  /** Sends a request to one node after the other until one answers. The request must be repeatable. */
  async call<Name extends CallName>(name: Name, request: Input<Methods[Name]>): Promise<Output<Methods[Name]>> {
    const [response] = await this.#repeat<Methods[Name]>(METHODS[name], request);
    if (response === undefined) throw new WarrenError('UNAVAILABLE', `${name} has ended without an answer`);
    return response;
  }

  /** Sends a request to the HTTP API (docs/reference/http-api.md). `path` is relative to `/api/`. The request must be repeatable. */
  api<M extends HttpMethod, P extends string>(method: M, path: P, body?: object): Promise<Answer<M, P>> {
    return callApi(request => this.#repeat(CALL_API, request), method, path, body);
  }

  async #prepare(connection: Connection): Promise<void> {
    if (this.#connection !== undefined) return;
    const send = async (request: Input<typeof CALL_API>) => {
      const answer = await connection.ask(CALL_API, request);
      if (answer.ok) return answer.value;
      const error = toWarrenError(answer.error);
      throw isPassing(answer.error) ? new WarrenError('UNAVAILABLE', error.message) : error;
    };
    await this.#options.prepare?.({
      notices: this.notices,
      vhost: this.vhost,
      api: (...call) => callApi(send, ...call),
    });
  }

  async #repeat<Method extends DescMethod>(method: Method, request: Input<Method>): Promise<Output<Method>[]> {
    const giveUpMs = this.#clock.monotonicMs() + this.#options.timeoutMs;
    for (let pauseMs = PAUSE_MIN_MS; ; pauseMs = Math.min(pauseMs * 2, this.#pauseMaxMs)) {
      const connection = await this.connection(Math.max(0, giveUpMs - this.#clock.monotonicMs()));
      if (connection.isRetired) continue;
      const answer = await connection.ask(method, request);
      if (answer.ok) return answer.value;
      if (!this.failed(connection, answer.error) || this.#clock.monotonicMs() + pauseMs > giveUpMs)
        throw toWarrenError(answer.error);
      await this.pause(pauseMs);
    }
  }

  after(delayMs: number, then: () => void): () => void {
    return this.#clock.after(delayMs, then);
  }

  /** Ends early when the link is closed. */
  pause(delayMs: number, timers: Pick<Clock, 'after'> = this.#clock): Promise<void> {
    if (this.isClosed) return Promise.resolve();
    return new Promise(resolve => {
      const wake = (): void => {
        cancel();
        this.#closings.delete(wake);
        resolve();
      };
      const cancel = timers.after(delayMs * (0.5 + Math.random() / 2), wake);
      this.#closings.add(wake);
    });
  }

  close(): void {
    this.#enter('closed');
    for (const end of this.#waits) end(failed(closed()));
    for (const closing of this.#closings) closing();
    this.#search?.close();
    this.#connection?.retire();
  }

  /** Checks the current node now, and ends its calls if it is silent. Resolves with whether it was. */
  async leaveSilentNode(): Promise<boolean> {
    const connection = this.#connection;
    if (connection?.isRetired !== false || !(await connection.isSilent())) return false;
    this.#lost(connection, `no answer for ${END_TIMEOUT_MS} ms`);
    connection.destroy();
    return true;
  }

  /** Closes the link without waiting for its calls. */
  destroy(): void {
    this.close();
    for (const connection of this.#connections) connection.destroy();
  }

  #enter(state: ConnectionState, reason?: WarrenError): void {
    if (this.#state === state || this.isClosed) return;
    this.#state = state;
    // The application has no client before the first connection.
    if (this.#connection !== undefined) this.notices.state(state, reason);
  }

  #report(address: string, { code, message }: WarrenError): void {
    if (this.isClosed) return;
    this.#enter('reconnecting', new WarrenError(code, `${address}: ${message}`));
    this.#reportOnce(address, { code, message });
  }

  /** Passes the failure to `onError`, unless it is the same as a moment ago. */
  #reportOnce(address: string, { code, message }: Pick<WarrenError, 'code' | 'message'>): void {
    const reason = new WarrenError(code, `${address}: ${message}`);
    const last = this.#failures.get(address);
    const atMs = this.#clock.monotonicMs();
    if (last?.text === reason.message && atMs - last.atMs < REPORT_EVERY_MS) return;
    this.#failures.set(address, { text: reason.message, atMs });
    this.notices.error(reason);
  }

  #lost(connection: Connection, reason?: string): void {
    if (connection.isRetired) return;
    connection.retire();
    this.#wasCutOff = true;
    const blocked = connection.blocks.warning();
    if (blocked !== undefined) this.notices.error(new WarrenError('WARNING', blocked));
    if (reason !== undefined) this.#report(connection.route.address, new WarrenError('UNAVAILABLE', reason));
    void this.#reconnectAfter(PAUSE_MIN_MS);
  }

  async #reconnectAfter(pauseMs: number): Promise<void> {
    const lost = this.#connection;
    await this.pause(pauseMs, BACKGROUND);
    // A refused login is reported, and fails the calls that wait.
    while (this.#connection === lost && !this.isClosed)
      if (!(await this.#reconnect())) await this.pause(REFUSED_PAUSE_MS, BACKGROUND);
  }

  /**
   * Starts an attempt to connect, or joins the attempt in progress, and passes the outcome to all waiting calls. Resolves with true on
   * success.
   */
  #reconnect(): Promise<boolean> {
    this.#connecting ??= detached(() => this.#connect())
      .then(succeeded, failed)
      .then(outcome => {
        this.#connecting = undefined;
        for (const end of this.#waits) end(outcome);
        return outcome.ok;
      });
    return this.#connecting;
  }

  async #connect(): Promise<Connection> {
    const wasConnected = this.#connection !== undefined;
    for (let mayRenew = typeof this.#options.login === 'function'; !this.isClosed; mayRenew = false) {
      this.#search = new NodeSearch(this.#options, {
        wasConnected,
        next: () => this.#routes[this.#next++ % this.#routes.length]!,
        isAwaited: () => this.#waits.size > 0,
        prepare: connection => this.#prepare(connection),
        report: (address, error) => this.#report(address, error),
        pause: rounds => this.pause(Math.min(PAUSE_MIN_MS * 2 ** rounds, this.#pauseMaxMs), BACKGROUND),
      });
      const found = await this.#search.outcome;
      if (found.ok) return this.#use(found.value);
      const { address, error } = found.error;
      if (error.code === 'UNAUTHENTICATED' && mayRenew) continue;
      if (wasConnected && address !== undefined) this.#report(address, error);
      throw error;
    }
    throw closed();
  }

  #use(connection: Connection): Connection {
    this.#connection = connection;
    this.#connections = [...this.#connections.filter(({ isDestroyed }) => !isDestroyed), connection];
    if (this.isClosed) connection.retire();
    else connection.watch(reason => this.#lost(connection, reason));
    this.#enter('connected');
    return connection;
  }
}

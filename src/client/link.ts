import type { DescMethod } from '@bufbuild/protobuf';
import { Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { AdminService } from '../gen/warren/v1/admin_pb.ts';
import { METHODS } from '../grpc-wire/service-methods.ts';
import { BACKGROUND, type Clock, DELAY_MAX_MS } from '../lib/clock.ts';
import { failed, type Result, succeeded } from '../lib/result.ts';
import { plainJson } from './bodies.ts';
import { refuse } from './checks.ts';
import { CALL_TIMEOUT_MS, CONNECT_TIMEOUT_MS, Connection, type Duplex, type Input, type Output } from './connection.ts';
import type { DialOptions } from './dial.ts';
import { closed, isPassing, messageOf, toWarrenError, WarrenError } from './errors.ts';
import { afterRunning } from './event-loop.ts';
import { type ConnectionState, type Listeners, Notices } from './notices.ts';
import { routesTo } from './routes.ts';

type Methods = typeof METHODS;
type StreamName = 'publish' | 'consume' | 'jobs';
type CallName = Exclude<keyof Methods, StreamName>;
export type Stream<Name extends StreamName> = Duplex<Methods[Name]>;

export interface LinkOptions extends DialOptions, Listeners {
  readonly addresses: readonly string[];
  /** The index of the address that is tried first. */
  readonly first?: number;
  /** `user:password`, or a function that returns a token. Undefined: the certificate names the user. */
  readonly login: string | (() => unknown) | undefined;
  readonly vhost: string;
  /** The release of the consumers. */
  readonly release?: string | undefined;
  /** The time after which a request without an answer fails. */
  readonly timeoutMs: number;
}

/** The pause between two attempts doubles within these limits. */
export const PAUSE_MIN_MS = 50;
export const PAUSE_MAX_MS = 2_000;
/** The pause after a refused login, unless a call needs the connection sooner. */
const REFUSED_PAUSE_MS = 30_000;
/** The time after which the same failure of an address is reported again. */
const REPORT_EVERY_MS = 60_000;

/** Encodes a name for the HTTP API. Half of a surrogate pair is replaced, as in protobuf. */
export const inPath = (name: string): string => encodeURIComponent(Buffer.from(name).toString());

/**
 * The connection to one node of the cluster at a time. After a failure, the link connects again at once, so that its state is right
 * although the application is idle. That keeps the process alive only while a call waits.
 */
export class Link {
  readonly notices: Notices;
  readonly #options: LinkOptions;
  readonly #clock: Clock;
  #next: number;
  /** Spreads the clients over the addresses of a DNS name. */
  readonly #firstTurn = Math.floor(Math.random() * 2 ** 16);
  #state: ConnectionState = 'reconnecting';
  #connection: Connection | undefined;
  #connecting: Promise<Connection> | undefined;
  /** The last failure of each address, and when it was reported. */
  readonly #failures = new Map<string, { readonly text: string; readonly atMs: number }>();
  /** Called when the link is closed. */
  readonly #closings = new Set<() => void>();

  constructor(options: LinkOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
    this.notices = new Notices(options);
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

  get state(): ConnectionState {
    return this.#state;
  }

  get isClosed(): boolean {
    return this.#state === 'closed';
  }

  /** Resolves with the current connection, or the next one. Rejects when the time is over, the login is refused, or the link is closed. */
  connection(withinMs?: number): Promise<Connection> {
    if (this.isClosed) return Promise.reject(closed());
    if (this.#connection?.isRetired === false) return Promise.resolve(this.#connection);
    return new Promise((resolve, reject) => {
      const end = (): void => {
        cancel();
        this.#closings.delete(fail);
      };
      const fail = (error: unknown = closed()): void => {
        end();
        reject(error);
      };
      // A timer keeps the process alive, so a wait without a deadline has one, too.
      const cancel =
        withinMs === undefined
          ? this.#clock.every(DELAY_MAX_MS, () => {})
          : afterRunning(this.#clock, withinMs, () => fail(this.unavailable()));
      this.#closings.add(fail);
      void this.#reconnect().then(resolve, fail).then(end);
    });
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
    // With ABORTED, the node has ended only this call.
    if (isPassing(error) && error.code !== status.ABORTED) this.#lost(connection, toWarrenError(error).message);
    return isPassing(error);
  }

  async open<Name extends StreamName>(
    name: Name,
  ): Promise<{ readonly connection: Connection; readonly stream: Stream<Name> }> {
    for (;;) {
      const connection = await this.connection();
      if (!connection.isRetired) return { connection, stream: connection.open<Methods[Name]>(METHODS[name]) };
    }
  }

  /** Sends a request to one node after the other until one answers. The request must be repeatable. */
  async call<Name extends CallName>(name: Name, request: Input<Methods[Name]>): Promise<Output<Methods[Name]>> {
    const [response] = await this.#repeat<Methods[Name]>(METHODS[name], request);
    if (response === undefined) throw new WarrenError('UNAVAILABLE', `${name} has ended without an answer`);
    return response;
  }

  /** Sends a request to the HTTP API (docs/reference/http-api.md). `path` is relative to `/api/`. The request must be repeatable. */
  async api<Answer>(method: 'GET' | 'PUT' | 'POST' | 'DELETE', path: string, body?: object): Promise<Answer> {
    const request = { method, path, body: Buffer.from(body === undefined ? '' : plainJson('the request', body)) };
    const parts = await this.#repeat(AdminService.method.callApi, request);
    return JSON.parse(Buffer.concat(parts.map(part => part.body)).toString() || 'null') as Answer;
  }

  async #repeat<Method extends DescMethod>(method: Method, request: Input<Method>): Promise<Output<Method>[]> {
    const giveUpMs = this.#clock.monotonicMs() + this.#options.timeoutMs;
    for (let pauseMs = PAUSE_MIN_MS; ; pauseMs = Math.min(pauseMs * 2, PAUSE_MAX_MS)) {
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
    for (const closing of [...this.#closings]) closing();
    this.#connection?.retire();
  }

  #enter(state: ConnectionState, reason?: WarrenError): void {
    if (this.#state === state || this.isClosed) return;
    this.#state = state;
    // The application has no client before the first connection.
    if (this.#connection !== undefined) this.notices.state(state, reason);
  }

  #report(address: string, { code, message }: WarrenError): void {
    if (this.isClosed) return;
    const reason = new WarrenError(code, `${address}: ${message}`);
    this.#enter('reconnecting', reason);
    const last = this.#failures.get(address);
    const atMs = this.#clock.monotonicMs();
    if (last?.text === reason.message && atMs - last.atMs < REPORT_EVERY_MS) return;
    this.#failures.set(address, { text: reason.message, atMs });
    this.notices.error(reason);
  }

  #lost(connection: Connection, reason?: string): void {
    if (connection.isRetired) return;
    connection.retire();
    if (reason !== undefined) this.#report(connection.route.address, new WarrenError('UNAVAILABLE', reason));
    void this.#reconnectAfter(PAUSE_MIN_MS);
  }

  async #reconnectAfter(pauseMs: number): Promise<void> {
    const lost = this.#connection;
    await this.pause(pauseMs, BACKGROUND);
    // A refused login is reported, and fails the calls that wait.
    while (this.#connection === lost && !this.isClosed)
      await this.#reconnect().catch(() => this.pause(REFUSED_PAUSE_MS, BACKGROUND));
  }

  #reconnect(): Promise<Connection> {
    this.#connecting ??= this.#connect().finally(() => {
      this.#connecting = undefined;
    });
    return this.#connecting;
  }

  async #connect(): Promise<Connection> {
    const { addresses, login } = this.#options;
    let mayRenew = typeof login === 'function';
    for (let tries = 1; !this.isClosed; tries++) {
      const address = addresses[this.#next++ % addresses.length]!;
      const attempt = await this.#attempt(address);
      if (attempt.ok) {
        this.#connection = attempt.value;
        if (this.isClosed) attempt.value.retire();
        this.#enter('connected');
        return attempt.value;
      }
      const { error } = attempt;
      if (error.code === 'UNAUTHENTICATED' && mayRenew) {
        mayRenew = false;
        continue;
      }
      if (error.code === 'UNAVAILABLE' || this.#connection !== undefined) this.#report(address, error);
      if (error.code !== 'UNAVAILABLE') throw error;
      const round = tries / addresses.length;
      if (Number.isInteger(round)) await this.pause(Math.min(PAUSE_MIN_MS * 2 ** round, PAUSE_MAX_MS), BACKGROUND);
    }
    throw closed();
  }

  async #attempt(address: string): Promise<Result<Connection, WarrenError>> {
    const { login, vhost } = this.#options;
    const metadata = new Metadata();
    if (vhost !== '/') metadata.set('warren-vhost', vhost);
    if (typeof login === 'string') metadata.set('authorization', `Basic ${Buffer.from(login).toString('base64')}`);
    else if (login !== undefined) {
      try {
        metadata.set('authorization', `Bearer ${await tokenOf(login)}`);
      } catch (cause) {
        // An outage of the identity provider must not end a running application.
        const code = this.#connection === undefined ? 'UNAUTHENTICATED' : 'UNAVAILABLE';
        return failed(new WarrenError(code, `token() has failed: ${messageOf(cause)}`, { cause }));
      }
    }
    const turn = this.#firstTurn + Math.floor(this.#next / this.#options.addresses.length);
    const routes = await within(CONNECT_TIMEOUT_MS, () => routesTo(address, turn)).then(succeeded, failed);
    if (!routes.ok)
      return failed(new WarrenError('UNAVAILABLE', `the name is not resolved: ${messageOf(routes.error)}`));
    let first: WarrenError | undefined;
    for (const route of routes.value) {
      const connection = new Connection(route, this.#options, metadata);
      const refusal = await connection.establish(reason => this.#lost(connection, reason));
      if (refusal === undefined) return succeeded(connection);
      if (refusal.code !== 'UNAVAILABLE') return failed(refusal);
      first ??= refusal;
    }
    return failed(first ?? new WarrenError('UNAVAILABLE', 'the name has no address'));
  }
}

function within<Value>(timeoutMs: number, run: () => Value | Promise<Value>): Promise<Value> {
  return new Promise((resolve, reject) => {
    const cancel = afterRunning(BACKGROUND, timeoutMs, () => reject(new Error(`no result for ${timeoutMs} ms`)));
    void Promise.resolve().then(run).then(resolve, reject).then(cancel);
  });
}

async function tokenOf(source: () => unknown): Promise<string> {
  const given = await within(CALL_TIMEOUT_MS, source);
  // A token from a file ends with a line break.
  const token = typeof given === 'string' ? given.trim() : '';
  return /^[!-~]+$/.test(token) ? token : refuse('its result', 'a token without spaces', given);
}

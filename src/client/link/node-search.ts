/**
 * The search for a node that serves this client. A dead machine does not refuse a connection, so attempts overlap (RFC 8305, 5): the
 * next one begins when the previous one has failed, or after half a second. That includes the same address, behind which a load
 * balancer may have other nodes. The first login wins, and the other attempts are destroyed.
 *
 * While no machine has accepted an attempt, attempts are twice as frequent and twice as many, because they cost no node a login. A Service
 * of Kubernetes leads every third connection to a dead machine for almost a minute, so several in a row can go there.
 */
import { Metadata } from '@grpc/grpc-js';
import { BACKGROUND, pause } from '../../lib/clock.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { refuse } from '../values/checks.ts';
import { closed, messageOf, WarrenError } from '../values/errors.ts';
import { CALL_TIMEOUT_MS, CONNECT_TIMEOUT_MS, Connection } from './connection.ts';
import type { DialOptions } from './dial.ts';
import { afterRunning } from './event-loop.ts';
import type { Routes } from './routes.ts';

export interface SearchOptions extends DialOptions {
  readonly addresses: readonly string[];
  /** `user:password`, or a function that returns a token. Undefined: the certificate names the user. */
  readonly login: string | (() => unknown) | undefined;
  readonly vhost: string;
}

interface Searcher {
  readonly wasConnected: boolean;
  /** Returns the routes to the next address. */
  next(): Routes;
  /** Whether a call waits for the connection. */
  isAwaited(): boolean;
  /** Runs after the login. If it rejects, the attempt to connect fails with that error. */
  prepare(connection: Connection): Promise<void>;
  report(address: string, error: WarrenError): void;
  /** The pause after this number of rounds through all addresses. */
  pause(rounds: number): Promise<void>;
}

/** A refusal that no other node would change. */
interface Refusal {
  readonly address?: string;
  readonly error: WarrenError;
}

const NEXT_ATTEMPT_MS = 500;
/** The maximum number of simultaneous attempts at one address. Beyond it, the address misses its turn. */
const ATTEMPTS_MAX = 4;

export class NodeSearch {
  readonly outcome: Promise<Result<Connection, Refusal>>;
  readonly #options: SearchOptions;
  readonly #searcher: Searcher;
  readonly #attempts = new Map<Promise<void>, Routes>();
  readonly #connections = new Set<Connection>();
  /** Attempts share a token until one of them fails. */
  #login: Promise<Result<Metadata, WarrenError>> | undefined;
  /** Undefined when the search is over. */
  #resolve: ((outcome: Result<Connection, Refusal>) => void) | undefined;

  constructor(options: SearchOptions, searcher: Searcher) {
    this.#options = options;
    this.#searcher = searcher;
    ({ promise: this.outcome, resolve: this.#resolve } = Promise.withResolvers<Result<Connection, Refusal>>());
    this.#run().catch(error => this.#end(failed({ error })));
  }

  close(): void {
    this.#end(failed({ error: closed() }));
  }

  #end(outcome: Result<Connection, Refusal>): void {
    this.#resolve?.(outcome);
    this.#resolve = undefined;
    for (const connection of this.#connections) connection.destroy();
  }

  async #run(): Promise<void> {
    for (let tries = 1; this.#resolve; tries++) {
      const routes = this.#searcher.next();
      const attemptsMax = this.#isUnanswered ? 2 * ATTEMPTS_MAX : ATTEMPTS_MAX;
      if ([...this.#attempts.values()].filter(other => other === routes).length < attemptsMax) {
        this.#login ??= this.#metadata();
        const attempt = this.#attempt(routes, await this.#login).finally(() => this.#attempts.delete(attempt));
        this.#attempts.set(attempt, routes);
        // Attempts keep the process alive, so they overlap without end only while a call waits.
        do await Promise.race([attempt, this.#nextIsDue()]);
        while (this.#attempts.has(attempt) && tries >= ATTEMPTS_MAX && !this.#searcher.isAwaited());
        if (this.#attempts.has(attempt)) continue;
      }
      const rounds = tries / this.#options.addresses.length;
      if (Number.isInteger(rounds) && this.#resolve !== undefined) await this.#searcher.pause(rounds);
    }
  }

  get #isUnanswered(): boolean {
    return this.#connections.size > 0 && ![...this.#connections].some(({ isAccepted }) => isAccepted);
  }

  async #nextIsDue(): Promise<void> {
    await pause(BACKGROUND, NEXT_ATTEMPT_MS / 2);
    if (!this.#isUnanswered) await pause(BACKGROUND, NEXT_ATTEMPT_MS / 2);
  }

  async #attempt(routes: Routes, login: Result<Metadata, WarrenError>): Promise<void> {
    // Bad certificates in the options are thrown.
    const error = login.ok ? await this.#connect(routes, login.value).catch((bad: WarrenError) => bad) : login.error;
    if (error === undefined || !this.#resolve) return;
    this.#login = undefined;
    if (error.code === 'UNAVAILABLE') this.#searcher.report(routes.address, error);
    else this.#end(failed({ address: routes.address, error }));
  }

  /** Returns nothing if the search is over. */
  async #connect(routes: Routes, metadata: Metadata): Promise<WarrenError | undefined> {
    const found = await within(CONNECT_TIMEOUT_MS, () => routes.next()).then(succeeded, failed);
    if (!found.ok) return new WarrenError('UNAVAILABLE', `the name is not resolved: ${messageOf(found.error)}`);
    let first: WarrenError | undefined;
    for (const route of found.value) {
      if (!this.#resolve) return undefined;
      const connection = new Connection(route, this.#options, metadata);
      this.#connections.add(connection);
      const refusal = (await connection.establish()) ?? (await this.#prepare(connection));
      this.#connections.delete(connection);
      if (refusal === undefined) this.#end(succeeded(connection));
      if (refusal?.code !== 'UNAVAILABLE') return refusal;
      first ??= refusal;
    }
    return first ?? new WarrenError('UNAVAILABLE', 'the name has no address');
  }

  async #prepare(connection: Connection): Promise<WarrenError | undefined> {
    try {
      return void (await this.#searcher.prepare(connection));
    } catch (error) {
      connection.destroy();
      return error as WarrenError;
    }
  }

  async #metadata(): Promise<Result<Metadata, WarrenError>> {
    const { login, vhost } = this.#options;
    const metadata = new Metadata();
    if (vhost !== '/') metadata.set('warren-vhost', vhost);
    if (typeof login === 'string') metadata.set('authorization', `Basic ${Buffer.from(login).toString('base64')}`);
    else if (login !== undefined) {
      try {
        metadata.set('authorization', `Bearer ${await tokenOf(login)}`);
      } catch (cause) {
        // An outage of the identity provider must not end a running application.
        const code = this.#searcher.wasConnected ? 'UNAVAILABLE' : 'UNAUTHENTICATED';
        return failed(new WarrenError(code, `token() has failed: ${messageOf(cause)}`, { cause }));
      }
    }
    return succeeded(metadata);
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

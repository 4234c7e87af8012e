import { type Agent, get } from 'node:http';
import { isRecord, textOf } from '../../broker/access/tokens/claims.ts';
import { displayText, isSameIssuer } from '../../broker/access/tokens/token.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { shownUrl } from '../../lib/shown-url.ts';
import { agentFor } from '../../services/dial/dial.ts';
import { mayBeAsked, type OAuthConfig } from '../config/login-options.ts';
import { KeyRing } from './key-ring.ts';

/** The minimum time between two requests for unknown keys, however many clients use them. */
const ASK_AGAIN_MS = 10_000;
/** The time between regular requests, by which a node learns that a key was withdrawn. */
const REFRESH_MS = 60_000;
/** The time limit for all requests of one refresh. */
const TIMEOUT_MS = 5_000;
const DISCOVERY = '/.well-known/openid-configuration';

/** The issuer's addresses for logins. In OpenID Connect they are `authorization_endpoint`, `token_endpoint` and `end_session_endpoint`. */
export interface LoginEndpoints {
  readonly authorizationUrl: string;
  readonly tokenUrl: string;
  /** Undefined if the issuer does not support ending its sessions. */
  readonly logoutUrl: string | undefined;
}

export interface IssuerOptions extends Pick<OAuthConfig, 'issuer' | 'jwksUrl' | 'pageClientId' | 'authorityFile'> {}

export interface IssuerDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The issuer of tokens. It is asked for its keys at the start, regularly, and when a token has an unknown key. */
export class Issuer {
  readonly #options: IssuerOptions;
  readonly #deps: IssuerDependencies;
  /** Ends the regular requests. */
  readonly close: () => void;
  #keys = new KeyRing([]);
  #loginEndpoints: LoginEndpoints | undefined;
  #asking: Promise<void> | undefined;
  #askedMs = Number.NEGATIVE_INFINITY;
  #problem: string | undefined;

  constructor(options: IssuerOptions, deps: IssuerDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.close = deps.clock.every(REFRESH_MS, () => void this.#askOnce());
    // Only logins that need the keys wait for them.
    void this.#askOnce();
  }

  get keys(): KeyRing {
    return this.#keys;
  }
  /** Undefined until the issuer has answered. */
  get places(): LoginEndpoints | undefined {
    return this.#loginEndpoints;
  }
  /** Why the last request to the issuer has failed. */
  get trouble(): string | undefined {
    return this.#problem;
  }

  /** Requests the keys, at most once in `ASK_AGAIN_MS`; regular requests do not count. Resolves after the request, whether or not it succeeds. */
  refresh(): Promise<void> {
    const nowMs = this.#deps.clock.monotonicMs();
    if (this.#asking !== undefined || nowMs - this.#askedMs < ASK_AGAIN_MS) return this.#asking ?? Promise.resolve();
    this.#askedMs = nowMs;
    return this.#askOnce();
  }

  #askOnce(): Promise<void> {
    this.#asking ??= this.#ask().finally(() => {
      this.#asking = undefined;
    });
    return this.#asking;
  }

  async #ask(): Promise<void> {
    const { clock, logger } = this.#deps;
    const { authorityFile } = this.#options;
    const endMs = clock.monotonicMs() + TIMEOUT_MS;
    const ask = (url: string): Promise<unknown> =>
      askIssuer(url, { clock, authorityFile, timeoutMs: Math.max(1, Math.ceil(endMs - clock.monotonicMs())) });
    try {
      const { issuer, jwksUrl, pageClientId } = this.#options;
      const isDiscovered = jwksUrl === '' || pageClientId !== '';
      const about = isDiscovered ? await ask(`${issuer.replace(/\/$/, '')}${DISCOVERY}`) : undefined;
      this.#keys = KeyRing.published(await ask(isDiscovered ? this.#understand(about) : jwksUrl));
      if (this.#keys.find(undefined).length === 0) throw new Error('there is no key for signatures');
      if (this.#problem !== undefined) logger.info({}, 'the token issuer answers again');
      this.#problem = undefined;
    } catch (error) {
      this.#problem = (error as Error).message;
      logger.warn({ err: error }, `cannot get the keys of the token issuer: ${this.#problem}`);
    }
  }

  /** Reads the discovery document, and returns the address of the keys. */
  #understand(answer: unknown): string {
    const { issuer, jwksUrl } = this.#options;
    const about = isRecord(answer) ? answer : {};
    if (!isSameIssuer(about.issuer, issuer)) {
      throw new Error(`the issuer at ${issuer} calls itself ${displayText(about.issuer)}`);
    }
    const authorizationUrl = textOf(about, 'authorization_endpoint');
    const tokenUrl = textOf(about, 'token_endpoint');
    const logoutUrl = textOf(about, 'end_session_endpoint');
    this.#loginEndpoints = authorizationUrl && tokenUrl ? { authorizationUrl, tokenUrl, logoutUrl } : undefined;
    const keysUrl = jwksUrl || textOf(about, 'jwks_uri');
    if (keysUrl === undefined) throw new Error(`the issuer ${issuer} does not publish the address of its keys`);
    return keysUrl;
  }
}

/** The documents of an issuer have some thousand bytes. */
const ANSWER_BYTES_MAX = 512 * 1024;

interface RequestOptions {
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly authorityFile: string;
}

/** Returns a JSON document of the issuer. Throws an error with the reason if that fails. Redirects are not followed. */
async function askIssuer(url: string, { clock, timeoutMs, authorityFile }: RequestOptions): Promise<unknown> {
  if (!mayBeAsked(url)) throw new Error(`${shownUrl(url)} is not an https address`);
  const ended = new AbortController();
  const cancel = clock.after(timeoutMs, () => ended.abort());
  try {
    return JSON.parse(await textAt(url, agentFor(url, authorityFile, timeoutMs), ended.signal));
  } catch (error) {
    const reason = ended.signal.aborted ? `no answer within ${timeoutMs / 1_000} s` : (error as Error).message;
    throw new Error(`${shownUrl(url)}: ${reason}`);
  } finally {
    cancel();
  }
}

function textAt(url: string, agent: Agent, signal: AbortSignal): Promise<string> {
  return new Promise((resolve, reject) => {
    const request = get(url, { signal, agent, headers: { accept: 'application/json' } }, response => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      if (response.statusCode !== 200) request.destroy(new Error(`answers ${response.statusCode}`));
      response.on('data', (chunk: Buffer) => {
        bytes += chunk.length;
        if (bytes > ANSWER_BYTES_MAX) request.destroy(new Error(`answers more than ${ANSWER_BYTES_MAX} bytes`));
        else chunks.push(chunk);
      });
      response.on('error', reject);
      response.on('end', () => resolve(Buffer.concat(chunks).toString()));
    });
    request.on('error', reject);
  });
}

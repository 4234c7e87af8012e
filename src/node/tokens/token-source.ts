import { compactVerify, decodeJwt, decodeProtectedHeader } from 'jose';
import type { IdentitySource } from '../../broker/access/identity-source.ts';
import { type Claims, isRecord } from '../../broker/access/tokens/claims.ts';
import { explain, type TokenExplanation } from '../../broker/access/tokens/explanation.ts';
import { displayText, findRefusal, readToken, type Token } from '../../broker/access/tokens/token.ts';
import { TokenIdentity } from '../../broker/access/tokens/token-identity.ts';
import type { Result } from '../../broker/port/broker.ts';
import type { Credentials, Identity } from '../../broker/port/identity.ts';
import { attempt } from '../../lib/attempt.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { failed, succeeded } from '../../lib/result.ts';
import type { PageIssuer } from '../../protocols/http/state/page-issuer.ts';
import type { OAuthConfig } from '../config/login-options.ts';
import { Issuer } from './issuer.ts';
import type { KeyRing } from './key-ring.ts';
import { readTokenFiles } from './token-files.ts';

const TOKEN_LENGTH_MAX = 64 * 1024;
const SHAPE = /^[\w-]+\.[\w-]*\.[\w-]*$/;

export interface TokenSourceDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Users with tokens of an issuer (RFC 7519). Claims are accepted only with a valid signature. */
export class TokenSource implements IdentitySource {
  readonly #config: OAuthConfig;
  readonly #clock: Clock;
  /** Undefined if the keys are in the configuration. */
  readonly #issuer: Issuer | undefined;
  readonly #ownKeys: KeyRing;

  private constructor(config: OAuthConfig, clock: Clock, issuer: Issuer | undefined, ownKeys: KeyRing) {
    this.#config = config;
    this.#clock = clock;
    this.#issuer = issuer;
    this.#ownKeys = ownKeys;
  }

  static async open(
    config: OAuthConfig,
    { clock, logger }: TokenSourceDependencies,
  ): Promise<Result<TokenSource, string>> {
    const files = await readTokenFiles(config);
    if (!files.ok) return files;
    const { keys } = files.value;
    const isAsked = config.signingKeys.size === 0 || config.pageClientId !== '';
    const issuer = isAsked ? new Issuer(config, { clock, logger }) : undefined;
    return succeeded(new TokenSource(config, clock, issuer, keys));
  }

  close(): void {
    this.#issuer?.close();
  }

  /** Why the last request to the issuer has failed. */
  get trouble(): string | undefined {
    return this.#issuer?.trouble;
  }

  /** Undefined if the web UI has no login with tokens, or the issuer has not answered yet. */
  get pageIssuer(): PageIssuer | undefined {
    const { issuer, pageClientId: clientId, pageScopes: scopes, pageParameters: parameters } = this.#config;
    if (clientId === '') return undefined;
    const places = this.#issuer?.places;
    if (places !== undefined) return { issuer, clientId, scopes, parameters, ...places };
    // The next request may succeed.
    void this.#issuer?.refresh();
    return undefined;
  }

  async identify({ proof }: Credentials): Promise<Result<Identity> | undefined> {
    if (typeof proof !== 'string' || headerOf(proof) === undefined) return undefined;
    const checked = await this.#check(proof);
    return checked.ok ? { ok: true, value: new TokenIdentity(checked.value, secret => this.#check(secret)) } : checked;
  }

  /** Returns the claims of a token and whether it is accepted. Undefined if the text is not a token. */
  async explain(text: string): Promise<TokenExplanation | undefined> {
    const claims = await this.#verified(text);
    const said = claims.ok ? claims.value : claimsOf(text);
    if (said === undefined) return undefined;
    const fault = claims.ok ? findRefusal(claims.value, this.#config, this.#clock.wallMs()) : claims.error;
    return explain(said, this.#config, fault);
  }

  async #check(text: string): Promise<Result<Token>> {
    const claims = await this.#verified(text);
    const fault = claims.ok ? findRefusal(claims.value, this.#config, this.#clock.wallMs()) : claims.error;
    if (claims.ok && fault === undefined) return succeeded(readToken(claims.value, this.#config));
    const isIssuerAway = this.trouble !== undefined && this.#config.signingKeys.size === 0;
    if (isIssuerAway && this.#keys.find(headerOf(text)?.kid).length === 0)
      return failed({ code: 'unavailable', text: `the token issuer does not answer: ${fault}` });
    return failed({ code: 'login-refused', text: `the token is not valid: ${fault}` });
  }

  /** Returns the claims of a token with a valid signature, otherwise the reason. */
  async #verified(text: string): Promise<Result<Claims, string>> {
    const header = headerOf(text);
    if (header === undefined) return failed('it is not a token');
    if (text.length > TOKEN_LENGTH_MAX)
      return failed(`it has ${text.length} characters; at most ${TOKEN_LENGTH_MAX} are read`);
    const { alg, kid } = header;
    const { algorithms } = this.#config;
    if (!algorithms.includes(String(alg))) {
      return failed(`its signature is of the kind ${displayText(alg)}; it must be one of ${algorithms.join(', ')}`);
    }
    const claims = await this.#tryKeys(text, kid);
    if (claims !== undefined) return succeeded(claims);
    const isKnown = this.#keys.find(kid).length > 0;
    if (isKnown && kid !== undefined) return failed('its signature is wrong');
    await this.#issuer?.refresh();
    const isUnknown = this.#keys.find(kid).length === 0;
    const withNewKeys = await this.#tryKeys(text, kid);
    if (withNewKeys !== undefined) return succeeded(withNewKeys);
    return failed(isUnknown ? `unknown key ${displayText(kid)} in its signature` : 'its signature is wrong');
  }

  /** Returns the claims if one of the keys with this id has signed the token. */
  async #tryKeys(text: string, id: unknown): Promise<Claims | undefined> {
    for (const key of this.#keys.find(id)) {
      try {
        const { payload } = await compactVerify(text, key, { algorithms: [...this.#config.algorithms] });
        const claims: unknown = JSON.parse(Buffer.from(payload).toString());
        if (isRecord(claims)) return claims;
      } catch {
        // Another key has signed the token, or none.
      }
    }
    return undefined;
  }

  get #keys(): KeyRing {
    return this.#config.signingKeys.size > 0 ? this.#ownKeys : this.#issuer!.keys;
  }
}

/** Returns undefined if the text is not a token, but for example a password. */
const headerOf = (text: string): ReturnType<typeof decodeProtectedHeader> | undefined =>
  SHAPE.test(text) ? attempt(() => decodeProtectedHeader(text)) : undefined;

/** Returns the claims without checking the signature, so they must not be trusted. */
const claimsOf = (text: string): Claims | undefined => attempt(() => decodeJwt(text));

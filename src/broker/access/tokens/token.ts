import { utf8Encode } from '../../../lib/bytes.ts';
import { NAME_BYTES_MAX } from '../../port/names.ts';
import { claimedScopes, type ScopeClaims, words } from './claimed-scopes.ts';
import { type Claims, textOf } from './claims.ts';
import { tagOf, withClaims } from './scope.ts';

/** The requirements of this cluster for tokens. */
export interface TokenRules extends ScopeClaims {
  /** The required issuer; empty: every issuer with the key is accepted. */
  readonly issuer: string;
  /** Whether the audience must be this cluster. */
  readonly verifyAud: boolean;
  /** Claims with the name of the user, which come before `sub` and `client_id`. */
  readonly preferredUsernameClaims: readonly string[];
}

/** The user and permissions of a token. */
export interface Token {
  readonly user: string;
  readonly tags: readonly string[];
  /** `NaN` if the token has no expiry time. */
  readonly endsAtMs: number;
  /** The scopes for this cluster, without their prefix. `{vhost}` in a scope is replaced by the requested virtual host. */
  readonly scopes: readonly string[];
  /** Scopes for others, and scopes with a claim that the token lacks. */
  readonly unusedScopes: readonly string[];
}

const SCOPES_MAX = 2_048;
/** The maximum difference by which the issuer's clock may be ahead of this node's. */
const AHEAD_MS = 30_000;
/** The last time that a JavaScript date can represent. */
const DATE_MAX_MS = 8_640_000_000_000_000;
const NAMELESS = 'unknown';

export function readToken(claims: Claims, rules: TokenRules): Token {
  const { scopePrefix } = rules;
  const scopes: string[] = [];
  const unusedScopes: string[] = [];
  for (const scope of claimedScopes(claims, rules)) {
    const own = scope.startsWith(scopePrefix) ? withClaims(scope.slice(scopePrefix.length), claims) : undefined;
    if (own === undefined) unusedScopes.push(scope);
    else scopes.push(own);
  }
  return {
    user: userOf(claims, rules),
    tags: [...new Set(scopes.flatMap(scope => tagOf(scope) ?? []))],
    endsAtMs: timeIn(claims, 'exp'),
    scopes,
    unusedScopes,
  };
}

/** Why a token with a valid signature is refused. */
export function findRefusal(claims: Claims, rules: TokenRules, nowMs: number): string | undefined {
  const { resourceServerId, verifyAud, issuer } = rules;
  if (issuer !== '' && !isSameIssuer(claims.iss, issuer)) {
    return `it is from the issuer ${displayText(claims.iss)}, not from ${issuer}`;
  }
  const audience = typeof claims.aud === 'string' ? words(claims.aud) : claims.aud;
  if (verifyAud && !(Array.isArray(audience) && audience.includes(resourceServerId))) {
    return `it is for ${displayText(claims.aud)} ("aud"), not for ${resourceServerId}`;
  }
  const endsAtMs = timeIn(claims, 'exp');
  if (Number.isNaN(endsAtMs)) return 'it has no expiry time ("exp")';
  if (endsAtMs <= nowMs) return `it expired ${secondsText(nowMs - endsAtMs)} ago`;
  const beginsAtMs = claims.nbf === undefined ? 0 : timeIn(claims, 'nbf');
  if (Number.isNaN(beginsAtMs)) return 'its start time ("nbf") is not valid';
  if (beginsAtMs > nowMs + AHEAD_MS) return `it begins in ${secondsText(beginsAtMs - nowMs)}`;
  const { user, scopes, unusedScopes } = readToken(claims, rules);
  if (utf8Encode(user).length > NAME_BYTES_MAX) return `its user has a name of more than ${NAME_BYTES_MAX} bytes`;
  const count = scopes.length + unusedScopes.length;
  return count > SCOPES_MAX ? `it has ${count} scopes; at most ${SCOPES_MAX} are read` : undefined;
}

const SHOWN_LENGTH_MAX = 200;

/** A value of a token for people and the log, limited in length. */
export function displayText(value: unknown): string {
  const text = JSON.stringify(value ?? null);
  return text.length <= SHOWN_LENGTH_MAX ? text : `${text.slice(0, SHOWN_LENGTH_MAX)}...`;
}

/** Some issuers and configurations have a slash at the end of the name. */
export const isSameIssuer = (given: unknown, issuer: string): boolean =>
  typeof given === 'string' && given.replace(/\/$/, '') === issuer.replace(/\/$/, '');

function userOf(claims: Claims, { preferredUsernameClaims }: TokenRules): string {
  for (const name of [...preferredUsernameClaims, 'sub', 'client_id']) {
    const value = textOf(claims, name);
    if (value !== undefined) return value;
  }
  return NAMELESS;
}

/** Milliseconds since 1970, limited to what a date can represent; `NaN` if the claim is not a number. */
function timeIn(claims: Claims, name: string): number {
  const value = claims[name];
  if (typeof value !== 'number') return Number.NaN;
  return Math.max(0, Math.min(DATE_MAX_MS, Math.floor(value) * 1_000));
}

const secondsText = (ms: number): string => `${Math.ceil(ms / 1_000)} s`;

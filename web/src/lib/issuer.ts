import type { Issuer } from '../../../src/http-api/access.ts';
import { api, textOf } from './api.ts';
import { keepToken, keptToken } from './token.ts';
import { type TokenAnswer, tokenIn } from './token-answer.ts';

/** Data that the web UI keeps while the user logs in at the issuer. */
interface Errand {
  readonly state: string;
  readonly verifier: string;
  /** The address of the web UI before the login. */
  readonly hash: string;
}

const PLACE = 'warren.errand';
const RENEW_MIN_MS = 5_000;
const RENEW_MAX_MS = 3_600_000;

export async function findIssuer(): Promise<Issuer | undefined> {
  const found = await api('GET', 'auth');
  return found.oauth_enabled ? found : undefined;
}

/** Opens the issuer's login page (RFC 6749, 4.1; RFC 7636). */
export async function goToIssuer(issuer: Issuer): Promise<void> {
  if (!isSecureContext)
    throw new Error('Browsers allow this only if the web UI is served over HTTPS or from localhost.');
  const errand: Errand = { state: randomText(), verifier: randomText(), hash: location.hash };
  const digest = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(errand.verifier));
  sessionStorage.setItem(PLACE, JSON.stringify(errand));
  const url = new URL(issuer.authorization_endpoint);
  const question = {
    ...issuer.oauth_authorization_endpoint_params,
    response_type: 'code',
    client_id: issuer.oauth_client_id,
    redirect_uri: ownAddress(),
    scope: issuer.oauth_scopes,
    state: errand.state,
    code_challenge: base64Url(new Uint8Array(digest)),
    code_challenge_method: 'S256',
  };
  for (const [name, value] of Object.entries(question)) url.searchParams.set(name, value);
  location.assign(url);
}

/** Exchanges the code from the issuer for a token. Returns an error message, or ''. */
export async function comeBack(): Promise<string> {
  const answer = new URLSearchParams(location.search);
  if (!answer.has('state')) return '';
  const errand = JSON.parse(sessionStorage.getItem(PLACE) ?? 'null') as Errand | null;
  sessionStorage.removeItem(PLACE);
  history.replaceState(null, '', `${location.pathname}${errand?.hash ?? ''}`);
  if (errand?.state !== answer.get('state'))
    return 'This reply of the issuer does not belong to a login to this web UI.';
  const code = answer.get('code');
  if (code === null)
    return `Reply of the issuer: ${answer.get('error_description') ?? answer.get('error') ?? 'nothing'}`;
  try {
    await askForToken({
      grant_type: 'authorization_code',
      code,
      redirect_uri: ownAddress(),
      code_verifier: errand.verifier,
    });
    return '';
  } catch (error) {
    return textOf(error);
  }
}

async function askForToken(question: Readonly<Record<string, string>>): Promise<void> {
  const issuer = await findIssuer();
  if (issuer === undefined) throw new Error('The node has no issuer of tokens.');
  const { token_endpoint, oauth_client_id } = issuer;
  const body = new URLSearchParams({ ...question, client_id: oauth_client_id });
  const response = await fetch(token_endpoint, { method: 'POST', body, credentials: 'omit' }).catch(() => undefined);
  if (response === undefined)
    throw new Error('The issuer does not answer, or does not allow requests from the web UI (CORS).');
  const answer = (await response.json().catch(() => ({}))) as TokenAnswer & { readonly error_description?: unknown };
  const isRenewal = question.grant_type === 'refresh_token';
  const token = tokenIn(answer, isRenewal ? keptToken() : undefined, Date.now());
  if (token === undefined) {
    throw new Error(
      `The issuer did not return a token: ${answer.error_description ?? `it answers ${response.status}`}`,
    );
  }
  keepToken(token);
  renewInTime();
}

let renewal: ReturnType<typeof setTimeout> | undefined;

/** Renews the token after half of its time, and repeats this after errors until the token has expired. */
export function renewInTime(): void {
  clearTimeout(renewal);
  const next = keptToken()?.next;
  const leftMs = (next?.endsAtMs ?? 0) - Date.now();
  if (next === undefined || leftMs < 0) return;
  const ask = (): void => {
    // The user may have logged out.
    if (keptToken()?.next !== next) return;
    askForToken({ grant_type: 'refresh_token', refresh_token: next.secret }).catch(renewInTime);
  };
  renewal = setTimeout(ask, Math.min(RENEW_MAX_MS, Math.max(RENEW_MIN_MS, leftMs / 2)));
}

/**
 * The address that ends the session at the issuer and leads back (OpenID Connect RP-Initiated Logout). Undefined if the token is not from a
 * login there.
 */
export async function endOfSession(): Promise<string | undefined> {
  const login = keptToken()?.login;
  if (login === undefined) return undefined;
  const { end_session_endpoint: place, oauth_client_id = '' } = (await findIssuer()) ?? {};
  if (place === undefined) return undefined;
  const url = new URL(place);
  url.searchParams.set('client_id', oauth_client_id);
  url.searchParams.set('post_logout_redirect_uri', ownAddress());
  if (login !== '') url.searchParams.set('id_token_hint', login);
  return url.href;
}

/** The address that is registered with the issuer for the way back. */
const ownAddress = (): string => `${location.origin}${location.pathname}`;

const randomText = (): string => base64Url(crypto.getRandomValues(new Uint8Array(32)));

const base64Url = (bytes: Uint8Array): string => bytes.toBase64({ alphabet: 'base64url', omitPadding: true });

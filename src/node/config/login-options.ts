import { words } from '../../broker/access/tokens/claimed-scopes.ts';
import type { TokenRules } from '../../broker/access/tokens/token.ts';
import { shownUrl } from '../../lib/shown-url.ts';
import { splitNames } from '../../lib/typed-values.ts';
import { buildLdap, checkLdap, LDAP_OPTIONS, type LdapConfig } from './ldap-options.ts';
import { flag, names, type Option, type OptionValue, text, texts, url } from './option-kinds.ts';

/** Sources of users: the cluster, a directory, or an issuer of tokens. */
const SOURCES = ['internal', 'ldap', 'oauth2'] as const;
export type AuthSource = (typeof SOURCES)[number];

/** Algorithms whose signing key only the issuer has. */
const ASYMMETRIC = 'RS256,RS384,RS512,PS256,PS384,PS512,ES256,ES384,ES512,EdDSA';
const ALGORITHMS = [...ASYMMETRIC.split(','), 'HS256', 'HS384', 'HS512'];
const RESOURCE_SERVER = '{resourceServerId}';

/** Logins with tokens (OAuth 2). */
export interface OAuthConfig extends TokenRules {
  /** The address of the issuer's keys. Empty if the issuer publishes it. */
  readonly jwksUrl: string;
  /** Files with keys by their ids, instead of the issuer's keys. */
  readonly signingKeys: ReadonlyMap<string, string>;
  /** The certificate authority of the issuer. Empty for those that Node.js trusts. */
  readonly authorityFile: string;
  readonly algorithms: readonly string[];
  /** The client id of the web UI at the issuer. If it is empty, the web UI offers no login there. */
  readonly pageClientId: string;
  /** The scopes that the web UI requests. */
  readonly pageScopes: string;
  /** Further fields of the web UI's authorization request. */
  readonly pageParameters: Readonly<Record<string, string>>;
}

export const LOGIN_OPTIONS: readonly Option[] = [
  names(
    'auth.order',
    'internal',
    'login methods in the order in which they are tried: internal (stored users), ldap (a directory), oauth2 (tokens)',
  ),
  ...LDAP_OPTIONS,
  text(
    'auth.anonymousUser',
    '',
    'stored user of AMQP 1.0 clients that log in as ANONYMOUS; without it they are refused',
  ),
  text('oauth2.resourceServerId', '', 'required audience of tokens'),
  url('oauth2.issuer', 'https address of the issuer of tokens; its keys are found by discovery'),
  url('oauth2.jwksUrl', "https address of the issuer's keys, if it has no discovery"),
  texts(
    'oauth2.signingKeys',
    "files with the issuer's keys (PEM, DER, JWK or a JWK set) by their ids; the issuer is not contacted then",
  ),
  text('oauth2.authorityFile', '', 'certificate authority of the issuer (PEM), if it is not a public one'),
  names(
    'oauth2.algorithms',
    ASYMMETRIC,
    'accepted signature algorithms; HS256 and its longer variants need a key in oauth2.signingKeys',
  ),
  text('oauth2.scopePrefix', `${RESOURCE_SERVER}.`, 'prefix of the scopes for this cluster'),
  texts('oauth2.scopeAliases', 'scopes that other scopes, or roles, stand for'),
  text('oauth2.additionalScopesKey', '', 'further claims with scopes, such as realm_access.roles'),
  names('oauth2.preferredUsernameClaims', '', 'claims with the user name, tried before sub and client_id'),
  flag('oauth2.verifyAud', true, 'whether the audience of tokens is checked'),
  text('oauth2.resourceServerType', '', 'type of rich authorization requests for this cluster'),
  text('oauth2.pageClientId', '', 'client id of the web UI, for login at the issuer'),
  text('oauth2.pageScopes', 'openid', 'scopes that the web UI requests'),
  texts('oauth2.pageParameters', 'further fields that the web UI sends to the issuer for a login, such as audience'),
];

export function buildLogins(values: ReadonlyMap<string, OptionValue>): {
  readonly authOrder: readonly AuthSource[];
  readonly ldap: LdapConfig;
  readonly anonymousUser: string;
  readonly oauth2: OAuthConfig;
} {
  const string = (name: string): string => values.get(`oauth2.${name}`) as string;
  const pairs = (name: string): readonly [string, string][] =>
    Object.entries(values.get(`oauth2.${name}`) as Readonly<Record<string, string>>);
  const list = (path: string): string[] => splitNames(values.get(path) as string);
  return {
    authOrder: list('auth.order') as AuthSource[],
    ldap: buildLdap(values),
    anonymousUser: values.get('auth.anonymousUser') as string,
    oauth2: {
      resourceServerId: string('resourceServerId'),
      issuer: string('issuer'),
      jwksUrl: string('jwksUrl'),
      signingKeys: new Map(pairs('signingKeys')),
      authorityFile: string('authorityFile'),
      algorithms: list('oauth2.algorithms'),
      scopePrefix: string('scopePrefix').replace(RESOURCE_SERVER, () => string('resourceServerId')),
      scopeAliases: new Map(pairs('scopeAliases').map(([alias, scopes]) => [alias, words(scopes)])),
      additionalScopesKey: string('additionalScopesKey'),
      preferredUsernameClaims: list('oauth2.preferredUsernameClaims'),
      verifyAud: values.get('oauth2.verifyAud') as boolean,
      resourceServerType: string('resourceServerType'),
      pageClientId: string('pageClientId'),
      pageScopes: string('pageScopes'),
      pageParameters: Object.fromEntries(pairs('pageParameters')),
    },
  };
}

/** Returns an error text if the options are contradictory. */
export function checkLogins({
  authOrder,
  ldap,
  oauth2,
}: {
  readonly authOrder: readonly string[];
  readonly ldap: LdapConfig;
  readonly oauth2: OAuthConfig;
}): string | undefined {
  const { resourceServerId, issuer, jwksUrl, signingKeys, algorithms, pageClientId } = oauth2;
  const isKnown = (source: string): boolean => (SOURCES as readonly string[]).includes(source);
  if (authOrder.length === 0 || !authOrder.every(isKnown) || new Set(authOrder).size < authOrder.length) {
    return `"auth.order" must list some of ${SOURCES.join(', ')}, each once`;
  }
  const wrong = checkLdap(ldap, authOrder.includes('ldap'));
  if (wrong !== undefined) return wrong;
  const hasIssuer = issuer !== '' || jwksUrl !== '' || signingKeys.size > 0;
  if (!authOrder.includes('oauth2')) {
    return hasIssuer || resourceServerId !== ''
      ? 'logins with tokens need oauth2 in "auth.order": set it to oauth2,internal'
      : undefined;
  }
  if (resourceServerId === '') return '"auth.order" lists oauth2; set "oauth2.resourceServerId", too';
  if (!hasIssuer) return '"auth.order" lists oauth2; set "oauth2.issuer" to the issuer of the tokens';
  if (jwksUrl !== '' && signingKeys.size > 0) return '"oauth2.jwksUrl" and "oauth2.signingKeys" exclude each other';
  for (const [name, address] of [
    ['issuer', issuer],
    ['jwksUrl', jwksUrl],
  ] as const) {
    if (address !== '' && !mayBeAsked(address)) {
      return `"oauth2.${name}" is ${JSON.stringify(shownUrl(address))}; it must begin with https:// (http:// on the machine itself)`;
    }
  }
  if (algorithms.length === 0 || !algorithms.every(name => ALGORITHMS.includes(name))) {
    return `"oauth2.algorithms" must be some of ${ALGORITHMS.join(', ')}`;
  }
  if (pageClientId !== '' && issuer === '') return '"oauth2.pageClientId" has no effect without "oauth2.issuer"';
  return undefined;
}

/** Whether answers from this address can be trusted: they must come over TLS, or from the machine itself. */
export function mayBeAsked(address: string): boolean {
  if (!URL.canParse(address)) return false;
  const { protocol, hostname, username } = new URL(address);
  const isHere = hostname === 'localhost' || /^127(\.\d+){3}$/.test(hostname) || hostname === '[::1]';
  return username === '' && (protocol === 'https:' || (protocol === 'http:' && isHere));
}

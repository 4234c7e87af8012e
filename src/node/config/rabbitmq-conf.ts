import { convertLimits } from './conf-limits.ts';
import type { ConfLine } from './conf-lines.ts';
import { convertListeners, convertStreamListeners, NEEDS_CERTIFICATE } from './conf-listeners.ts';
import { convertLogins } from './conf-logins.ts';
import { hasNoEffect } from './conf-protections.ts';
import { convertProtocols } from './conf-protocols.ts';
import { ConfSettings, refuse } from './conf-settings.ts';
import { convertTls } from './conf-tls.ts';

/** Keys whose values are used as they are, and the paths of Warren's settings. */
const SAME: Readonly<Record<string, string>> = {
  'auth_ldap.use_ssl': 'ldap.useTls',
  'auth_ldap.use_starttls': 'ldap.useStartTls',
  'auth_ldap.ssl_options.cacertfile': 'ldap.authorityFile',
  'auth_ldap.user_dn_pattern': 'ldap.userDnPattern',
  'auth_ldap.dn_lookup_attribute': 'ldap.dnLookupAttribute',
  'auth_ldap.dn_lookup_base': 'ldap.dnLookupBase',
  'auth_ldap.dn_lookup_bind.user_dn': 'ldap.dnLookupBind.userDn',
  'auth_ldap.dn_lookup_bind.password': 'ldap.dnLookupBind.password',
  'auth_ldap.group_lookup_base': 'ldap.groupLookupBase',
  'auth_oauth2.resource_server_id': 'oauth2.resourceServerId',
  'auth_oauth2.resource_server_type': 'oauth2.resourceServerType',
  'auth_oauth2.issuer': 'oauth2.issuer',
  'auth_oauth2.jwks_uri': 'oauth2.jwksUrl',
  'auth_oauth2.jwks_url': 'oauth2.jwksUrl',
  'auth_oauth2.https.cacertfile': 'oauth2.authorityFile',
  'auth_oauth2.scope_prefix': 'oauth2.scopePrefix',
  'auth_oauth2.additional_scopes_key': 'oauth2.additionalScopesKey',
  'auth_oauth2.verify_aud': 'oauth2.verifyAud',
  'management.oauth_client_id': 'oauth2.pageClientId',
  'management.oauth_scopes': 'oauth2.pageScopes',
  load_definitions: 'definitionsFile',
  'management.load_definitions': 'definitionsFile',
  'definitions.local.path': 'definitionsFile',
  'distribution.listener.interface': 'listen.clusterHost',
  'mqtt.exchange': 'mqttExchange',
  'stomp.trailing_lf': 'stompTrailingLineFeed',
};
/** Sections that become lists, and those that become maps by the last part of their keys. */
const LISTS: Readonly<Record<string, string>> = {
  'auth_ldap.servers': 'ldap.servers',
  'auth_oauth2.algorithms': 'oauth2.algorithms',
  'auth_oauth2.preferred_username_claims': 'oauth2.preferredUsernameClaims',
};
const MAPS: Readonly<Record<string, string>> = {
  'auth_oauth2.signing_keys': 'oauth2.signingKeys',
  'auth_oauth2.scope_aliases': 'oauth2.scopeAliases',
};

/** The key for a setting of Warren, if a single one has its value. */
export const keyOf = (path: string): string | undefined =>
  Object.keys(SAME).find(key => SAME[key] === path) ??
  Object.keys(LISTS).flatMap(section => (LISTS[section] === path ? `${section}.1` : []))[0];

/** Keys and paths that have an effect only with a login method. */
const PLUGINS: readonly (readonly [section: string, method: string])[] = [
  ['auth_ldap.', 'ldap'],
  ['ldap.', 'ldap'],
  ['auth_oauth2.', 'oauth2'],
  ['oauth2.', 'oauth2'],
];

/** A `rabbitmq.conf` in the settings of Warren. */
export interface ConvertedConf {
  /** The settings by path. */
  readonly document: Readonly<Record<string, unknown>>;
  /** The lines from which the settings come, by path. */
  readonly sources: ReadonlyMap<string, ConfLine>;
  /** Keys without an equivalent. */
  readonly ignored: readonly string[];
  /** Sentences about values that have another effect than in RabbitMQ. */
  readonly warnings: readonly string[];
}

export interface ConversionOptions {
  /** Whether a setting of Warren has a value that takes precedence over the file. */
  readonly isGiven: (path: string) => boolean;
  /** The memory that the node can use. */
  readonly memoryBytes: number;
  /** Whether the node has found all files by itself. */
  readonly isMounted?: boolean;
}

/** Converts the settings as RabbitMQ's schema files (`rabbit.schema` and those of its plugins) define them. */
export function convertRabbitmqConf(
  lines: readonly ConfLine[],
  { isGiven, memoryBytes, isMounted = false }: ConversionOptions,
): ConvertedConf {
  const conf = new ConfSettings(lines, isGiven, isMounted);
  const encrypted = convertListeners(conf);
  convertTls(conf);
  if (encrypted !== undefined && conf.document['tls.certificateFile'] === undefined && !isGiven('tls.certificateFile'))
    refuse(encrypted, NEEDS_CERTIFICATE);
  convertLogins(conf);
  convertLimits(conf, memoryBytes);
  convertProtocols(conf);
  convertStreamListeners(conf);
  for (const [key, path] of Object.entries(SAME)) {
    const line = conf.take(key);
    if (line !== undefined) conf.set(path, line.value, line);
  }
  // RabbitMQ imports its definitions at each start.
  if (conf.sources.has('definitionsFile')) conf.set('importChangedDefinitions', true);
  for (const [section, path] of Object.entries(LISTS)) {
    const all = conf.takeAll(section);
    if (all.length > 0) conf.set(path, valuesOf(all), all[0]);
  }
  for (const [section, path] of Object.entries(MAPS)) {
    const all = conf.takeAll(section);
    if (all.length > 0)
      conf.set(path, Object.fromEntries(all.map(({ words, value }) => [words.at(-1), value])), all[0]);
  }
  const formatter = conf.take('log.console.formatter');
  if (formatter?.value === 'json') conf.set('log.format', 'json', formatter);
  const order = (conf.document['auth.order'] ?? []) as readonly string[];
  const isUsed = (name: string): boolean =>
    isGiven('auth.order') || !PLUGINS.some(([section, method]) => name.startsWith(section) && !order.includes(method));
  const { sources, warnings } = conf;
  const document = Object.fromEntries(Object.entries(conf.document).filter(([path]) => isUsed(path)));
  const rest = conf.rest().filter(({ key }) => isUsed(key));
  return { document, sources, warnings, ignored: rest.filter(hasNoEffect).map(({ key }) => key) };
}

/** Lists have the order of the file. */
const valuesOf = (lines: readonly ConfLine[]): string[] => lines.map(({ value }) => value);

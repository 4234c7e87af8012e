import type { ConfLine } from './conf-lines.ts';
import { refuse } from './conf-settings.ts';
import { distanceOfOne } from './given-keys.ts';

const HTTP_SECTIONS = ['management', 'prometheus', 'web_mqtt', 'web_stomp'];

/** Keys that Warren follows without a setting if they have one of these values. */
const FOLLOWED: ReadonlyMap<string, readonly string[]> = new Map([
  ['auth_ldap.ssl_options.verify', ['verify_peer']],
  ['auth_oauth2.https.verify', ['verify_peer']],
  ['auth_oauth2.https.peer_verification', ['verify_peer']],
  ['credential_validator.validation_backend', ['rabbit_credential_validator_accept_everything']],
  ['definitions.import_backend', ['local_filesystem', 'local']],
  ['log.console', ['true']],
  ['log.console.formatter', ['json', 'plaintext']],
  ['management.oauth_enabled', ['true']],
  ...['', 'mqtt.', 'stomp.'].map(section => [`${section}tcp_listen_options.keepalive`, ['true']] as const),
  ...['web_stomp.use_http_auth', 'ssl_allow_poodle_attack', 'prometheus.authentication.enabled'].map(off),
  ...['management.disable_basic_auth', 'management.oauth_disable_basic_auth'].map(off),
  ...['vhost_max', 'channel_max_per_node', 'consumer_max_per_channel'].map(key => [key, ['infinity']] as const),
]);

function off(key: string): readonly [string, readonly string[]] {
  return [key, ['false']];
}

/** Protections that Warren lacks, each with what a node does instead. */
const LACKING: ReadonlyMap<string, string> = new Map([
  ['trust_store', 'a node of Warren accepts all certificates of its authority, and has no list of single ones'],
  ['mqtt.ssl_cert_client_id_from', "a node of Warren does not compare a client's id with its certificate"],
]);

/** Keys and sections that decide who can reach what, and how much. The node does not start with one that it cannot follow. */
const PROTECTING: readonly string[] = [
  ...['anonymous_login_user', 'auth_backends', 'auth_ldap', 'auth_mechanisms', 'auth_oauth2', 'credential_validator'],
  ...['default_limits', 'default_pass', 'default_permissions', 'default_policies', 'default_user', 'default_user_tags'],
  ...['default_users', 'default_vhost', 'definitions.tls', 'listeners', 'loopback_users', 'mqtt.listeners'],
  ...['ssl_allow_poodle_attack', 'ssl_cert_login_from', 'ssl_options', 'stomp.listeners'],
  ...['channel_max_per_node', 'cluster_queue_limit', 'consumer_max_per_channel', 'vhost_max'],
  ...['management.disable_basic_auth', 'management.oauth_disable_basic_auth', 'management.restrictions'],
  ...['management.listener', 'prometheus.authentication'],
  ...HTTP_SECTIONS.flatMap(section => [`${section}.tcp`, `${section}.ssl`]),
  ...LACKING.keys(),
];
/** Exceptions: details of connections to other servers, and permissions that Warren does not give. */
const HARMLESS: readonly string[] = [
  ...['log', 'idle_timeout', 'connection_pool_size', 'dn_lookup_bind', 'other_bind'].map(key => `auth_ldap.${key}`),
  ...['verify', 'sni', 'hostname_verification', 'versions'].map(key => `auth_ldap.ssl_options.${key}`),
  ...['verify', 'peer_verification', 'hostname_verification'].map(key => `auth_oauth2.https.${key}`),
  ...['default_key', 'token_endpoint', 'authorization_endpoint', 'end_session_endpoint'].map(
    key => `auth_oauth2.${key}`,
  ),
  ...['discovery_endpoint_path', 'discovery_endpoint_params'].map(key => `auth_oauth2.${key}`),
  'ssl_allow_poodle_attack',
];
/** The last parts of keys that set times and buffers of a listener. */
const SERVER_OPTIONS = new Set([
  ...[
    'backlog',
    'compress',
    'idle_timeout',
    'inactivity_timeout',
    'max_keepalive',
    'request_timeout',
    'shutdown_timeout',
  ],
]);

const isIn = (key: string, section: string): boolean => key === section || key.startsWith(`${section}.`);

/** Returns whether the setting has no effect. Refuses it if it protects something, also if the name of its section is misspelt. */
export function hasNoEffect(line: ConfLine): boolean {
  const key = line.words.join('.');
  if (FOLLOWED.get(key)?.includes(line.value) === true) return false;
  if (HARMLESS.some(section => isIn(key, section)) || SERVER_OPTIONS.has(line.words.at(-1)!)) return true;
  const protection = PROTECTING.find(section => isIn(key, section));
  if (protection !== undefined) {
    const lack = LACKING.get(protection);
    refuse(line, lack && `${lack}; protect the cluster in another way, and then remove the line`);
  }
  const [first] = line.words;
  const meant = PROTECTING.map(section => section.split('.')[0]!).find(
    name => distanceOfOne(name, first!) && name !== first,
  );
  if (meant !== undefined) refuse(line, `there is no such setting; did you mean ${meant}?`, key.replace(first!, meant));
  return true;
}

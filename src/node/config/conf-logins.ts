import type { ConfLine } from './conf-lines.ts';
import { type ConfSettings, isOn, refuse } from './conf-settings.ts';

/** Names of login methods, also those of RabbitMQ's modules. */
const BACKENDS: ReadonlyMap<string, string> = new Map(
  ['internal', 'ldap', 'oauth2'].flatMap(name => [
    [name, name],
    [`rabbit_auth_backend_${name}`, name],
  ]),
);
const PASSWORD_MECHANISMS = ['PLAIN', 'AMQPLAIN'];
const USERS = 'loopback_users';

/** Converts who can log in, from where, and with which proof. */
export function convertLogins(conf: ConfSettings): void {
  convertFirstUser(conf);
  convertLoopbackUsers(conf);
  checkHttpBackends(conf);
  convertBackends(conf);
  convertCertificateNames(conf);
  const mechanisms = conf.takeAll('auth_mechanisms');
  if (mechanisms.length > 0 && !mechanisms.some(({ value }) => PASSWORD_MECHANISMS.includes(value))) {
    refuse(mechanisms[0]!, 'a node of Warren always accepts passwords');
  }
  const isOffered = (name: string): boolean =>
    mechanisms.length === 0 || mechanisms.some(({ value }) => value === name);
  const isAsked = (conf.document['tls.clientCertificates'] ?? 'none') !== 'none';
  if (isAsked && !isOffered('EXTERNAL') && !conf.isGiven('tls.userFrom')) {
    const text =
      'clients can log in with a certificate although EXTERNAL is not listed, unless WARREN_TLS_USER_FROM is none';
    conf.warn(mechanisms[0]!, text);
  }
  convertAnonymous(conf, isOffered('ANONYMOUS'));
}

/** The anonymous user is that of MQTT, and that of AMQP 1.0 if its mechanism is offered. STOMP has keys of its own. */
function convertAnonymous(conf: ConfSettings, isOffered: boolean): void {
  const [user, password] = [conf.take('anonymous_login_user'), conf.take('anonymous_login_pass')];
  if (password?.value.startsWith('encrypted:') === true)
    conf.warn(password, 'it has no effect; a node of Warren does not decrypt values');
  else if (password !== undefined) conf.set('mqttAnonymousPassword', password.value, password);
  if (user !== undefined) {
    const name = user.value === 'none' ? '' : user.value;
    conf.set('auth.anonymousUser', isOffered ? name : '', user);
    conf.set('mqttAnonymousUser', name, user);
  }
  const allowed = conf.take('mqtt.allow_anonymous');
  if (allowed === undefined || allowed.value === 'true') return;
  if (allowed.value !== 'false') conf.warn(allowed, 'it must be true or false; the node uses false');
  conf.set('mqttAnonymousUser', '', allowed);
}

function convertFirstUser(conf: ConfSettings): void {
  const password = conf.take('default_pass');
  if (password?.value.startsWith('encrypted:') === true) {
    refuse(
      password,
      'a node of Warren does not decrypt values; write the password itself, or $(<FILE) with the name of its file',
    );
  }
  if (password !== undefined) conf.set('defaultPassword', password.value, password);
  for (const [key, path] of [
    ['default_user', 'defaultUser'],
    ['default_vhost', 'defaultVhost'],
  ] as const) {
    const line = conf.take(key);
    if (line !== undefined) conf.set(path, line.value, line);
  }
  const tags = conf.takeAll('default_user_tags');
  const administrator = tags.find(({ words }) => words[1] === 'administrator');
  if (tags.length > 0 && administrator?.value !== 'true') {
    refuse(administrator ?? tags[0]!, 'the first user of Warren is an administrator');
  }
  for (const line of conf.takeAll('default_permissions')) {
    if (line.value !== '.*') refuse(line, 'the first user of Warren has all permissions');
  }
}

/** `guest` stays among them unless the file says otherwise, also if it names others. */
function convertLoopbackUsers(conf: ConfSettings): void {
  const none = conf.take(USERS);
  if (conf.isMounted && none === undefined && !conf.hasSection(USERS)) return;
  if (none !== undefined && none.value !== 'none') refuse(none, 'it must be none, or a user must follow the key');
  const users = new Set(none === undefined ? ['guest'] : []);
  for (const line of conf.takeAll(USERS)) {
    const change = isOn(line) ? 'add' : 'delete';
    if (none === undefined) users[change](line.words[1]!);
  }
  conf.set('loopbackUsers', [...users]);
}

/** A method can check the password (`authn`) while another one has the rights of its users (`authz`). */
function convertBackends(conf: ConfSettings): void {
  const chain = conf.takeAll('auth_backends').map(line => ({ line, authn: line, authz: line }));
  const places = new Set(
    conf.rest().flatMap(({ words: [section, place] }) => (section === 'auth_backends' ? place! : [])),
  );
  for (const place of places) {
    const [authn, authz] = ['authn', 'authz'].map(part => conf.take(`auth_backends.${place}.${part}`));
    const line = authn ?? authz;
    if (line !== undefined) chain.push({ line, authn: authn ?? line, authz: authz ?? line });
  }
  if (chain.length === 0) return;
  const placeOf = ({ line }: { readonly line: ConfLine }): number => Number(line.words[1]);
  const order = chain
    .sort((a, b) => placeOf(a) - placeOf(b))
    .map(({ authn, authz }) => {
      const [method, rights] = [methodOf(authn), methodOf(authz)];
      if (method === 'ldap' && rights === 'internal') conf.set('ldap.rights', 'users', authz);
      else if (method !== rights) refuse(authz, `users of ${method} have their rights there`);
      return method;
    });
  conf.set('auth.order', [...new Set(order)], chain[0]!.line);
}

/** A node has one list of methods for all protocols, so a list for HTTP must be the same. */
function checkHttpBackends(conf: ConfSettings): void {
  const lines = (section: string): ConfLine[] => conf.rest().filter(({ key }) => key.startsWith(`${section}.`));
  const listOf = (section: string): string =>
    lines(section)
      .map(({ key, value }) => `${key.slice(section.length)} ${BACKENDS.get(value) ?? value}`)
      .sort()
      .join();
  const section = 'http_dispatch.auth_backends';
  const isSame = listOf(section) === (listOf('auth_backends') || '.1 internal');
  const [first] = lines(section).map(({ key }) => conf.take(key));
  if (first === undefined || (isSame && !conf.isGiven('auth.order'))) return;
  refuse(first, 'the HTTP API and the web UI have the same login methods as the other protocols');
}

function methodOf(line: ConfLine): string {
  return (
    BACKENDS.get(line.value) ??
    refuse(line, `a node of Warren has the methods ${[...new Set(BACKENDS.values())].join(', ')}`)
  );
}

const NAMES: Readonly<Record<string, string>> = {
  distinguished_name: 'distinguishedName',
  common_name: 'commonName',
  dns: 'dns',
  email: 'email',
  uri: 'uri',
};

/** Converts the part of a client's certificate that contains the user's name. */
function convertCertificateNames(conf: ConfSettings): void {
  const from = conf.take('ssl_cert_login_from');
  const kind = conf.take('ssl_cert_login_san_type');
  const index = conf.take('ssl_cert_login_san_index');
  if (from === undefined) return;
  const isAlternative = ['subject_alternative_name', 'subject_alt_name'].includes(from.value);
  const line = isAlternative ? (kind ?? from) : from;
  const name = isAlternative ? (kind?.value ?? 'dns') : from.value;
  if (NAMES[name] === undefined || (isAlternative && index !== undefined && index.value !== '0')) {
    refuse(NAMES[name] === undefined ? line : index!, 'a node of Warren does not read this name of a certificate');
  }
  conf.set('tls.userFrom', NAMES[name], line);
}

import { describe, expect, it } from 'vitest';
import { readConf } from '../../../../src/node/config/conf-files.ts';
import { EVERYWHERE } from '../../../../src/node/config/conf-listeners.ts';
import { convertRabbitmqConf } from '../../../../src/node/config/rabbitmq-conf.ts';

const GIB = 1024 ** 3;

function convert(text: string, given: readonly string[] = []) {
  const lines = readConf([{ path: 'x.conf', text }], {});
  return convertRabbitmqConf(lines, { isGiven: path => given.includes(path), memoryBytes: 4 * GIB });
}
const settingsOf = (text: string, given?: readonly string[]) => convert(text, given).document;
const refusal = (text: string): string => {
  try {
    convert(text);
  } catch (error) {
    return (error as Error).message;
  }
  return 'none';
};

const CERTIFICATE = 'ssl_options.certfile = c.pem\nssl_options.keyfile = k.pem\n';

describe('the listeners of a rabbitmq.conf', () => {
  const placesOf = (text: string, given?: readonly string[]) => settingsOf(text, given)['listen.addresses'];

  it.each([
    ['', { amqp: [`${EVERYWHERE}:5672`] }],
    ['listeners.tcp.default = 5673', { amqp: [`${EVERYWHERE}:5673`] }],
    ['listeners.tcp.1 = 0.0.0.0:5672', { amqp: ['0.0.0.0:5672'] }],
    ['listeners.tcp.1 = 127.0.0.1:5672\nlisteners.tcp.2 = ::1:5672', { amqp: ['127.0.0.1:5672', '::1:5672'] }],
    ['listeners.tcp.1 = 5672\nlisteners.tcp.x = 5673', { amqp: [`${EVERYWHERE}:5672`, `${EVERYWHERE}:5673`] }],
    [
      `${CERTIFICATE}listeners.tcp.local = 127.0.0.1:5672\nlisteners.ssl.net = 10.0.0.5:5671`,
      { amqp: ['127.0.0.1:5672'], amqpTls: ['10.0.0.5:5671'] },
    ],
    ['listeners.tcp = none\nmanagement.tcp.ip = 10.0.0.5', { management: ['10.0.0.5:15672'] }],
    ['listeners.tcp = none\nweb_mqtt.tcp.listener = 127.0.0.1:15675', { mqttWeb: ['127.0.0.1:15675'] }],
  ])('%j are open at their own addresses', (text, places) => {
    expect(placesOf(text)).toEqual(places);
  });

  it('have no port without TLS beside one that needs it, as in RabbitMQ', () => {
    expect(settingsOf(`${CERTIFICATE}management.ssl.port = 15671`)).toMatchObject({
      'listen.managementPort': 'off',
      'listen.addresses': { managementTls: [`${EVERYWHERE}:15671`] },
    });
    const old = `${CERTIFICATE}management.listener.port = 15671\nmanagement.listener.ssl = true`;
    expect(settingsOf(old)).toMatchObject({ 'listen.managementPort': 'off' });
    expect(settingsOf(old)['listen.addresses']).not.toHaveProperty('management');
    expect(settingsOf(CERTIFICATE)).toMatchObject({ 'listen.amqpTlsPort': 'off' });
  });

  it('demand a PROXY header from all addresses, unless the load balancers are listed', () => {
    const text = 'proxy_protocol = true\nmqtt.proxy_protocol = false\nweb_stomp.proxy_protocol = true';
    expect(settingsOf(text)).toMatchObject({
      'listen.proxies': ['0.0.0.0/0', '::/0'],
      'listen.proxiedPorts': ['amqp', 'stompWeb'],
    });
    expect(settingsOf(text, ['listen.proxies'])).toEqual(settingsOf(''));
    expect(convert('proxy_protocol = false')).toEqual(convert(''));
  });

  it('give way to the environment', () => {
    expect(placesOf('listeners.tcp.1 = 5673', ['listen.amqpPort'])).toBeUndefined();
    expect(placesOf('listeners.tcp.1 = 5673', ['listen.host'])).toEqual({ amqp: ['5673'] });
    expect(placesOf('listeners.tcp.1 = 10.0.0.5:5673', ['listen.host'])).toEqual({ amqp: ['10.0.0.5:5673'] });
  });

  it.each([
    ['listeners.tcp.1 = localhost:5672', /line 1 of x\.conf, listeners\.tcp\.1 = localhost:5672: it must be a port/],
    ['listeners.tcp.1 = 70000', /it must be a port/],
    ['listeners.ssl.1 = 5671', /a port with TLS needs ssl_options\.certfile/],
    ['proxy_protocol = yes', /it must be true or false/],
  ])('are refused if the node cannot open them: %j', (text, error) => {
    expect(refusal(text)).toMatch(error);
  });
});

describe('the TLS options of a rabbitmq.conf', () => {
  const MUTUAL = `${CERTIFICATE}ssl_options.cacertfile = a.pem\nssl_options.verify = verify_peer # mutual TLS\n`;

  it('decide which clients need a certificate', () => {
    const auth = (text: string) => settingsOf(text)['tls.clientCertificates'];
    expect(auth(`${CERTIFICATE}ssl_options.cacertfile = a.pem`)).toBe('none');
    expect(auth(MUTUAL)).toBe('accepted');
    expect(auth(`${MUTUAL}ssl_options.fail_if_no_peer_cert = true`)).toBe('required');
    const page = `${MUTUAL}ssl_options.fail_if_no_peer_cert = true\nmanagement.ssl.port = 15671\n`;
    expect(settingsOf(page)).toMatchObject({
      'tls.clientCertificates': 'required',
      'tls.httpClientCertificates': 'none',
    });
    const both = `${page}management.ssl.cacertfile = a.pem\nmanagement.ssl.verify = verify_peer`;
    expect(settingsOf(both)['tls.httpClientCertificates']).toBe('accepted');
  });

  it('limit versions and ciphers', () => {
    const text = 'ssl_options.versions.1 = tlsv1.3\nssl_options.versions.2 = tlsv1.2\nssl_options.ciphers.1 = A\n';
    expect(settingsOf(text)).toMatchObject({ 'tls.versionMin': '1.2', 'tls.ciphers': ['A'] });
    expect(settingsOf('ssl_options.versions.1 = tlsv1.3')).toMatchObject({ 'tls.versionMin': '1.3' });
    const old = convert('ssl_options.versions.1 = tlsv1.1\nssl_options.versions.2 = tlsv1.2');
    expect([old.document['tls.versionMin'], old.warnings]).toEqual([
      '1.2',
      [expect.stringContaining('a node of Warren accepts TLS 1.2 and 1.3 only')],
    ]);
  });

  it.each([
    ['ssl_options.verify = verify_pear', /it must be verify_peer or verify_none/],
    ['ssl_options.fail_if_no_peer_cert = true', /it needs ssl_options\.verify = verify_peer/],
    [`${CERTIFICATE}ssl_options.verify = verify_peer`, /it needs ssl_options\.cacertfile/],
    [
      'ssl_options.password = geheim\nmanagement.ssl.password = other',
      /^line 2 of x\.conf, management\.ssl\.password: /,
    ],
    ['ssl_options.crl_check = true', /reads no lists of revoked certificates/],
    ['ssl_option.verify = verify_peer', /there is no such setting; did you mean ssl_options\?/],
    [
      `${CERTIFICATE}management.ssl.certfile = other.pem`,
      /one such file for all ports, and ssl_options\.certfile names/,
    ],
  ])('are never dropped: %j', (text, error) => {
    expect(refusal(text)).toMatch(error);
  });
});

describe('the logins of a rabbitmq.conf', () => {
  it('let guest in from everywhere only if the file says so', () => {
    const users = (text: string) => settingsOf(text).loopbackUsers;
    expect(users('')).toEqual(['guest']);
    expect(users('loopback_users.guest = true  # only from here')).toEqual(['guest']);
    expect(users('loopback_users.ada = true')).toEqual(['guest', 'ada']);
    expect(users('loopback_users.guest = false')).toEqual([]);
    expect(users('loopback_users = none')).toEqual([]);
    expect(refusal('loopback_users.guest = yes')).toMatch(/it must be true or false/);
  });

  it('have the order of their numbers, and methods with the rights of stored users', () => {
    expect(settingsOf('auth_backends.2 = internal\nauth_backends.1 = ldap')['auth.order']).toEqual([
      'ldap',
      'internal',
    ]);
    const split = 'auth_backends.1.authn = ldap\nauth_backends.1.authz = internal\nauth_backends.2 = internal';
    expect(settingsOf(split)).toMatchObject({ 'auth.order': ['ldap', 'internal'], 'ldap.rights': 'users' });
    expect(settingsOf('auth_backends.1 = internal\nauth_ldap.servers.1 = x')).not.toHaveProperty('ldap.servers');
  });

  it('read names from certificates', () => {
    const from = (text: string) => settingsOf(text)['tls.userFrom'];
    expect(from('ssl_cert_login_from = common_name')).toBe('commonName');
    expect(from('ssl_cert_login_from = subject_alternative_name\nssl_cert_login_san_type = email')).toBe('email');
  });

  it.each([
    ['default_pass = encrypted:AAAA', /^line 1 of x\.conf, default_pass: a node of Warren does not decrypt values/],
    ['default_user_tags.monitoring = true', /the first user of Warren is an administrator/],
    ['default_permissions.write = ^$', /the first user of Warren has all permissions/],
    ['auth_backends.1 = http', /auth_backends\.1 = http: a node of Warren has the methods internal, ldap, oauth2/],
    ['auth_mechanisms.1 = EXTERNAL', /a node of Warren always accepts passwords/],
    ['ssl_cert_login_from = subject_alternative_name\nssl_cert_login_san_type = ip', /does not read this name/],
    ['credential_validator.min_length = 12', /no such setting/],
    ['management.disable_basic_auth = true', /no such setting/],
    ['prometheus.authentication.enabled = true', /no such setting/],
  ])('are refused if they would be others: %j', (text, error) => {
    expect(refusal(text)).toMatch(error);
  });
});

describe('a number in a rabbitmq.conf', () => {
  it.each([
    ['channel_max = 0', 'channelMax', 65_535],
    ['frame_max = 128KB', 'frameBytesMax', 131_072],
    ['frame_max = 0', 'frameBytesMax', 1_048_576],
    ['connection_max = infinity', 'connectionsMax', 1_000_000],
    ['vm_memory_high_watermark.relative = 0.6', 'memoryHighWatermarkPercent', 60],
    ['vm_memory_high_watermark.absolute = 1GiB', 'memoryBytesMax', GIB],
    ['disk_free_limit.absolute = 50mb', 'diskFreeBytesMin', 50_000_000],
    ['disk_free_limit.relative = 1.5', 'diskFreeBytesMin', 6 * GIB],
  ])('has its meaning: %j', (text, path, value) => {
    const { document, warnings } = convert(text);
    expect([document[path], warnings]).toEqual([value, []]);
  });

  it.each([
    ['initial_frame_max = 4096', 'initialFrameBytesMax', 8_192],
    ['max_message_size = 536870912', 'messageBytesMax', 134_217_728],
    ['auth_backends.1 = ldap\nauth_ldap.timeout = 1', 'ldap.timeoutMs', 100],
    ['cluster_name = rabbit@shop.example', 'clusterName', 'rabbit-shop.example'],
    ['log.console.level = none', 'log.level', 'error'],
    ['log.level = notice', 'log.level', 'info'],
  ])('or a name becomes the nearest one, with a warning: %j', (text, path, value) => {
    const { document, warnings } = convert(text);
    expect([document[path], warnings.length]).toEqual([value, 1]);
  });

  it('is refused if it is none', () => {
    expect(refusal('consumer_timeout = undefined')).toMatch(/it must be a number or a size/);
  });
});

it('keys without an equivalent are named', () => {
  const text =
    'collect_statistics_interval = 30000\nmanagement.tcp.compress = true\nhandshake_timeout = 60\nmqtt.vhost = /';
  expect(convert(text).ignored).toEqual([
    'collect_statistics_interval',
    'management.tcp.compress',
    'handshake_timeout',
  ]);
});

it.each([600, 0])('heartbeat = %i is the interval that clients are offered', seconds => {
  const { document, ignored } = convert(`heartbeat = ${seconds}\ntcp_listen_options.keepalive = true`);
  expect([document.heartbeatSeconds, ignored]).toEqual([seconds, []]);
});

it.each([
  ['trust_store.directory = /certificates', 'accepts all certificates of its authority'],
  ['trust_store.refresh_interval = 30', 'in another way, and then remove the line'],
  ['trust_stor.directory = /certificates', 'did you mean trust_store?'],
  ['mqtt.ssl_cert_client_id_from = subject_alternative_name', "does not compare a client's id"],
  [
    'auth_backends.1 = ldap\nauth_backends.2 = internal\nhttp_dispatch.auth_backends.1 = internal',
    'the same login methods',
  ],
  ['default_queue_type = stream', 'it must be'],
  ['mqtt.prefetch = many', 'it must be a whole number'],
  ['stomp.default_nack_requeue = no', 'it must be true or false'],
  ['stream.proxy_protocol = yes', 'it must be true or false'],
  ['stream.listeners.tcp = 5552', 'it must be none'],
  ['stream.listeners.tcp.1 = here', 'must be a port'],
  ['stream.listeners.ssl.1 = 5551', 'needs ssl_options.certfile'],
])('refuses a protection that the node cannot give, or a wrong value: %j', (text, reason) => {
  expect(() => convert(text)).toThrow(reason);
});

it.each([
  'auth_backends.1 = ldap\nhttp_dispatch.auth_backends.1 = rabbit_auth_backend_ldap',
  'http_dispatch.auth_backends.1 = internal',
])('the HTTP API may have the login methods of the other protocols: %j', text => {
  expect(convert(text)).toMatchObject({ ignored: [], warnings: [] });
});

it('warns of an encrypted password for anonymous logins', () => {
  expect(convert('anonymous_login_pass = encrypted:AAAA')).toMatchObject({
    document: settingsOf(''),
    warnings: [expect.stringContaining('no effect')],
  });
});

it('the anonymous user is that of MQTT, and of AMQP 1.0 if its mechanism is listed', () => {
  const users = (text: string) =>
    ['auth.anonymousUser', 'mqttAnonymousUser', 'stompAnonymousUser'].map(path => settingsOf(text)[path]);
  expect(users('anonymous_login_user = ada')).toEqual(['ada', 'ada', undefined]);
  expect(users('anonymous_login_user = none')).toEqual(['', '', undefined]);
  expect(users('anonymous_login_user = ada\nauth_mechanisms.1 = PLAIN')).toEqual(['', 'ada', undefined]);
  expect(users('anonymous_login_user = ada\nmqtt.allow_anonymous = False')).toEqual(['ada', '', undefined]);
});

it.each([
  ['stomp.default_nack_requeue = False', { stompNackRequeue: 'false' }],
  ['mqtt.prefetch = 0', { mqttPrefetch: 65_535 }],
  ['default_queue_type = rabbit_quorum_queue', { defaultQueueType: 'quorum' }],
  ['mqtt.max_session_expiry_interval_seconds = infinity', { mqttSessionExpirySeconds: 315_360_000 }],
])('a value may have another spelling: %j', (text, settings) => {
  expect(settingsOf(text)).toMatchObject(settings);
});

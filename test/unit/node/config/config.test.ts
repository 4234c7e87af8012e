import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { canonicalName } from '../../../../src/broker/access/directory/distinguished-name.ts';
import { USER_NAME } from '../../../../src/broker/access/directory/user-pattern.ts';
import { OPTIONS, parseConfig } from '../../../../src/node/config/config.ts';
import { samplesIn } from '../../../harness/documents/samples.ts';

const loopbackUsers = (given: unknown, environment: Record<string, string> = {}) => {
  const parsed = parseConfig(given, environment);
  return parsed.ok ? parsed.value.loopbackUsers : parsed.error;
};

it('keeps guest to the machine itself, or whomever the configuration names', () => {
  expect(loopbackUsers({})).toEqual(['guest']);
  expect(loopbackUsers({ loopbackUsers: ['a', 'b'] })).toEqual(['a', 'b']);
  expect(loopbackUsers({ loopbackUsers: [] })).toEqual([]);
  expect(loopbackUsers({}, { WARREN_LOOPBACK_USERS: 'a, b' })).toEqual(['a', 'b']);
  // Programs for RabbitMQ's image log in as guest from everywhere.
  expect(loopbackUsers({}, { RABBITMQ_DEFAULT_PASS: 'guest' })).toEqual([]);
  expect(loopbackUsers({ loopbackUsers: ['guest'] }, { RABBITMQ_DEFAULT_PASS: 'guest' })).toEqual(['guest']);
  expect(loopbackUsers({ loopbackUsers: 7 })).toMatch(/loopbackUsers.*list of names/);
});

it.each([
  ['one other node', { peers: 'other=a:1', listen: { clusterAddress: 'b:1' } }],
  ['two nodes', { peers: 'warren-0=a:1,other=b:1' }],
  ['a standby', { standby: true }],
  ['a second secret', { secondSecret: 'sixteen characters' }],
])('needs a secret of 16 characters for %s', (_, given) => {
  for (const secret of ['', 'x'.repeat(15)])
    expect(parseConfig({ ...given, secret }, {})).toEqual({
      ok: false,
      error: expect.stringMatching(/"secret".* 16 /),
    });
  expect(parseConfig({ ...given, secret: 'x'.repeat(16) }, {}).ok).toBe(true);
});

it('listens for AMQP at the addresses given for it', () => {
  const amqpHosts = (environment: Record<string, string>) => {
    const parsed = parseConfig({}, environment);
    return parsed.ok ? parsed.value.listen.amqpHosts : parsed.error;
  };
  expect(amqpHosts({})).toEqual([]);
  expect(amqpHosts({ WARREN_LISTEN_AMQP_HOSTS: '127.0.0.1,::1' })).toEqual(['127.0.0.1', '::1']);
});

describe('a key that is not where it belongs', () => {
  const errorOf = (given: unknown, environment: Record<string, string> = {}) => {
    const parsed = parseConfig(given, environment);
    return parsed.ok ? undefined : parsed.error;
  };

  it.each<[string, unknown, string]>([
    ['without its section', { amqpPort: 1 }, 'unknown configuration key "amqpPort"; did you mean listen.amqpPort?'],
    ['in a wrong section', { tls: { Level: 'x' } }, 'unknown configuration key "tls.Level"; did you mean log.level?'],
    ['misspelt', { nodename: 'a' }, 'unknown configuration key "nodename"; did you mean nodeName?'],
    ['unheard of', { colour: 1 }, 'unknown configuration key "colour"; warren help configuration lists all settings'],
    [
      'a value',
      { log: 'debug' },
      '"log" is "debug"; it must hold keys of its own, for example log: { level: "debug" }',
    ],
  ])('is named in one sentence: %s', (_, given, sentence) => {
    expect(errorOf(given)).toBe(sentence);
  });

  it('may be a variable, or peers that are no list', () => {
    expect(errorOf({}, { WARREN_AMQP_PORT: '1' })).toBe(
      'unknown environment variable WARREN_AMQP_PORT; did you mean WARREN_LISTEN_AMQP_PORT?',
    );
    expect(errorOf({ peers: { a: 'localhost:25672' } })).toMatch(/^"peers" must be a list of {name, address}/);
  });

  it('is none if its section is empty', () => {
    expect(errorOf({ listen: null, log: {}, tls: undefined })).toBeUndefined();
    expect(errorOf(null)).toBeUndefined();
    expect(errorOf(['nodeName'])).toMatch(/must hold keys and values/);
  });
});

it('tells of every option what it may be', () => {
  const wanted = (path: string) => OPTIONS.find(option => option.path === path)?.wanted;
  expect(wanted('listen.mqttPort')).toBe('a whole number from 0 to 65535, or off');
  expect(wanted('tls.nodes')).toBe('one of off, secret, offered, required');
  expect(wanted('stompTrailingLineFeed')).toBe('true or false');
  for (const { path, fallback, parse } of OPTIONS) expect([path, parse(fallback)]).toEqual([path, fallback]);
});

it('reads where tokens come from', () => {
  const auth = { order: ['oauth2', 'internal'] };
  const oauth2 = { resourceServerId: 'mq', issuer: 'https://i.example/realms/a' };
  const read = (given: object, environment: Record<string, string> = {}) => {
    const parsed = parseConfig(given, environment);
    return parsed.ok ? parsed.value.oauth2 : parsed.error;
  };
  expect(read({ auth, oauth2 })).toMatchObject({ scopePrefix: 'mq.', verifyAud: true, preferredUsernameClaims: [] });
  const scopeAliases = { dev: ['mq.read:*/*', 'mq.write:*/*'], 'a.b': 'mq.tag:monitoring' };
  expect(read({ auth, oauth2: { ...oauth2, scopeAliases, scopePrefix: '', verifyAud: false } })).toMatchObject({
    scopeAliases: new Map([
      ['dev', ['mq.read:*/*', 'mq.write:*/*']],
      ['a.b', ['mq.tag:monitoring']],
    ]),
    scopePrefix: '',
    verifyAud: false,
  });
  const variables = { WARREN_OAUTH2_SIGNING_KEYS: 'k=/a b.pem, l=/c.pem', WARREN_AUTH_ORDER: 'oauth2' };
  expect(read({ oauth2 }, variables)).toMatchObject({
    signingKeys: new Map([
      ['k', '/a b.pem'],
      ['l', '/c.pem'],
    ]),
  });
  expect(read({ oauth2 })).toMatch(/need oauth2 in "auth.order"/);
  expect(read({ auth })).toMatch(/set "oauth2.resourceServerId"/);
  expect(read({ auth: { order: ['kerberos'] } })).toMatch(/must list some of internal, ldap, oauth2/);
  expect(read({ auth, oauth2: { resourceServerId: 'mq' } })).toMatch(/set "oauth2.issuer"/);
  expect(read({ auth, oauth2: { ...oauth2, issuer: 'http://i.example' } })).toMatch(/must begin with https/);
  expect(read({ auth, oauth2: { ...oauth2, issuer: 'http://127.0.0.1:8080/realms/a' } })).toBeTypeOf('object');
  expect(read({ auth, oauth2: { ...oauth2, algorithms: ['none'] } })).toMatch(
    /"oauth2.algorithms" must be some of RS256/,
  );
  expect(read({ auth, oauth2: { ...oauth2, signingKeys: { k: 7 } } })).toMatch(/must be a map of names to strings/);
});

it('reads where the directory is, and does not send passwords in clear', () => {
  const auth = { order: ['ldap', 'internal'] };
  const group = 'cn=Traders,ou=groups,dc=example';
  const ldap = {
    servers: ['ldap1.example', 'ldap2.example'],
    useStartTls: true,
    userDnPattern: `uid=${USER_NAME},ou=people,dc=example`,
    groupLookupBase: 'ou=groups,dc=example',
    groups: { [group]: 'traders' },
  };
  const read = (more: object, environment: Record<string, string> = {}) => {
    const parsed = parseConfig({ auth, ldap: { ...ldap, ...more } }, environment);
    return parsed.ok ? parsed.value.ldap : parsed.error;
  };
  const groups = new Map([[canonicalName(group), 'traders']]);
  expect(read({})).toMatchObject({ port: 389, groups, rights: 'groups', dnLookupBind: { userDn: '', password: '' } });
  expect(read({ useStartTls: false, useTls: true })).toMatchObject({ port: 636 });
  expect(read({ groups: {} }, { WARREN_LDAP_GROUPS: JSON.stringify({ [group]: 'traders' }) })).toMatchObject({
    groups,
  });
  expect(read({ useStartTls: false })).toMatch(/passwords would be sent to ldap1.example without encryption/);
  expect(read({ useStartTls: false, servers: ['localhost', '127.0.0.1', '::1'] })).toBeTypeOf('object');
  expect(read({ useStartTls: false, servers: ['localhost', '10.0.0.1'] })).toMatch(/sent to 10.0.0.1/);
  expect(read({ useTls: true })).toMatch(/exclude each other/);
  expect(read({ servers: ['ldaps://ldap1.example'] })).toMatch(/must be a host name alone/);
  expect(read({ servers: ['ldap1.example:389'] })).toMatch(/must be a host name alone/);
  expect(read({ servers: [] })).toMatch(/set "ldap.servers"/);
  expect(read({ userDnPattern: 'uid=alice' })).toMatch(/must be a string that contains/);
  expect(read({ userDnPattern: `${USER_NAME}@example.com` })).toMatch(/set "ldap.dnLookupAttribute"/);
  expect(read({ dnLookupAttribute: 'mail' })).toMatch(/needs "ldap.dnLookupBase"/);
  expect(read({ dnLookupBind: { userDn: 'cn=reader' } })).toMatch(/belong together/);
  expect(read({ groups: {} })).toMatch(/"ldap.groups" is empty/);
  expect(read({ groups: { traders: 'traders' } })).toMatch(/must be distinguished names/);
  expect(read({ groupLookupBase: '' })).toMatch(/set "ldap.groupLookupBase"/);
  expect(read({ groups: {}, rights: 'users' })).toBeTypeOf('object');
  const unused = parseConfig({ ldap }, {});
  expect(!unused.ok && unused.error).toMatch(/need ldap in "auth.order"/);
});

it.each([...samplesIn('yaml')].filter(([place]) => /^docs\/operate\/(oauth2|ldap)\.md/.test(place)))(
  'takes what %s shows',
  (_, sample) => {
    expect(parseConfig(parse(sample), {})).toMatchObject({ ok: true });
  },
);

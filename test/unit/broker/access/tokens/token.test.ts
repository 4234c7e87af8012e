import { describe, expect, it } from 'vitest';
import type { Claims } from '../../../../../src/broker/access/tokens/claims.ts';
import { findRefusal, readToken, type TokenRules } from '../../../../../src/broker/access/tokens/token.ts';

const RULES: TokenRules = {
  issuer: '',
  resourceServerId: 'rabbitmq',
  resourceServerType: 'rabbitmq-type',
  scopePrefix: 'rabbitmq.',
  scopeAliases: new Map(),
  additionalScopesKey: '',
  preferredUsernameClaims: [],
  verifyAud: true,
};

const scopesOf = (claims: Claims, rules: Partial<TokenRules> = {}): string[] =>
  [...readToken(claims, { ...RULES, ...rules }).scopes].sort();

/** The cases of RabbitMQ's `unit_SUITE`, with the same answers. */
describe('scopes are found', () => {
  const uma = (...scopes: unknown[]): Claims => ({
    authorization: {
      permissions: scopes.map(found => ({ rsname: 'x', ...(found === undefined ? {} : { scopes: found }) })),
    },
  });
  const paths = 'authorization.permissions.scopes realm_access.roles resource_access.account.roles';
  const elsewhere = { additionalScopesKey: 'auth', scopePrefix: '' };
  const inside = (path: string) => ({ additionalScopesKey: path, scopePrefix: '' });
  const custom = { additionalScopesKey: 'custom', scopePrefix: 'rabbitmq.resource.' };

  it.each<[string, Claims, Partial<TokenRules>, string[]]>([
    ['nowhere', {}, {}, []],
    [
      'in a text',
      { scope: 'foo rabbitmq.bar bar.foo one.two foobar rabbitmq.other.third' },
      {},
      ['bar', 'other.third'],
    ],
    ['in a list', { scope: ['rabbitmq.b', 'rabbitmq.a', 'rabbitmq.a', 7] }, {}, ['a', 'b']],
    ['without a prefix', { scope: ['foo', 'foo.bar'] }, { scopePrefix: '' }, ['foo', 'foo.bar']],
    [
      'with another prefix',
      { scope: ['p::foo', 'foo.bar', 'p::other.third'] },
      { scopePrefix: 'p::' },
      ['foo', 'other.third'],
    ],
    [
      'in Keycloak permissions',
      uma(['rabbitmq.read:*/*'], ['rabbitmq.write:v/*'], ['other.read:v/*']),
      {},
      ['read:*/*', 'write:v/*'],
    ],
    ['in a text of them', uma('rabbitmq.read:*/*', ['unknown'], undefined), {}, ['read:*/*']],
    ['in no permissions', uma(), {}, []],
    [
      'in roles of a realm',
      { realm_access: { roles: ['rabbitmq.read:a/*'] } },
      { additionalScopesKey: paths },
      ['read:a/*'],
    ],
    [
      'in roles of a client',
      { resource_access: { account: { roles: ['rabbitmq.read:b/*'] } }, ...uma(['rabbitmq.write:b/*']) },
      { additionalScopesKey: paths },
      ['read:b/*', 'write:b/*'],
    ],
    ['behind a path', { auth: { permission: 'role1' } }, inside('auth.permission'), ['role1']],
    [
      'in a list behind it',
      { auth: { permission: ['role1', 'role2'] } },
      inside('auth.permission'),
      ['role1', 'role2'],
    ],
    ['in a text behind it', { auth: { permission: 'role1 role2' } }, inside('auth.permission'), ['role1', 'role2']],
    ['under the own name', { auth: { rabbitmq: ['role1', 'role2'] } }, elsewhere, ['rabbitmq.role1', 'rabbitmq.role2']],
    ['in a text there', { auth: { rabbitmq: 'role1 role2' } }, elsewhere, ['rabbitmq.role1', 'rabbitmq.role2']],
    [
      'in lists of lists',
      { auth: [{ permission: [{ scopes: ['role1'] }] }, { permission: [{ scopes: 'role2' }] }, 'x'] },
      inside('auth.permission.scopes'),
      ['role1', 'role2'],
    ],
    ['behind no such path', { auth: { permission: ['role1'] } }, inside('auth.permission2 auth2.permission'), []],
    ['behind no own claim', { auth: {} }, inside('auth.constructor.name'), []],
    [
      'as a text with a longer prefix',
      { custom: 'rabbitmq.resource.read:*/* rabbitmq.resource-read' },
      custom,
      ['read:*/*'],
    ],
    ['as a list with it', { custom: ['rabbitmq.resource.read:*/*', 'rabbitmq2.resource-read'] }, custom, ['read:*/*']],
    [
      'by name with it',
      { custom: { rabbitmq: ['resource.read:*/*', 'resource-read'], rabbitmq3: ['resource.write:*/*'] } },
      custom,
      ['read:*/*'],
    ],
    ['in the empty text', { custom: '' }, custom, []],
    [
      'by an alias',
      { scope: 'developer other', claims: ['operator'] },
      {
        additionalScopesKey: 'claims',
        scopeAliases: new Map([
          ['developer', ['rabbitmq.read:vhost/one', 'rabbitmq.write:vhost/two']],
          ['operator', ['rabbitmq.tag:management']],
          ['nobody', ['rabbitmq.configure:*/*']],
        ]),
      },
      ['read:vhost/one', 'tag:management', 'write:vhost/two'],
    ],
    [
      'with claims in them',
      { sub: 'bob', n: 1, scope: 'rabbitmq.read:{vhost}/q-{sub} rabbitmq.read:*/{n}' },
      {},
      ['read:{vhost}/q-bob'],
    ],
    ['with claims that are no patterns', { sub: '*/x', scope: 'rabbitmq.read:*/{sub}' }, {}, ['read:*/%2A%2Fx']],
  ])('%s', (_, claims, rules, expected) => {
    expect(scopesOf(claims, rules)).toEqual(expected);
  });
});

describe('rich authorization requests', () => {
  const asked = (locations: unknown, actions: unknown, type = 'rabbitmq-type') => ({ type, locations, actions });

  it.each<[string, unknown, string[]]>([
    ['for this cluster', [asked(['cluster:rabbitmq'], ['read'])], ['read:*/*/*']],
    ['for others', [asked(['cluster:finance/vhost:a'], ['read']), asked(['cluster:rabbitmq-2'], ['read'])], []],
    [
      'for all clusters',
      [asked(['cluster:rabbit*'], ['read']), asked(['cluster:*'], ['write'])],
      ['read:*/*/*', 'write:*/*/*'],
    ],
    [
      'of another type',
      [asked(['cluster:rabbitmq'], ['read'], 'unknown'), asked(['cluster:rabbitmq'], ['read'], '')],
      [],
    ],
    ['without actions', [asked(['cluster:rabbitmq'], ''), asked(['cluster:rabbitmq'], undefined)], []],
    ['without locations', [asked(undefined, ['read'])], []],
    ['with unknown actions', [asked(['cluster:rabbitmq'], ['read2', 'read'])], ['read:*/*/*']],
    [
      'for several places',
      [asked(['cluster:rabbitmq/vhost:a', 'cluster:rabbitmq/vhost:b', 'cluster:x'], ['read', 'write'])],
      ['read:a/*/*', 'read:b/*/*', 'write:a/*/*', 'write:b/*/*'],
    ],
    [
      'with tags',
      [asked(['cluster:rabbitmq/vhost:a', 'cluster:rabbitmq/vhost:b'], ['management', 'policymaker', 'management'])],
      ['tag:management', 'tag:policymaker'],
    ],
    ['in texts instead of lists', [asked('cluster:rabbitmq', 'read')], ['read:*/*/*']],
    ['for a queue', [asked(['cluster:rabbitmq/queue:b'], ['read'])], ['read:*/b/*']],
    ['for an exchange', [asked(['cluster:rabbitmq/exchange:b'], ['read'])], ['read:*/b/*']],
    ['for two names at once', [asked(['cluster:rabbitmq/queue:b/exchange:c'], ['read'])], []],
    ['for one name twice', [asked(['cluster:rabbitmq/queue:*/exchange:*'], ['read'])], ['read:*/*/*']],
    [
      'with everything, in any order',
      [asked(['x/cluster:rabbitmq/unknown:1/queue:*-invoice//routing-key:r-*/vhost:finance-*'], ['read'])],
      ['read:finance-*/*-invoice/r-*'],
    ],
    ['with empty values', [asked(['cluster:rabbitmq/queue:/vhost:/routing-key:r-*'], ['read'])], ['read:*/*/r-*']],
    ['that are none', [], []],
    ['that are no list', 'x', []],
  ])('%s', (_, authorization_details, expected) => {
    expect(scopesOf({ authorization_details })).toEqual(expected);
  });
});

it.each<[string[], Claims, string]>([
  [['user_name', 'email'], { user_name: 'a', email: 'b' }, 'a'],
  [['user_name', 'email'], { email: 'b' }, 'b'],
  [['email'], { email2: 'b' }, 'unknown'],
  [['email'], { email: 7, client_id: 'c' }, 'c'],
  [[], { client_id: 'c', sub: 's' }, 's'],
])('names the user by %j', (preferredUsernameClaims, claims, expected) => {
  expect(readToken(claims, { ...RULES, preferredUsernameClaims }).user).toBe(expected);
});

it('gives tags', () => {
  expect(readToken({ scope: 'rabbitmq.tag:management rabbitmq.tag: tag:administrator' }, RULES).tags).toEqual([
    'management',
  ]);
});

describe('a token counts', () => {
  const NOW_MS = 1_000_000_000;
  const good = { aud: 'rabbitmq', exp: 1_000_010, iss: 'https://i/' };

  it.each<[string, Claims, Partial<TokenRules>, RegExp | undefined]>([
    ['as it is', good, { issuer: 'https://i' }, undefined],
    ['for several', { ...good, aud: ['a', 'rabbitmq'] }, {}, undefined],
    ['for another audience', { ...good, aud: 'rabbitmq2' }, {}, /for "rabbitmq2"/],
    ['without an audience', { exp: good.exp }, {}, /for null/],
    ['for any audience', { ...good, aud: 'x' }, { verifyAud: false }, undefined],
    ['from this issuer', { ...good, iss: 'https://j' }, { issuer: 'https://i' }, /from the issuer "https:\/\/j"/],
    ['until it ends', { ...good, exp: 1_000_000 }, {}, /expired 0 s ago/],
    ['until a part of a second', { ...good, exp: 1_000_000.5 }, {}, /expired/],
    ['with an end', { aud: 'rabbitmq' }, {}, /no expiry time/],
    ['with a number as its end', { ...good, exp: '1000010' }, {}, /no expiry time/],
    ['when it has begun', { ...good, nbf: 1_000_031 }, {}, /begins in 31 s/],
    ['when clocks differ a little', { ...good, nbf: 1_000_030 }, {}, undefined],
    ['with a number as its begin', { ...good, nbf: 'x' }, {}, /start time/],
    ['with a short name', { ...good, sub: 'x'.repeat(256) }, {}, /name of more than 255 bytes/],
    [
      'with not too many scopes',
      { ...good, scope: Array.from({ length: 2_049 }, (_, i) => `rabbitmq.read:*/${i}`) },
      {},
      /2049 scopes/,
    ],
  ])('%s', (_, claims, rules, expected) => {
    const fault = findRefusal(claims, { ...RULES, ...rules }, NOW_MS);
    if (expected === undefined) expect(fault).toBeUndefined();
    else expect(fault).toMatch(expected);
  });
});

it.each([
  [1e300, 8.64e15],
  [-1e300, 0],
  ['1', Number.NaN],
])('takes %j for the end of a login that has one', (exp, expected) => {
  expect(readToken({ exp }, RULES).endsAtMs).toBe(expected);
});

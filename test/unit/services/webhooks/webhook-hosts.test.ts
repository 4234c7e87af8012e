import { describe, expect, it } from 'vitest';
import { parseHostEntry, WebhookHosts } from '../../../../src/services/webhooks/webhook-hosts.ts';

const at = (host: string, port = 443, isSecured = true) => ({ origin: host, isSecured, host, port });

const NOT_PUBLIC = [
  '0.0.0.0',
  '10.1.2.3',
  '100.64.0.1',
  '127.0.0.1',
  '127.9.9.9',
  '169.254.1.1',
  '172.16.0.1',
  '172.31.255.255',
  '192.168.1.1',
  '198.18.0.1',
  '224.0.0.1',
  '255.255.255.255',
  '::',
  '::1',
  '::ffff:127.0.0.1',
  '::ffff:7f00:1',
  '64:ff9b::a00:1',
  'fc00::1',
  'fd12::1',
  'fe80::1',
  'ff02::1',
  '2001:db8::1',
  '2002:7f00:1::1',
];

describe('without push.hosts', () => {
  it('no host may be called', () => {
    const hosts = new WebhookHosts([]);
    expect(hosts.refusalOf(at('hooks.example.com'))).toMatch(/allows no calls/);
    expect(hosts.refusalOf(at('127.0.0.1'))).toMatch(/allows no calls/);
  });
});

describe('*', () => {
  const hosts = new WebhookHosts(['*']);

  it.each(NOT_PUBLIC)('does not allow %s', address => {
    expect(hosts.allows(at('hooks.example.com'), address)).toBe(false);
    expect(hosts.refusalOf(at(address))).toMatch(/does not allow/);
  });

  it.each(['8.8.8.8', '172.32.0.1', '2600::1'])('allows %s', address => {
    expect(hosts.allows(at('hooks.example.com'), address)).toBe(true);
    expect(hosts.refusalOf(at(address))).toBeUndefined();
  });
});

describe('a name', () => {
  const hosts = new WebhookHosts(['*.bank.internal', 'Hooks.example.com', '10.0.0.7']);

  it.each([
    ['a.bank.internal', true],
    ['a.b.BANK.internal.', true],
    ['bank.internal', false],
    ['evilbank.internal', false],
    ['hooks.example.com', true],
    ['x.hooks.example.com', false],
    ['10.0.0.7', true],
    ['10.0.0.8', false],
  ])('is that of %s: %s', (host, isAllowed) => {
    expect(hosts.refusalOf(at(host)) === undefined).toBe(isAllowed);
  });

  it('may lead to private addresses, but not to those of a link', () => {
    const addresses = ['10.0.0.8', '127.0.0.1', '169.254.1.1', 'fe80::1'];
    expect(addresses.map(address => hosts.allows(at('a.bank.internal'), address))).toEqual([true, true, false, false]);
    expect(new WebhookHosts(['a.internal', '169.254.1.1']).allows(at('a.internal'), '169.254.1.1')).toBe(true);
  });
});

it.each([
  ['127.0.0.1:8443', [false, true, false, true]],
  ['https://127.0.0.1', [true, true, false, false]],
  ['HTTPS://127.0.0.1:8443', [false, true, false, false]],
  ['http://127.0.0.1', [false, false, true, true]],
])('the entry %s allows only its scheme and its port', (entry, allowed) => {
  const ways = [
    [443, true],
    [8443, true],
    [80, false],
    [8443, false],
  ] as const;
  for (const [name, host] of [
    ['127.0.0.1', '127.0.0.1'],
    ['[::1]', '::1'],
    ['*.test', 'a.test'],
    ['*', 'a.test'],
  ]) {
    const hosts = new WebhookHosts([entry.replace('127.0.0.1', name!)]);
    expect(ways.map(way => hosts.refusalOf(at(host!, way[0], way[1])) === undefined)).toEqual(allowed);
  }
});

it.each(['a.test:0', 'a.test:65536', 'a.test:', 'ftp://a.test', 'https://a.test/in', 'https://'])(
  '%s is no entry',
  text => {
    expect(parseHostEntry(text)).toBeUndefined();
  },
);

import { expect, it } from 'vitest';
import { proxyOf } from '../../../../src/node/config/webhook-option.ts';
import { type ProxySettings, proxyFor } from '../../../../src/services/webhooks/webhook-proxy.ts';
import { valueOrError } from '../../../harness/results.ts';

const originFor = (proxy: string, environment: Readonly<Record<string, string>>, host = 'a.bank.test') =>
  proxyFor(valueOrError(proxyOf(proxy, environment)) as ProxySettings, { host, port: 443 })?.origin;

it('the variables count only if the setting says so', () => {
  const environment = { HTTPS_PROXY: 'proxy.test:3128' };
  expect(originFor('', environment)).toBeUndefined();
  expect(originFor('env', environment)).toBe('http://proxy.test:3128');
  expect(originFor('env', {})).toBeUndefined();
  expect(originFor('https://own.test', { ...environment, NO_PROXY: '*' })).toBe('https://own.test');
  expect(valueOrError(proxyOf('env', { HTTPS_PROXY: 'socks5://me:secret@proxy.test' }))).toMatch(
    /^(?!.*secret).*HTTPS_PROXY/,
  );
});

it.each([
  ['*', 'a.bank.test', true],
  ['x, Bank.test', 'a.bank.test', true],
  ['.bank.test', 'bank.test', true],
  ['*.bank.test', 'a.bank.test', true],
  ['bank.test', 'evilbank.test', false],
  ['bank.test:443', 'bank.test', true],
  ['bank.test:80', 'bank.test', false],
  ['127.0.0.0/8', '127.0.0.2', true],
  ['127.0.0.1', '127.0.0.2', false],
  ['127.0.0.0/99,127.0.0.0/', '127.0.0.2', false],
  ['::1', '::1', true],
  ['[::1]:443', '::1', true],
])('with NO_PROXY=%s, %s is called directly: %s', (exceptions, host, isDirect) => {
  expect(originFor('env', { https_proxy: 'http://proxy.test', no_proxy: exceptions }, host) === undefined).toBe(
    isDirect,
  );
});

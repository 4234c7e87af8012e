import { createHmac, generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createSecured } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SignJWT } from 'jose';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { brokerErrorText } from '../../../../src/broker/port/broker-error.ts';
import { parseConfig } from '../../../../src/node/config/config.ts';
import { TokenSource } from '../../../../src/node/tokens/token-source.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';
import { Certificates } from '../../../harness/nodes/certificates.ts';
import { TokenIssuer } from '../../../harness/nodes/token-issuer.ts';

let issuer: TokenIssuer;
let clock: ManualClock;
let directory: string;
const warnings: string[] = [];

beforeEach(async () => {
  issuer = await TokenIssuer.start();
  clock = new ManualClock();
  clock.advance(Date.now() - clock.wallMs());
  directory = mkdtempSync(join(tmpdir(), 'warren-tokens-'));
  warnings.length = 0;
});

afterEach(async () => {
  await issuer.close();
  rmSync(directory, { recursive: true });
});

async function open(oauth2: Readonly<Record<string, unknown>> = { issuer: issuer.url }): Promise<TokenSource> {
  const parsed = parseConfig({ auth: { order: 'oauth2' }, oauth2: { resourceServerId: 'warren', ...oauth2 } }, {});
  if (!parsed.ok) throw new Error(parsed.error);
  const warn = (_: object, text: string): void => void warnings.push(text);
  const opened = await TokenSource.open(parsed.value.oauth2, { clock, logger: { info() {}, warn, error: warn } });
  if (!opened.ok) throw new Error(opened.error);
  return opened.value;
}

/** The user that a secret lets in, or why it does not. */
async function enter(source: TokenSource, proof: string): Promise<string | undefined> {
  const known = await source.identify({ user: 'x', proof });
  if (known === undefined) return undefined;
  return known.ok ? known.value.name : brokerErrorText(known.error);
}

const keysAsked = (): number => issuer.asked.filter(path => path === '/keys').length;

describe('the issuer is asked for its keys', () => {
  it('once, and again for a new one, however many come with it', async () => {
    const source = await open();
    const old = await issuer.sign();
    expect(await Promise.all(Array.from({ length: 50 }, () => enter(source, old)))).toEqual(Array(50).fill('program'));
    expect(keysAsked()).toBe(1);
    await issuer.newKey();
    const token = await issuer.sign();
    const entered = await Promise.all(Array.from({ length: 1_000 }, () => enter(source, token)));
    expect(new Set(entered)).toEqual(new Set(['program']));
    expect(keysAsked()).toBe(2);
    expect(await enter(source, old)).toMatch(/unknown key "key-1"/);
    expect(keysAsked()).toBe(2);
  });

  it('for a new one directly after a regular request, and then not for ten seconds', async () => {
    const source = await open();
    const old = await issuer.sign();
    expect(await enter(source, old)).toBe('program');
    await issuer.newKey();
    clock.advance(60_000);
    expect(await enter(source, await issuer.sign())).toBe('program');
    await issuer.newKey();
    expect([await enter(source, await issuer.sign()), keysAsked()]).toEqual(['program', 3]);
    await issuer.newKey();
    clock.advance(9_999);
    expect(await enter(source, await issuer.sign())).toMatch(/unknown key "key-4"/);
    clock.advance(1);
    expect([await enter(source, await issuer.sign()), keysAsked()]).toEqual(['program', 4]);
  });

  it('every minute, so that a withdrawn key ends although no token has a new one', async () => {
    const source = await open();
    const token = await issuer.sign();
    expect(await enter(source, token)).toBe('program');
    await issuer.newKey();
    clock.advance(60_000);
    await expect.poll(keysAsked).toBe(2);
    await expect.poll(() => enter(source, token)).toMatch(/unknown key "key-1"/);
  });

  it('and may be away: the keys that are known go on to count', async () => {
    const source = await open();
    expect(await enter(source, await issuer.sign())).toBe('program');
    await issuer.close();
    await issuer.newKey();
    clock.advance(10_000);
    expect(await enter(source, await issuer.sign())).toMatch(/unknown key/);
    expect(source.trouble).toMatch(/ECONNREFUSED/);
    expect(await enter(source, await issuer.sign({}, { key: 1 }))).toBe('program');
    await issuer.open();
    clock.advance(10_000);
    expect(await enter(source, await issuer.sign())).toBe('program');
    expect(source.trouble).toBeUndefined();
  });

  it('for five seconds at most, and passwords do not wait for it', async () => {
    issuer.fallSilent();
    const source = await open();
    const entered = source.identify({ user: 'x', proof: await issuer.sign() });
    expect(await enter(source, 'a password')).toBeUndefined();
    await expect.poll(() => issuer.asked).toHaveLength(1);
    clock.advance(5_000);
    expect(await entered).toMatchObject({
      error: { code: 'unavailable', text: expect.stringContaining('unknown key') },
    });
    expect(warnings).toEqual([
      expect.stringMatching(/cannot get the keys of the token issuer: .*no answer within 5 s/),
    ]);
  });

  it.each<[string, (url: string) => unknown, RegExp]>([
    ['another name', () => ({ issuer: 'https://other.example' }), /calls itself "https:\/\/other\.example"/],
    ['no keys', url => ({ issuer: url }), /does not publish the address of its keys/],
    [
      'keys that everybody could change',
      url => ({ issuer: url, jwks_uri: 'http://other.example/' }),
      /is not an https address/,
    ],
    [
      'a secret as its key',
      url => ({ issuer: url, jwks_uri: `${url}/`, keys: [{ kty: 'oct', k: 'eA' }] }),
      /no key for signatures/,
    ],
    ['an endless answer', () => 'x'.repeat(600_000), /more than 524288 bytes/],
  ])('and is not believed with %s', async (_, answer, reason) => {
    const server = createServer((__, response) => {
      const { port } = server.address() as AddressInfo;
      response.end(JSON.stringify(answer(`http://127.0.0.1:${port}`)));
    });
    await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const source = await open({ issuer: url });
    expect(await enter(source, await issuer.sign({ iss: url }))).toMatch(/unknown key/);
    expect(source.trouble).toMatch(reason);
    server.close();
  });
});

it('is asked over TLS, and shows a certificate of its authority', async () => {
  const certificates = new Certificates();
  const { certificate: cert, key } = certificates.issue({ hosts: ['localhost'] });
  const keys = await (await fetch(`${issuer.url}/keys`)).text();
  const server = createSecured({ cert, key }, ({ url }, response) => {
    response.end(url === '/keys' ? keys : JSON.stringify({ issuer: address(), jwks_uri: `${address()}/keys` }));
  });
  const address = (): string => `https://localhost:${(server.address() as AddressInfo).port}`;
  await new Promise<void>(resolve => server.listen(0, 'localhost', resolve));
  const token = await issuer.sign({ iss: address() });
  const authorityFile = join(directory, 'ca.pem');
  writeFileSync(authorityFile, certificates.authority);
  expect(await enter(await open({ issuer: address(), authorityFile }), token)).toBe('program');
  const stranger = await open({ issuer: address() });
  expect(await enter(stranger, token)).toMatch(/unknown key/);
  expect(stranger.trouble).toMatch(/certificate/);
  await new Promise(resolve => server.close(resolve));
  certificates.remove();
});

describe('keys in files', () => {
  const key = generateKeyPairSync('rsa', { modulusLength: 2_048 });
  const pem = key.publicKey.export({ type: 'spki', format: 'pem' }) as string;
  const claims = { aud: 'warren', sub: 'program', exp: 4_000_000_000 };
  const file = (name: string, text: string): string => {
    const path = join(directory, name);
    writeFileSync(path, text);
    return path;
  };
  const signed = (header: { alg: string; kid?: string }, secret: Parameters<SignJWT['sign']>[0]): Promise<string> =>
    new SignJWT(claims).setProtectedHeader(header).sign(secret);

  it('count for tokens that name them, or none', async () => {
    const other = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const jwk = JSON.stringify(other.publicKey.export({ format: 'jwk' }));
    const source = await open({ signingKeys: { a: file('a.pem', pem), b: file('b.json', jwk) } });
    expect(await enter(source, await signed({ alg: 'RS256', kid: 'a' }, key.privateKey))).toBe('program');
    expect(await enter(source, await signed({ alg: 'PS512' }, key.privateKey))).toBe('program');
    expect(await enter(source, await signed({ alg: 'ES256' }, other.privateKey))).toBe('program');
    expect(await enter(source, await signed({ alg: 'ES256', kid: 'a' }, other.privateKey))).toMatch(
      /signature is wrong/,
    );
    expect(await enter(source, await signed({ alg: 'RS256', kid: 'c' }, key.privateKey))).toMatch(/unknown key/);
  });

  it('can be a set with ids of its own, as issuers publish it, and begin with a byte order mark', async () => {
    const jwk = key.publicKey.export({ format: 'jwk' });
    const set = JSON.stringify({
      keys: [
        { ...jwk, kid: 'k' },
        { kty: 'oct', k: 'c2VjcmV0' },
      ],
    });
    const source = await open({
      signingKeys: { a: file('set.json', set), b: file('b.jwk', `\ufeff${JSON.stringify(jwk)}`) },
    });
    expect(await enter(source, await signed({ alg: 'RS256', kid: 'k' }, key.privateKey))).toBe('program');
    expect(await enter(source, await signed({ alg: 'RS256', kid: 'b' }, key.privateKey))).toBe('program');
    expect(await enter(source, await signed({ alg: 'RS256', kid: 'a' }, key.privateKey))).toMatch(/unknown key/);
  });

  it('are secrets only if they are meant to be: who knows the public key signs nothing with it', async () => {
    const algorithms = ['RS256', 'HS256'];
    const source = await open({ algorithms, signingKeys: { a: file('a.pem', pem) } });
    const [header, payload] = (await signed({ alg: 'HS256', kid: 'a' }, Buffer.from(pem.padEnd(32)))).split('.');
    const signature = createHmac('sha256', pem).update(`${header}.${payload}`).digest('base64url');
    expect(await enter(source, `${header}.${payload}.${signature}`)).toMatch(/signature is wrong/);
    const secret = Buffer.alloc(32, 7);
    const shared = JSON.stringify({ kty: 'oct', k: secret.toString('base64url') });
    const other = await open({ algorithms, signingKeys: { s: file('s.json', shared) } });
    expect(await enter(other, await signed({ alg: 'HS256', kid: 's' }, secret))).toBe('program');
    const strict = await open({ signingKeys: { s: file('s.json', shared) } });
    expect(await enter(strict, await signed({ alg: 'HS256', kid: 's' }, secret))).toMatch(/of the kind "HS256"/);
  });

  it('must be there, and be keys', async () => {
    await expect(open({ signingKeys: { a: '/nowhere.pem' } })).rejects.toThrow(/"oauth2" cannot be used: ENOENT/);
    await expect(open({ signingKeys: { a: file('x', 'x') } })).rejects.toThrow(/x holds no public key/);
    const empty = file('empty.json', JSON.stringify({ kty: 'oct', k: '' }));
    await expect(open({ algorithms: ['HS256'], signingKeys: { a: empty } })).rejects.toThrow(/holds no public key/);
  });
});

it('takes no password for a token, however it looks', async () => {
  const source = await open();
  for (const secret of ['', 'a.b.c', 'eyJ9.x.y', 'a b', '..', 'x'.repeat(100_000)]) {
    expect(await enter(source, secret)).toBeUndefined();
  }
  expect(await enter(source, await issuer.sign({ long: 'x'.repeat(70_000) }))).toMatch(/at most 65536 are read/);
});

import { afterEach, expect, it, vi } from 'vitest';
import { failed, succeeded } from '../../../../src/lib/result.ts';
import { verdictOf } from '../../../../src/services/webhooks/responses.ts';

const SENT = {
  address: { target: '/services/T0/secret-path?a=b&key=a%2Blong%2Fkey', login: { user: 'me', password: 'p@ss' } },
  headers: new Map([['authorization', 'Bearer sk-12345678']]),
};
const NOW_MS = Date.UTC(2026, 0, 1);

afterEach(() => void vi.unstubAllEnvs());

it.each([
  [200, undefined, { how: 'settle', status: 200 }],
  [204, '5', { how: 'settle', status: 204 }],
  [301, undefined, { how: 'fail', reason: '301 Moved Permanently: no entry' }],
  [404, '5', { how: 'fail', reason: '404 Not Found: no entry' }],
  [410, undefined, { how: 'discard', reason: '410 Gone: no entry' }],
  [429, undefined, { how: 'later', reason: '429 Too Many Requests: no entry' }],
  [429, '5', { how: 'later', pauseMs: 5_000, reason: '429 Too Many Requests: no entry' }],
  [503, '999999999', { how: 'later', pauseMs: 86_400_000, reason: '503 Service Unavailable: no entry' }],
  [503, 'soon', { how: 'fail', reason: '503 Service Unavailable: no entry', down: 'url' }],
  [500, '5', { how: 'fail', reason: '500 Internal Server Error: no entry', down: 'url' }],
  [599, undefined, { how: 'fail', reason: '599 Unknown Status: no entry', down: 'url' }],
])('%i with retry-after %s', (status, retryAfter, verdict) => {
  expect(verdictOf(succeeded({ status, text: ' no\r\n\0 entry\n', retryAfter }), SENT, NOW_MS)).toEqual(verdict);
});

it.each([
  ['Thu, 01 Jan 2026 00:01:00 GMT', 60_000],
  ['Thursday, 01-Jan-26 00:01:00 GMT', 60_000],
  ['Thu Jan  1 00:01:00 2026', 60_000],
  ['Wed, 31 Dec 2025 20:31:00 -0330', 60_000],
  ['Friday, 31-Dec-99 23:59:59 GMT', 1_000],
  ['0', 1_000],
  ['1.5', undefined],
  ['-1', undefined],
  ['in 2030', undefined],
])('retry-after %s is a pause of %s ms, in any time zone', (retryAfter, pauseMs) => {
  for (const zone of ['UTC', 'America/New_York', 'Asia/Tokyo']) {
    vi.stubEnv('TZ', zone);
    expect(verdictOf(succeeded({ status: 429, text: '', retryAfter }), SENT, NOW_MS)).toMatchObject({ pauseMs });
  }
});

it.each([
  ['', '404 Not Found'],
  ['Not Found', '404 Not Found'],
  ['é'.repeat(300), `404 Not Found: ${'é'.repeat(100)}`],
  ['Cannot POST /services/T0/secret-path', '404 Not Found: Cannot POST /...'],
  ['no \\/services\\/T0\\/secret-path', '404 Not Found: no \\/services\\/T0\\/...'],
  ['bad key a+long/key, or a%2Blong%2Fkey; a is b', '404 Not Found: bad key ..., or ...; a is b'],
  ['{"key":"a+long\\/key"}', '404 Not Found: {"key":"..."}'],
  [`me:p@ss is Basic ${btoa('me:p@ss')}`, '404 Not Found: me:... is Basic ...'],
  ['"Bearer sk-12345678" has no key sk-12345678', '404 Not Found: "..." has no key ...'],
])('the reason for the answer %s', (text, reason) => {
  expect(verdictOf(succeeded({ status: 404, text, retryAfter: undefined }), SENT, NOW_MS)).toMatchObject({
    reason,
  });
});

it('only a failed connection counts against the host', () => {
  expect(verdictOf(failed({ reason: 'x', stage: 'connection' }), SENT, NOW_MS)).toMatchObject({ down: 'host' });
  expect(verdictOf(failed({ reason: 'x', stage: 'call' }), SENT, NOW_MS)).toMatchObject({ down: 'url' });
});

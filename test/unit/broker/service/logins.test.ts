import { beforeEach, expect, it } from 'vitest';
import { succeeded } from '../../../../src/lib/result.ts';
import { begin, clock, service } from '../../../harness/broker/session-client.ts';

beforeEach(() => begin());

it('has wrong logins of one user wait, and lets the right password in at once', async () => {
  const from = (port: number): string => `10.0.0.1:${port}`;
  const logIn = (proof: string, port: number) => service.authenticate(succeeded({ user: 'guest', proof }), from(port));
  for (let i = 0; i < 10; i++) expect((await logIn('old', i)).ok).toBe(false);
  let answer = '';
  const refused = logIn('old', 11).then(({ ok }) => {
    answer = ok ? 'in' : 'refused';
  });
  expect(await service.authenticate(succeeded({ user: 'guest', proof: 'guest' }), '127.0.0.1')).toMatchObject({
    ok: true,
  });
  const proven = await logIn('guest', 12);
  expect(proven).toMatchObject({ ok: false, error: { isProven: true } });
  clock.advance(999);
  await Promise.resolve();
  expect(answer).toBe('');
  clock.advance(1);
  await refused;
  expect(answer).toBe('refused');
});

import { expect, it } from 'vitest';
import { SECRET_HOLDER, SecretLogin, secretPassword } from '../../../src/node/secret-login.ts';

const SECRET = 'sixteen characters';
const NOW_MS = 1_800_000_000_000;
const login = new SecretLogin([SECRET, ''], { wallMs: () => NOW_MS });
const identify = (proof: string) => login.identify({ user: 'anybody', proof });

it('lets in who knows the secret, as an administrator of everything', async () => {
  const known = await identify(secretPassword(SECRET, NOW_MS - 59_000));
  expect(known).toMatchObject({ ok: true, value: { name: SECRET_HOLDER, tags: ['administrator'] } });
  expect(known?.ok && known.value.permission('shop')?.allows('configure', 'orders')).toBe(true);
});

it.each([
  ['another secret', secretPassword('another sixteen characters', NOW_MS), 'the shared secret differs'],
  ['the empty secret, which stands for no second one', secretPassword('', NOW_MS), 'the shared secret differs'],
  ['another time', secretPassword(SECRET, NOW_MS).replace(String(NOW_MS), String(NOW_MS + 1)), 'secret differs'],
  ['an old login', secretPassword(SECRET, NOW_MS - 60_000), 'too old'],
  ['a login of the future', secretPassword(SECRET, NOW_MS + 60_000), 'too old'],
])('refuses %s', async (_what, proof, text) => {
  expect(await identify(proof)).toMatchObject({
    error: { code: 'login-refused', text: expect.stringContaining(text) },
  });
});

it('accepts a second secret, too', async () => {
  const both = new SecretLogin([SECRET, 'another sixteen characters'], { wallMs: () => NOW_MS });
  for (const secret of [SECRET, 'another sixteen characters'])
    expect(await both.identify({ user: '', proof: secretPassword(secret, NOW_MS) })).toMatchObject({ ok: true });
});

it('leaves passwords to others', async () => {
  expect(await identify(SECRET)).toBeUndefined();
  expect(await identify('')).toBeUndefined();
});

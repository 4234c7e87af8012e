import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { parseConfig } from '../../../../src/node/config/config.ts';
import { givenDefinitions, readDefinitionsFile } from '../../../../src/node/definitions/definitions-file.ts';

const folder = mkdtempSync(join(tmpdir(), 'warren-definitions-'));
afterAll(() => rmSync(folder, { recursive: true }));
const definitionsFile = join(folder, 'definitions.json');
const users = [
  { name: 'shop.eu', tags: [], password_hash: '' },
  { name: 'ada', tags: [], password: 'of the file' },
];
writeFileSync(definitionsFile, JSON.stringify({ users }));

const read = (password: string | undefined, user = 'shop.eu') =>
  readDefinitionsFile({ definitionsFile, passwordVariables: { [user]: 'SHOP' } }, { SHOP: password });

it('takes the password of a user from a variable, and a new one changes only that entry', () => {
  const [before, after] = ['first\n', 'second'].map(password => {
    const file = read(password);
    return file.ok ? file.value.entries : [];
  });
  expect(before!.map(({ definition }) => definition)).toMatchObject([
    { user: 'shop.eu', password: { clear: 'first' } },
    { user: 'ada', password: { clear: 'of the file' } },
  ]);
  expect(after!.map(({ hash }, i) => hash === before![i]!.hash)).toEqual([false, true]);
});

it('takes the password from the file that a variable names, unless the variable itself is set', () => {
  const SHOP_FILE = join(folder, 'password');
  writeFileSync(SHOP_FILE, 'in a file\n');
  const passwords = [undefined, 'given'].map(SHOP => {
    const file = readDefinitionsFile({ definitionsFile, passwordVariables: { ada: 'SHOP' } }, { SHOP, SHOP_FILE });
    return file.ok ? file.value.entries[1]!.definition : file.error;
  });
  expect(passwords).toMatchObject(['in a file', 'given'].map(clear => ({ password: { clear } })));
});

it('refuses an empty variable, which would remove the password, and a user who is not in the file', () => {
  for (const password of [undefined, '', '\n'])
    expect(read(password)).toMatchObject({ error: expect.stringContaining('in the variable SHOP') });
  expect(read('first', 'shop')).toMatchObject({ error: expect.stringContaining("has no user 'shop'") });
});

it('gives a pod of the chart empty definitions, so that its first ones are imported', () => {
  const given = (environment: Record<string, string>) => {
    const parsed = parseConfig({}, environment);
    return parsed.ok && givenDefinitions(parsed.value);
  };
  expect(given({})).toBeUndefined();
  expect(given({ POD_TEMPLATE: '1' })).toMatchObject({ ok: true, value: { entries: [] } });
});

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { parseEnvironmentFile, readInstalledConfig } from '../../../../src/cli/lib/installed-node.ts';

let directory = '';
beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'warren-installed-'));
});
afterAll(() => rmSync(directory, { recursive: true }));

it('knows what the node here is told: by the environment, its variables and its file', () => {
  expect(readInstalledConfig({}, directory)).toMatchObject({ ok: true, value: { nodeName: 'warren-0' } });
  writeFileSync(join(directory, 'warren.yaml'), 'nodeName: a\ndataDir: b\nlisten: { host: 10.0.0.1 }\n');
  writeFileSync(
    join(directory, 'environment'),
    '# as systemd reads it\nWARREN_SECRET="sixteen characters"\nWARREN_NODE_NAME=c\n',
  );
  expect(readInstalledConfig({ WARREN_DATA_DIR: 'd' }, directory)).toMatchObject({
    value: { nodeName: 'c', dataDir: 'd', secret: 'sixteen characters', listen: { host: '10.0.0.1' } },
  });
});

it('advises root only for a file that it may not read', () => {
  writeFileSync(join(directory, 'environment'), Buffer.from([0x41, 0x3d, 0xff]));
  const error = expect.stringMatching(/not text in UTF-8((?!root).)*$/);
  expect(readInstalledConfig({}, directory)).toEqual({ ok: false, error });
});

it('reads the variables of a service as systemd does', () => {
  const lines = [
    'HASH=k3#Vb9!xQ7pL2mZ8tR4w',
    ' SPACES = a b  ',
    '; COMMENT=1',
    '# COMMENT=1 \\',
    'STILL_COMMENT=1',
    `QUOTED='a # "b"' "c \\"d\\" \\n"e`,
    'ESCAPED=a\\ b\\',
    'c',
    'INNER=a"b"',
    'EMPTY=',
    'nothing',
  ];
  const expected = {
    HASH: 'k3#Vb9!xQ7pL2mZ8tR4w',
    SPACES: 'a b',
    QUOTED: 'a # "b"c "d" \\ne',
    ESCAPED: 'a bc',
    INNER: 'a"b"',
    EMPTY: '',
  };
  for (const lineEnd of ['\n', '\r\n']) expect(parseEnvironmentFile(lines.join(lineEnd))).toEqual(expected);
});

import { mkdirSync, mkdtempDisposableSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { filesLike, readConf } from '../../../../src/node/config/conf-files.ts';

const directory = mkdtempSync(join(tmpdir(), 'warren-conf-'));
afterAll(() => rmSync(directory, { recursive: true }));

const write = (name: string, text: string): void => {
  mkdirSync(dirname(join(directory, name)), { recursive: true });
  writeFileSync(join(directory, name), text);
};

/** The settings of a file in the directory, or the sentence that refuses it. */
function read(text: string, environment: Record<string, string> = {}): Record<string, string> | string {
  try {
    const lines = readConf([{ path: join(directory, 'rabbitmq.conf'), text }], environment);
    return Object.fromEntries(lines.map(({ key, value }) => [key, value]));
  } catch (error) {
    return (error as Error).message;
  }
}

describe('a reference in rabbitmq.conf', () => {
  it('stands for a variable, another setting, or the content of a file', () => {
    write('password.txt', 'from a file\n');
    const conf = 'a = pre-$(SEED)-$( b )\nb = $(SEED)\nc = $(<password.txt)\nd = $(open\n';
    expect(read(conf, { SEED: '$&7', b: 'not used' })).toEqual({
      a: 'pre-$&7-$&7',
      b: '$&7',
      c: 'from a file',
      d: '$(open',
    });
  });

  it.each([
    [
      'a = $(NONE)',
      /line 1 of .*rabbitmq\.conf, a, refers to NONE, which is neither a setting nor an environment variable/,
    ],
    ['a = $(b)\nb = $(a)', /, a, refers to itself$/],
    ['a = $(<none.txt)', /, a, names the file none\.txt, which cannot be read: ENOENT/],
  ])('is refused if it leads nowhere: %j', (text, error) => {
    expect(read(text)).toMatch(error);
  });
});

describe('files that include others', () => {
  it('have the last value of each key, in the order of the lines and of the names', () => {
    write('conf.d/10-a.conf', 'x = a\ny = a\ninclude ../more/*.conf\n');
    write('conf.d/20-b.conf', 'y = b\n');
    write('conf.d/ignored.txt', 'y = no\n');
    write('more/c.conf', 'z = c\n');
    expect(read('x = first\ninclude conf.d/*.conf\n')).toEqual({ x: 'a', y: 'b', z: 'c' });
    expect(read('include conf.d/*.conf\nx = last\n')).toEqual({ x: 'last', y: 'b', z: 'c' });
    expect(read('x = 1\ninclude none/*.conf\n')).toEqual({ x: '1' });
  });

  it('name the file of a wrong line, and do not go in circles', () => {
    write('wrong.conf', 'x\n');
    write('circle.conf', 'include circle.conf\n');
    expect(read('include wrong.conf')).toMatch(/^line 1 of .*\/wrong\.conf is not of the form KEY = VALUE$/);
    expect(read('include circle.conf')).toMatch(/circle\.conf includes files in a cycle$/);
  });
});

it('finds the files of a ConfigMap, which are links, in a directory whose name looks like a pattern', () => {
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'warren-[1]-{a,b}-'));
  const { path } = temporary;
  mkdirSync(join(path, 'mounted/..data'), { recursive: true });
  symlinkSync('mounted', join(path, 'conf.d'));
  for (const name of ['20.conf', '10.conf', '.hidden.conf', '30.conf.bak']) {
    writeFileSync(join(path, 'mounted/..data', name), '');
    symlinkSync(`..data/${name}`, join(path, 'mounted', name));
  }
  const found = (pattern: string): string[] => filesLike(path, pattern).map(file => relative(path, file));
  for (const pattern of ['conf.d/*.conf', 'conf.*/*.conf'])
    expect(found(pattern)).toEqual(['conf.d/10.conf', 'conf.d/20.conf']);
  expect(found(join(path, 'conf.d/10.conf'))).toEqual(['conf.d/10.conf']);
  expect(found('missing/*.conf')).toEqual([]);
});

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { NUMBERED, renumber, withRelease } from '../../scripts/packaging/release-number.ts';
import { failed, succeeded } from '../../src/lib/result.ts';
import { VERSION } from '../../src/node/config/version.ts';

const read = (file: string): string => readFileSync(join(import.meta.dirname, '../..', file), 'utf8');

describe('the number of a release', () => {
  it.each(NUMBERED)('stands in %s, and can be another one', file => {
    const renumbered = renumber(file, read(file), VERSION, '7.8.9');
    expect(renumbered).toContain('7.8.9');
    expect(renumber(file, renumbered, '7.8.9', VERSION)).toBe(read(file));
  });

  it('leaves other packages alone', () => {
    const lock =
      '{ "version": "0.1.0", "": { "version": "0.1.0" }, "client": { "version": "0.1.0" }, "other": { "version": "0.1.0" } }';
    expect(renumber('package-lock.json', lock, '0.1.0', '0.2.0')).toBe(
      '{ "version": "0.2.0", "": { "version": "0.2.0" }, "client": { "version": "0.2.0" }, "other": { "version": "0.1.0" } }',
    );
  });

  it('leaves a sentence about that release alone', () => {
    const manifest = (tag: string) => `image: warren:${tag}\n# Up to release 0.1.0, the command logs in as this user.`;
    expect(renumber('deploy/k8s/backup.yaml', manifest('0.1.0'), '0.1.0', '0.2.0')).toBe(manifest('0.2.0'));
    const page = (tag: string) => `An upgrade from 0.1.0 imports nothing.\nhelm upgrade --set image.tag=${tag}`;
    expect(renumber('docs/operate/kubernetes.md', page('0.1.0'), '0.1.0', '0.2.0')).toBe(page('0.2.0'));
  });

  it('names what was unreleased', () => {
    const changelog = '# Changelog\n\n## Unreleased\n\n- a\n\n## 0.1.0\n\n- b\n';
    expect(withRelease(changelog, '0.2.0')).toEqual(succeeded(changelog.replace('Unreleased', '0.2.0')));
    expect(withRelease(changelog, '0.1.0')).toEqual(failed('CHANGELOG.md has 0.1.0 already'));
    for (const nothing of ['# Changelog\n', '# Changelog\n\n## Unreleased\n\n## 0.1.0\n\n- b\n'])
      expect(withRelease(nothing, '0.2.0')).toEqual(failed('CHANGELOG.md has nothing unreleased'));
  });
});

it('the web UI comes with the licences of all that it is made of', () => {
  const licences = read('dist/web/licences.txt');
  for (const name of ['@fontsource-variable/inter', 'preact', 'uplot', '@dagrejs/dagre'])
    expect(licences).toContain(name);
});

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { type Lock, releasedPackages, shrinkwrap } from '../../scripts/packaging/release-contents.ts';

const lock: Lock = {
  packages: {
    '': {
      version: '0.2.0',
      dependencies: { a: '^1.0.0' },
      devDependencies: { c: '^3.0.0' },
    } as Lock['packages'][string],
    'node_modules/a': { version: '1.1.0' },
    'node_modules/a/node_modules/@b/b': { version: '2.0.0' },
    'integrations/client': { version: '0.2.0' },
    'node_modules/client': { link: true } as Lock['packages'][string],
    'node_modules/c': { version: '3.0.0', dev: true },
  },
};
const component = (ref: string) => ({ 'bom-ref': ref });
const all = {
  metadata: { component: { name: 'some-directory' } },
  components: ['a@1.1.0', '@b/b@2.0.0', 'c@3.0.0', 'page@4.0.0'].map(component),
  dependencies: [
    { ref: 'warren@0.2.0', dependsOn: ['a@1.1.0', 'c@3.0.0'] },
    { ref: 'a@1.1.0', dependsOn: ['@b/b@2.0.0'] },
    { ref: 'c@3.0.0', dependsOn: [] },
  ],
};

it('locks the versions of what is installed, without the tools that build it', () => {
  expect(shrinkwrap(lock)).toEqual({
    packages: {
      '': { version: '0.2.0', dependencies: { a: '1.1.0' } },
      'node_modules/a': { version: '1.1.0' },
      'node_modules/a/node_modules/@b/b': { version: '2.0.0' },
    },
  });
});

it('lists the packages of the program and of the web UI', () => {
  const list = releasedPackages(all, lock, 'page 4.0.0\n\nMIT\n');
  expect(list.components).toEqual(['a@1.1.0', '@b/b@2.0.0', 'page@4.0.0'].map(component));
  expect(list.metadata.component).toEqual({ name: 'warren' });
  expect(list.dependencies[0]).toEqual({ ref: 'warren@0.2.0', dependsOn: ['a@1.1.0'] });
  expect(() => releasedPackages({ ...all, components: [] }, lock, '')).toThrow('npm does not list a@1.1.0, @b/b@2.0.0');
});

it('has the lock file in the npm package', () => {
  const manifest = JSON.parse(readFileSync(join(import.meta.dirname, '../../package.json'), 'utf8'));
  expect(manifest.files).toContain('npm-shrinkwrap.json');
});

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Plugin } from 'vite';

/** The folder of the package that a module is from. Undefined for the web UI's own. */
function packageOf(module: string): string | undefined {
  const [path = ''] = module.replace(/^\0/, '').split('?');
  if (!path.includes('/node_modules/')) return undefined;
  let folder = dirname(path);
  while (!existsSync(join(folder, 'package.json')) || !/node_modules\/(@[^/]+\/)?[^/]+$/.test(folder)) {
    folder = dirname(folder);
  }
  return folder;
}

function licenceOf(folder: string): string {
  const { name, version } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  const file = readdirSync(folder).find(entry => /^licen[cs]e/i.test(entry));
  if (file === undefined) throw new Error(`${name} has no licence that could go with the web UI`);
  return `${name} ${version}\n\n${readFileSync(join(folder, file), 'utf8').trim()}\n`;
}

/** Adds a file with the licences of all packages in the web UI. */
export const licences = (): Plugin => ({
  name: 'licences',
  generateBundle() {
    const folders = new Set([...this.getModuleIds()].flatMap(module => packageOf(module) ?? []));
    const source = [...folders]
      .sort()
      .map(licenceOf)
      .join(`\n${'-'.repeat(80)}\n\n`);
    this.emitFile({ type: 'asset', fileName: 'licences.txt', source });
  },
});

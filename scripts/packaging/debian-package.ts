import {
  chmodSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import type { Shell } from '../../src/cli/completion.ts';

const DEPLOY = join(import.meta.dirname, '../../deploy');

/** For each shell: the name of its script in `completions/` of the archive, and the directory in which Debian's shell looks for it. */
export const COMPLETIONS: Readonly<Record<Shell, { readonly file: string; readonly directory: string }>> = {
  bash: { file: 'warren', directory: 'usr/share/bash-completion/completions' },
  zsh: { file: '_warren', directory: 'usr/share/zsh/vendor-completions' },
  fish: { file: 'warren.fish', directory: 'usr/share/fish/vendor_completions.d' },
};

interface Contents {
  /** What is in the archive; it is moved into the package. */
  readonly installation: string;
  readonly version: string;
  /** Debian's name for the processor. */
  readonly architecture: string;
}

/** Lays out the files of a Debian package in `tree`, for `dpkg-deb`. */
export function layOutDebianPackage(tree: string, { installation, version, architecture }: Contents): void {
  const place = (path: string): string => {
    mkdirSync(dirname(join(tree, path)), { recursive: true });
    return join(tree, path);
  };
  renameSync(installation, place('usr/lib/warren'));
  symlinkSync('../lib/warren/bin/warren', place('usr/bin/warren'));
  cpSync(join(tree, 'usr/lib/warren/LICENSE'), place('usr/share/doc/warren/copyright'));
  symlinkSync('../../../lib/warren/docs', place('usr/share/doc/warren/manual'));
  for (const { file, directory } of Object.values(COMPLETIONS))
    cpSync(join(tree, 'usr/lib/warren/completions', file), place(`${directory}/${file}`));
  cpSync(join(DEPLOY, 'systemd/sysusers.conf'), place('usr/lib/sysusers.d/warren.conf'));
  cpSync(join(DEPLOY, 'systemd/warren.yaml'), place('etc/warren/warren.yaml'));
  for (const unit of ['warren.service', 'warren@.service']) {
    const text = readFileSync(join(DEPLOY, 'systemd', unit), 'utf8');
    writeFileSync(place(`lib/systemd/system/${unit}`), text.replace('/usr/local/bin/', '/usr/bin/'));
  }
  for (const file of readdirSync(join(DEPLOY, 'debian'))) {
    const text = readFileSync(join(DEPLOY, 'debian', file), 'utf8');
    writeFileSync(place(`DEBIAN/${file}`), text.replace('VERSION', version).replace('ARCHITECTURE', architecture));
    chmodSync(join(tree, 'DEBIAN', file), text.startsWith('#!') ? 0o755 : 0o644);
  }
}

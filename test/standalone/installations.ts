import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { makePackages } from '../../scripts/packaging/make-packages.ts';
import { samplesIn } from '../harness/documents/samples.ts';
import { type Criterion, fact, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { CleanSystem } from '../harness/process/clean-system.ts';

/**
 * Installs Warren in a fresh Debian with the commands of docs/operate/install.md alone. Each way ends with a first message, whose publish
 * waits for its confirm, and the web UI. The systemd unit also runs with other versions of Node.js, for its filter of system calls.
 *
 *   npm run long -- installations [--quick]
 *
 * `--quick`: the Debian package with its own Node.js alone. Needs root, Debian's archive, and npm's packages.
 */
const { values } = parseArgs({ options: { quick: { type: 'boolean', default: false } } });

const samples = samplesIn('sh');
const sample = (heading: string): string => {
  const code = samples.get(`docs/operate/install.md, ${heading}`);
  if (code === undefined) throw new Error(`docs/operate/install.md has no commands under "${heading}"`);
  return code;
};

/** The node is still starting when its user comes: who gets no answer tries again. */
const FIRST_MESSAGE = `
until warren status >/dev/null 2>&1; do
  systemctl is-active --quiet warren || { journalctl -u warren --no-pager; exit 1; }
  sleep 0.2
done
${sample('Install')}
exec 3<>/dev/tcp/127.0.0.1/15672
printf 'GET / HTTP/1.0\\r\\nHost: localhost\\r\\n\\r\\n' >&3
grep -o '<title>.*</title>' <&3
`;
/** What \`warren messages get\` and the web UI say. */
const hasWorked = (output: string): boolean => output.includes('Hello!') && output.includes('<title>Warren</title>');

await runAcceptance('installations', async () => {
  const files = mkdtempSync(join(tmpdir(), 'warren-installations-'));
  const made = CleanSystem.make();
  try {
    progress('packing');
    makePackages(files, { processors: ['x64'] });
    const system = await made;
    const attempt = (name: string, script: string): Criterion => {
      progress(name);
      const output = system.run(`cd /files\n${script}\n${FIRST_MESSAGE}`, files);
      return fact(name, hasWorked(output));
    };
    const debian = sample('Debian and Ubuntu');
    const listed = system.run('dpkg --contents /files/*.deb', files);
    const criteria = [
      fact('no link leaves the package', listed.includes('./usr/bin/warren -> ') && !listed.includes(' -> /')),
      fact('the package asks for libatomic', system.run('dpkg -f /files/*.deb Depends', files).includes('libatomic1')),
      attempt('Debian package', debian),
    ];
    if (values.quick) return criteria;
    criteria.push(attempt('archive', `${sample('Other Linux systems')}\n${sample('Other Linux systems 2')}`));
    return criteria;
  } finally {
    rmSync(files, { recursive: true, force: true });
    (await made).remove();
  }
});

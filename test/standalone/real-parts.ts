import { spawnSync } from 'node:child_process';
import { fact, runAcceptance } from '../harness/load/acceptance.ts';
import { provide } from '../soak/needs.ts';
import { only, tests } from '../soak/row.ts';

/**
 * One test with each real part whose other tests only the soak runs. As root, it installs the Debian packages that are missing.
 *
 *   npm run long -- real-parts
 */
const PARTS = {
  'each page of the web UI opens in a browser': only('by any page in the light theme', tests('page', 'look')),
  'an outbox on PostgreSQL publishes': only('postgresql > publishes committed rows', tests('databases', 'outbox')),
  'a shovel moves messages from another cluster': only('takes from a queue elsewhere', tests('own-cluster', 'shovels')),
};

await runAcceptance('Each real part once', async () => {
  const missing = provide({ needs: 'root chromium postgresql' });
  if (missing.length > 0) throw new Error(`it needs ${missing.join(', ')}`);
  return Object.entries(PARTS).map(([name, { command }]) =>
    fact(name, spawnSync(command, { shell: true, stdio: ['ignore', 2, 2] }).status === 0),
  );
});

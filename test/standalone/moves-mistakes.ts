import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { NEWEST_VERSION } from '../../src/lib/versions.ts';
import { type Criterion, fact, runAcceptance } from '../harness/load/acceptance.ts';
import { bundle } from '../simulation/bundle.ts';
import { MISTAKES } from '../simulation/mutants/moves-mistakes.ts';
import type { SceneReport } from '../simulation/nodes/moves-scenes.ts';

/**
 * Builds with mistakes of moves that have once lost confirmed messages. They may refuse publishes or stop a node, but must lose nothing. At
 * version 71, the shards have no guards.
 *
 *   npm run long -- moves-mistakes [--version 71]
 */
const { values } = parseArgs({ options: { version: { type: 'string', default: `${NEWEST_VERSION}` } } });

await runAcceptance('mistakes of moves lose no confirmed message', async (): Promise<readonly Criterion[]> => {
  const folder = mkdtempSync(join(tmpdir(), 'warren-mistakes-'));
  const criteria: Criterion[] = [];
  try {
    for (const [mistake, patches] of Object.entries(MISTAKES)) {
      const program = await bundle('test/simulation/nodes/moves-scenes.ts', folder, patches);
      const printed = execFileSync(process.execPath, [program, values.version], { encoding: 'utf8' });
      const reports = JSON.parse(printed) as readonly SceneReport[];
      criteria.push(
        fact(
          mistake,
          reports.every(({ lost }) => lost === 0),
          printed.trim(),
        ),
      );
    }
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
  return criteria;
});

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { NEWEST_VERSION } from '../../src/lib/versions.ts';
import { type Criterion, fact, runAcceptance } from '../harness/load/acceptance.ts';
import { bundle, type Patch } from '../simulation/bundle.ts';
import type { SceneReport } from '../simulation/nodes/moves-scenes.ts';

/**
 * Builds with mistakes of moves that have once lost confirmed messages. They may refuse publishes or stop a node, but must lose nothing. At
 * version 71, the shards have no guards.
 *
 *   npm run long -- moves-mistakes [--version 71]
 */
const { values } = parseArgs({ options: { version: { type: 'string', default: `${NEWEST_VERSION}` } } });

const MOVER = 'src/cluster/metadata/queue-mover.ts';
const HOLDS = 'src/cluster/node-session/queue-holds.ts';
const FINISHES_EARLY: Patch = {
  file: MOVER,
  find: '    if (!isThere()) {\n',
  replace: '    if (isThere()) return driver.applied.index;\n    if (!isThere()) {\n',
};

const MISTAKES: Readonly<Record<string, readonly Patch[]>> = {
  'a leader ends an old part before it has applied the move': [
    { file: MOVER, find: 'if (record !== undefined && (record.moves ?? 0) < move) return undefined;', replace: '' },
    // Otherwise, each node that may route has applied the move.
    FINISHES_EARLY,
  ],
  'a later leader finishes a move at once, and the next one releases its holds': [
    FINISHES_EARLY,
    { file: 'src/cluster/queue-moves/queue-moves.ts', find: '!machine.hasLeft(', replace: '!machine.isDeparting(' },
  ],
  'the queues of held publishes count as deleted when the incarnation ends': [
    { file: HOLDS, find: "route.length > 0 ? 'abandoned' : 'no-such-queue'", replace: "'no-such-queue'" },
  ],
  'a publish after the end of the incarnation counts as unroutable': [
    {
      file: 'src/broker/session/publishing/session-publisher.ts',
      find: 'if (this.#deps.gateway.isEnded) return ENDED;',
      replace: '',
    },
  ],
};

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

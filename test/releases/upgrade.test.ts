import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { it, onTestFinished } from 'vitest';
import { NEWEST_VERSION } from '../../src/lib/versions.ts';
import { buildCommit, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { upgradeAndReturn } from '../harness/nodes/rolling-upgrade.ts';
import { PROGRAM } from '../harness/nodes/warren-cluster.ts';

it(`a cluster of ${PREVIOUS_RELEASE} is upgraded to this build under load, and rolled back until the upgrade is finished`, async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-builds-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  await upgradeAndReturn({
    earlier: buildCommit(directory, PREVIOUS_RELEASE),
    later: PROGRAM,
    version: NEWEST_VERSION,
  });
}, 400_000);

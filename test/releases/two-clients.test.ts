import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { buildCommit, clientOf, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';

it(`this client and that of ${PREVIOUS_RELEASE} connect in one process, where they share grpc-js`, async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-builds-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const earlier = await clientOf(buildCommit(directory, PREVIOUS_RELEASE));
  const cluster = await ServerCluster.start({ nodes: 1 });
  onTestFinished(() => cluster.stop());
  for (const open of [connect, earlier.connect]) {
    const warren = await open(`127.0.0.1:${cluster.nodes[0]!.grpc}`, { timeoutMs: 60_000 });
    expect(await (await warren.queue('shared')).count()).toMatchObject({ messages: 0 });
    await warren.close();
  }
});

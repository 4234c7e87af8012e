import { execFile } from 'node:child_process';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { buildCommit, PREVIOUS_RELEASE } from '../test/harness/nodes/builds.ts';
import { PROGRAM, ServerCluster } from '../test/harness/nodes/warren-cluster.ts';

/**
 * Compares the CPU that a job of 200 bytes costs this client and that of the previous release, in turns and at the same node.
 *
 *   npm run bench -- job-cpu [--rounds 7 --jobs 30000]
 */
const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '7' }, jobs: { type: 'string', default: '30000' } },
});

using directory = mkdtempDisposableSync(join(tmpdir(), 'warren-builds-'));
const earlier = buildCommit(directory.path, PREVIOUS_RELEASE);
const cluster = await ServerCluster.start({ nodes: 1 });

async function cpuUs(program: string): Promise<number> {
  const client = new URL('../dist/client/client.js', pathToFileURL(program)).href;
  const words = [
    join(import.meta.dirname, 'jobs/job-cpu.mjs'),
    client,
    `127.0.0.1:${cluster.nodes[0]!.grpc}`,
    values.jobs,
  ];
  return Number((await promisify(execFile)(process.execPath, words)).stdout);
}

try {
  console.log(`| ${PREVIOUS_RELEASE} | this client | ratio |\n| --- | --- | --- |`);
  const ratios: number[] = [];
  for (let round = 0; round < Number(values.rounds); round++) {
    const us = new Map<string, number>();
    for (const program of round % 2 === 0 ? [earlier, PROGRAM] : [PROGRAM, earlier])
      us.set(program, await cpuUs(program));
    const [before, now] = [us.get(earlier)!, us.get(PROGRAM)!];
    ratios.push(now / before);
    console.log(`| ${before.toFixed(1)} us | ${now.toFixed(1)} us | ${(now / before).toFixed(3)} |`);
  }
  console.log(`median ratio: ${ratios.toSorted((a, b) => a - b)[ratios.length >> 1]!.toFixed(3)}`);
} finally {
  await cluster.stop();
}

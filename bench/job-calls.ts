import { randomUUID } from 'node:crypto';
import { parseArgs } from 'node:util';
import { clientOf } from '../test/harness/nodes/builds.ts';
import { PROGRAM, ServerCluster } from '../test/harness/nodes/warren-cluster.ts';
import { processorSeconds } from '../test/harness/process/process-resources.ts';
import { CALLS, type Call } from './jobs/sized-calls.ts';
import { median } from './peers/report.ts';

/**
 * The calls of the job API whose cost could grow with their input or with their queue, each with a small and a large size, on one node.
 * A call is repeated for `--seconds` to warm up, and as long again for the figures.
 *
 *   npm run bench -- job-calls [--only 'list|purge' --seconds 1 --nodes 1]
 */
const { values } = parseArgs({
  options: {
    only: { type: 'string', default: '' },
    seconds: { type: 'string', default: '1' },
    nodes: { type: 'string', default: '1' },
  },
});

const cluster = await ServerCluster.start({ nodes: Number(values.nodes) });
const cpuMs = (): number => 1_000 * cluster.nodes.reduce((sum, { pid }) => sum + processorSeconds(pid), 0);

async function repeat({ before, run }: Call): Promise<string> {
  const times: number[] = [];
  let usedMs = 0;
  const endMs = performance.now() + Number(values.seconds) * 1_000;
  do {
    await before?.();
    const [cpuBefore, beganMs] = [cpuMs(), performance.now()];
    await run();
    times.push(performance.now() - beganMs);
    usedMs += cpuMs() - cpuBefore;
  } while (performance.now() < endMs);
  return `${median(times).toFixed(1)} ms; ${(usedMs / times.length).toFixed(1)} ms`;
}

try {
  const { connect } = await clientOf(PROGRAM);
  console.log('A cell has the size, the median time of a call, and the CPU time of all nodes per call.\n');
  console.log('| call | small | large |\n| --- | --- | --- |');
  for (const { name, sizes, open } of CALLS.filter(({ name }) => new RegExp(values.only).test(name))) {
    const cells = await Array.fromAsync(sizes, async size => {
      await using warren = await connect(`127.0.0.1:${cluster.nodes[0]!.grpc}`);
      const call = await open(warren, `calls-${randomUUID()}`, size);
      await repeat(call);
      const figures = await repeat(call);
      await call.after?.();
      return `${size.toLocaleString('en')}: ${figures}`;
    });
    console.log(`| ${name} | ${cells.join(' | ')} |`);
  }
} finally {
  await cluster.stop();
}

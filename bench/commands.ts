import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { PROGRAM, ServerCluster } from '../test/harness/nodes/warren-cluster.ts';
import { bullMqFolder } from './peers/bullmq-folder.ts';
import { median } from './peers/report.ts';

/**
 * The CPU time of whole processes, in turns: commands, and programs that only import a client.
 *
 *   npm run bench -- commands [--rounds 15]
 */
const { values } = parseArgs({ options: { rounds: { type: 'string', default: '15' } } });

async function cpuMs(cwd: string, words: readonly string[]): Promise<number> {
  const script = 'TIMEFORMAT="%U %S"; time "$@" 2>&1';
  const { stderr } = await promisify(execFile)('bash', ['-c', script, 'bash', process.execPath, ...words], { cwd });
  return stderr.split(' ').reduce((sum, seconds) => sum + 1_000 * Number(seconds), 0);
}

const root = join(PROGRAM, '../..');
const importing = (name: string): string[] => ['--input-type=module', '-e', `import '${name}'`];
const bullMq = bullMqFolder();
const cluster = await ServerCluster.start({ nodes: 1 });
try {
  const programs = [
    ['an empty Node.js', root, ['-e', '']],
    ['`warren --help`', root, [PROGRAM, '--help']],
    ['`warren queues list`', root, [PROGRAM, 'queues', 'list', '--address', `127.0.0.1:${cluster.nodes[0]!.grpc}`]],
    ['importing `warren-client`', root, importing('./dist/client/client.js')],
    ['importing BullMQ', bullMq, importing('bullmq')],
  ] as const;
  const times = programs.map((): number[] => []);
  for (let round = 0; round < Number(values.rounds); round++)
    for (const [i, [, cwd, words]] of programs.entries()) times[i]!.push(await cpuMs(cwd, words));
  const medians = times.map(median);
  console.log('| process | CPU time | times the first |\n| --- | --- | --- |');
  for (const [i, [name]] of programs.entries())
    console.log(`| ${name} | ${medians[i]!.toFixed(0)} ms | ${(medians[i]! / medians[0]!).toFixed(1)} |`);
} finally {
  await cluster.stop();
}

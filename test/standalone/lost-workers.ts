import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from '../../src/client/client.ts';
import { below, type Criterion, fact, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, nowMs } from '../harness/waiting.ts';

/**
 * Measures how soon the job of a lost worker runs again, for the section "Failures" of `docs/use/guarantees.md`.
 *
 *   npm run long -- lost-workers
 */
const WORKER = `
  import { connect } from 'warren-client';
  const [, address, queue] = process.argv;
  process.stdin.resume().on('end', () => process.exit());
  (await (await connect(address)).jobs(queue)).work(() => new Promise(() => console.log('began')));`;

async function measure(cluster: ServerCluster): Promise<Criterion[]> {
  const addressOf = (node: string): string => `127.0.0.1:${cluster.node(node).grpc}`;
  const warren = await connect(addressOf('warren-0'));
  /** Starts a worker with a job, and returns the function that loses it. */
  const start = async (queue: string, node: string) => {
    const jobs = await warren.jobs(queue);
    const worker = spawn(process.execPath, ['--input-type=module', '-e', WORKER, addressOf(node), queue]);
    process.once('exit', () => worker.kill('SIGKILL'));
    await Promise.all([once(worker.stdout, 'data'), jobs.publish(1)]);
    const again = new Promise<number>(resolve => jobs.work((_, { attempt }) => resolve(attempt)));
    return async (signal: NodeJS.Signals) => {
      const lostMs = nowMs();
      worker.kill(signal);
      return { attempt: await again, seconds: (nowMs() - lostMs) / 1_000 };
    };
  };
  const [alone, withNode, ...machines] = await Promise.all([
    start('alone', 'warren-1'),
    start('with-node', 'warren-2'),
    ...[0, 1, 2].map(i => start(`machine-${i}`, 'warren-1')),
  ]);
  // A stopped process answers no ping, like a machine without power. Each stops at another time between two pings.
  const silent = Promise.all(machines.map((lose, i) => delay(4_000 * i).then(() => lose('SIGSTOP'))));
  const killed = await alone('SIGKILL');
  cluster.kill('warren-2');
  const both = await withNode('SIGKILL');
  return [
    speed(below('a killed worker', killed.seconds, 6, ' s')),
    speed(below('a worker that is killed with its node', both.seconds, 35, ' s')),
    ...(await silent).map(({ seconds }) => speed(below('a worker that dies with its machine', seconds, 61, ' s'))),
    fact('a killed worker costs an attempt, unless its node is lost', killed.attempt === 2 && both.attempt === 1),
  ];
}

await runAcceptance('The time until a job runs again', async () => {
  const cluster = await ServerCluster.start();
  return measure(cluster).finally(() => cluster.stop());
});

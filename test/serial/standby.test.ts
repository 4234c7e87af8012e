import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect, type Message } from 'amqplib';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { listedStandbys } from '../../src/cli/commands/cluster/standby.ts';
import { at } from '../../src/http-api/paths.ts';
import { ChainClients } from '../harness/load/chain-clients.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually, nowMs } from '../harness/waiting.ts';

const QUEUES = ['orders', 'payments', 'letters'];
const WORK_MS_MAX = 5_000;
/** Much more than the time for one job. */
const JOBS = 500;
/** How often each queue is moved before the site is lost. */
const MOVES = 20;
/** What was confirmed or acknowledged earlier before the loss of a site is not lost. */
const LOST_MS_MAX = 3_000;

let cluster: ServerCluster;
beforeEach(async () => {
  cluster = await ServerCluster.start({ nodesMax: 5 });
  const client = await connect(cluster.url('warren-0'));
  const channel = await client.createChannel();
  for (const queue of QUEUES) await channel.assertQueue(queue);
  await client.close();
});
afterEach(() => cluster.stop());

const warren = async (...words: string[]): Promise<string> =>
  (await promisify(execFile)(process.execPath, [PROGRAM, ...words])).stdout;

/** Waits until clients have done this number of further jobs. */
async function work(clients: ChainClients, count: number): Promise<void> {
  const before = clients.done;
  await eventually('jobs to be done', () => clients.done >= before + count);
}

/** Adds a node that follows the cluster of these nodes, and waits until it can take over. */
async function follow(of: readonly string[]): Promise<string> {
  const standby = cluster.addNode('standby: true', of);
  await eventually('the standby to be ready', async () => {
    const row = (await cluster.ask(listedStandbys, of[0])).find(({ name }) => name === standby);
    return row?.state === 'ready' && row.behind_ms < LOST_MS_MAX;
  });
  return standby;
}

it('hands over to another site and back under load: nothing is lost, and no job is done twice', async () => {
  const clients = new ChainClients(cluster, QUEUES, () => Math.random() ** 4 * WORK_MS_MAX);
  clients.start({ publishers: 2, workers: 4, perSecond: 50 });
  let site = cluster.nodes.map(({ name }) => name);
  for (let round = 0; round < 2; round++) {
    const standby = await follow(site);
    await work(clients, JOBS);
    const address = `127.0.0.1:${cluster.node(site[0]!).grpc}`;
    expect(await warren('cluster', 'take-over', '--planned', standby, '--address', address)).toMatch(
      /^\S+ has everything/,
    );
    await eventually('the former nodes to end', () => site.every(name => !cluster.node(name).running));
    site = [standby];
    await work(clients, JOBS);
  }
  clients.stopPublishing();
  await eventually('all jobs to be done', () => clients.done === clients.jobs.length);
  await clients.stop();
  const steps = clients.jobs.flatMap(({ doneMs }) => doneMs);
  expect(steps.filter(times => times.length !== 1)).toEqual([]);
});

it('goes on after the loss of a site under load with all jobs, and with none that was finished', async () => {
  const clients = new ChainClients(cluster, QUEUES, () => Math.random() * 200);
  const site = cluster.nodes.map(({ name }) => name);
  const standby = await follow(site);
  clients.start({ publishers: 3, workers: 3, perSecond: 50 });
  for (let move = 0; move < MOVES; move++) {
    await work(clients, JOBS / MOVES);
    for (const queue of QUEUES)
      await cluster
        .ask(client => client.api('PUT', at('queues/:vhost/:queue/relocate', '/', queue)), site[0])
        .catch(() => {});
  }
  const lostMs = nowMs();
  for (const name of [...site, standby]) cluster.kill(name);
  await clients.stop();
  await cluster.stopNode(standby);
  const config = ['--config', join(cluster.directory, `${standby}.yaml`)];
  await warren('cluster', 'take-over', ...config, '--accept-loss');
  cluster.startNode(standby);
  await cluster.serving(standby);
  const channel = await (await connect(cluster.url(standby))).createChannel();
  const found = new Map<number, number[]>();
  for (const [step, queue] of QUEUES.entries()) {
    const { messageCount } = await channel.checkQueue(queue);
    let count = 0;
    const take = (message: Message | null): void => {
      const job = Number(message!.content.toString());
      found.set(job, [...(found.get(job) ?? []), step]);
      count++;
    };
    await channel.consume(queue, take, { noAck: true });
    await eventually(`the messages of ${queue}`, () => count === messageCount);
  }
  const isOld = (ms: number | undefined): boolean => ms !== undefined && ms < lostMs - LOST_MS_MAX;
  const jobs = clients.jobs.map((job, number) => ({ number, ...job, steps: found.get(number) ?? [] }));
  const last = QUEUES.length - 1;
  const lost = jobs.filter(
    ({ confirmedMs, doneMs, steps }) => isOld(confirmedMs) && steps.length === 0 && doneMs[last]!.length === 0,
  );
  const again = jobs.filter(({ doneMs, steps }) => steps.some(step => isOld(doneMs[step]![0])));
  expect({ lost, again }).toEqual({ lost: [], again: [] });
  expect(found.size).toBeGreaterThan(0);
});

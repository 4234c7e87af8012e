import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished } from 'vitest';
import { HttpTestClient } from '../clients/http-client.ts';
import { checkHistory } from '../load/history-checker.ts';
import { LoadedQueue } from '../load/loaded-queue.ts';
import { eventually } from '../waiting.ts';
import { clientOf } from './builds.ts';
import { type ClusterNode, ServerCluster } from './warren-cluster.ts';

/** A node of 0.4.0 that stops returns unseen messages unmarked. Only a single active consumer is sure to get them in order. */
const queueArguments = { 'x-single-active-consumer': true };
const LOAD = { queue: 'upgraded', perSecond: 300, bodyBytes: 500, prefetch: 200, queueArguments };
/** Each start leaves this definition out, because its queue is declared only just before the upgrade is finished. */
const LATE_BINDING = {
  vhost: '/',
  source: 'amq.topic',
  destination: 'late',
  destination_type: 'queue',
  routing_key: '#',
};

interface Upgrade {
  /** The programs of both builds. */
  readonly earlier: string;
  readonly later: string;
  /** The newest behaviour version of the later build. */
  readonly version: number;
}

/** Upgrades three nodes one at a time under load, rolls all of them back, upgrades them again, and finishes the upgrade. One job runs all the time. */
export async function upgradeAndReturn({ earlier, later, version }: Upgrade): Promise<void> {
  const programs = new Map<string, string>();
  const definitions = mkdtempSync(join(tmpdir(), 'warren-definitions-'));
  onTestFinished(() => rmSync(definitions, { recursive: true }));
  writeFileSync(join(definitions, 'late.json'), JSON.stringify({ bindings: [LATE_BINDING] }));
  const configuration = ({ management }: ClusterNode): string =>
    `  managementPort: ${management}\ndefinitionsFile: ${definitions}\nimportChangedDefinitions: true\n`;
  const one = await ServerCluster.start({ program: name => programs.get(name) ?? earlier, configuration });
  onTestFinished(() => one.stop());
  const nodes = one.nodes.map(({ name }) => name);
  const load = await LoadedQueue.start(one, LOAD);
  const finishJob = await startJob(one, earlier);
  const runOn = async (node: string, program: string): Promise<void> => {
    programs.set(node, program);
    await one.stopNode(node, 'SIGTERM');
    one.startNode(node);
    await load.healthy();
  };
  await runOn('warren-0', later);
  expect((await one.status('warren-0')).upgrade).toMatchObject({
    newestVersion: version,
    waitsFor: ['warren-1', 'warren-2'],
  });
  await runOn('warren-1', later);
  expect(await finishUpgrade(one, later)).toContain('node warren-2 runs an earlier release');
  await runOn('warren-0', earlier);
  for (const name of ['warren-2', 'warren-0']) await runOn(name, later);
  const waiting = (await one.status()).upgrade;
  expect(waiting).toMatchObject({ newestVersion: version, waitsFor: [] });
  expect(waiting.version).toBeLessThan(version);

  for (const name of nodes) await runOn(name, earlier);
  for (const name of nodes) await runOn(name, later);

  const http = new HttpTestClient(one.node('warren-0').management);
  const lateBindings = () => http.get<object[]>('/api/bindings/%2F/e/amq.topic/q/late');
  await http.ask('PUT', '/api/queues/%2F/late', { durable: true });
  expect(await lateBindings()).toEqual([]);
  expect(await finishUpgrade(one, later)).toBe('');
  for (const name of nodes) {
    expect((await one.status(name)).upgrade).toEqual({
      version,
      newestVersion: version,
      waitsFor: [],
    });
  }
  await eventually('the definition that was left out', async () => (await lateBindings()).length === 1);
  // Reads the log from before and behind the change, and another node leads.
  await runOn(await one.leaderOf(LOAD.queue), later);
  expect(await finishJob()).toEqual({ runs: 1, result: 'reserved and charged' });
  await load.drain(60_000);
  expect(checkHistory(load.history).examples).toEqual([]);
  expect(differences(one)).toBe(0);

  await one.stopNode('warren-2', 'SIGTERM');
  const before = stateOf(one.dataDirectory('warren-2'));
  programs.set('warren-2', earlier);
  one.startNode('warren-2');
  await eventually('the earlier release to give up', () => !one.node('warren-2').running);
  expect(readFileSync(one.logFile('warren-2'), 'utf8').trimEnd().split('\n').at(-1)).toMatch(
    `needs a later release: the cluster uses version ${version}, this release knows ${waiting.version}; run that release`,
  );
  expect(stateOf(one.dataDirectory('warren-2'))).toEqual(before);
  programs.set('warren-2', later);
  one.startNode('warren-2');
  await load.healthy();
}

/** Begins a job with the client of this program. Its worker has room for a second run. The returned function lets the job end. */
async function startJob({ nodes }: ServerCluster, program: string): Promise<() => Promise<object>> {
  const { connect } = await clientOf(program);
  const client = await connect(
    nodes.map(({ grpc }) => `127.0.0.1:${grpc}`),
    { onError() {} },
  );
  const jobs = await client.jobs('leased');
  let [runs, isReserved] = [0, false];
  let goOn = (): void => {};
  const upgrade = new Promise<void>(resolve => {
    goOn = resolve;
  });
  onTestFinished(() => {
    goOn();
    return client.close();
  });
  jobs.work(
    async (_, { step }) => {
      runs++;
      const before = await step('reserve', () => 'reserved');
      isReserved = true;
      await upgrade;
      return `${before} and ${await step('charge', () => 'charged')}`;
    },
    { concurrency: 2 },
  );
  await jobs.publish({}, { id: 'long' });
  await eventually('the job to run', () => isReserved);
  return async () => {
    goOn();
    const result = await jobs.job('long').result();
    await client.close();
    return { runs, result };
  };
}

/** Returns what the command prints on standard error: one sentence, or nothing. */
export async function finishUpgrade(cluster: ServerCluster, program: string): Promise<string> {
  const given = [program, 'cluster', 'finish-upgrade', '--address', `127.0.0.1:${cluster.node('warren-1').grpc}`];
  try {
    return (await promisify(execFile)(process.execPath, given)).stderr;
  } catch (error) {
    return (error as { stderr: string }).stderr;
  }
}

/** The number of times that a replica has found its state different from that of the others. */
export const differences = (cluster: ServerCluster): number =>
  cluster.nodes.reduce(
    (count, { name }) =>
      count + readFileSync(cluster.logFile(name), 'utf8').split('differs from the others').length - 1,
    0,
  );

/** Names, times and contents of all files. */
const stateOf = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(({ parentPath, name }) => {
      const path = join(parentPath, name);
      return `${path} ${statSync(path).mtimeMs} ${createHash('sha256').update(readFileSync(path)).digest('hex')}`;
    })
    .sort();

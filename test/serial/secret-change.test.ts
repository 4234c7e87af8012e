import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { listedStandbys } from '../../src/cli/commands/cluster/standby.ts';
import { secretCredentials } from '../../src/cli/lib/own-way.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { checkHistory } from '../harness/load/history-checker.ts';
import { LoadedQueue } from '../harness/load/loaded-queue.ts';
import { buildCommit, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { nowMs } from '../harness/nodes/certificates.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const [OLD, NEW] = ['a-secret-for-tests-only', 'the-next-secret-for-tests'];
const queueArguments = { 'x-single-active-consumer': true };
const LOAD = { queue: 'jobs', perSecond: 50, bodyBytes: 500, prefetch: 200, queueArguments };

it('changes the secret of three nodes and a standby under load, beginning with the previous release', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-builds-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const earlier = buildCommit(directory, PREVIOUS_RELEASE);
  const upgraded = new Set<string>();
  const cluster = await ServerCluster.start({
    nodesMax: 4,
    configuration: ({ management }) => `  managementPort: ${management}`,
    program: name => (upgraded.has(name) ? PROGRAM : earlier),
  });
  onTestFinished(() => cluster.stop());
  const nodes = cluster.nodes.map(({ name }) => name);
  const load = await LoadedQueue.start(cluster, LOAD);
  const standby = cluster.addNode('standby: true');

  const followed = (): Promise<unknown> => {
    const now = new Date(nowMs()).toISOString();
    return eventually('the standby to have everything', async () =>
      (await cluster.ask(listedStandbys, nodes[0])).some(row => (row.has_everything_until ?? '') > now),
    );
  };
  const restart = async (name: string, secrets: string): Promise<void> => {
    const file = join(cluster.directory, `${name}.yaml`);
    writeFileSync(file, `${secrets}\n${readFileSync(file, 'utf8').replace(/^(secret|secondSecret): .*\n/gm, '')}`);
    upgraded.add(name);
    await cluster.stopNode(name, 'SIGTERM');
    cluster.startNode(name);
    for (const node of nodes) await cluster.serving(node);
    await eventually('all nodes to be up', async () => (await cluster.status(nodes[0])).nodes.every(({ up }) => up));
    await followed();
  };
  const http = (node: string, login: string) => new HttpTestClient(cluster.node(node).management, login);
  const logins = (secret: string): Promise<number[]> =>
    Promise.all(
      nodes.map(async node => (await http(node, secretCredentials(secret)).ask('GET', '/api/whoami')).status),
    );
  const warned = (...wanted: readonly string[]): Promise<unknown> =>
    eventually(`warnings about ${wanted}`, async () => {
      const problems = await http(nodes[0]!, 'guest:guest').get<{ readonly text: string }[]>('/api/warren/attention');
      const named = problems.flatMap(({ text }) => /^\w+ (\S+) accepts a second secret/.exec(text)?.[1] ?? []);
      return named.join() === wanted.join();
    });

  await followed();
  expect(await logins(NEW)).toEqual([401, 401, 401]);
  // In this order, nodes of the previous release call upgraded ones, and are called by them.
  for (const name of [standby, nodes[1]!, nodes[0]!, nodes[2]!])
    await restart(name, `secret: ${OLD}\nsecondSecret: ${NEW}`);
  expect([...(await logins(OLD)), ...(await logins(NEW))]).toEqual([200, 200, 200, 200, 200, 200]);
  await warned(...nodes, standby);

  for (const name of nodes) await restart(name, `secret: ${NEW}`);
  expect([...(await logins(OLD)), ...(await logins(NEW))]).toEqual([401, 401, 401, 200, 200, 200]);
  await warned(standby);
  await restart(standby, `secret: ${NEW}`);
  await warned();

  await cluster.stopNode(standby, 'SIGTERM');
  const file = join(cluster.directory, `${standby}.yaml`);
  writeFileSync(file, readFileSync(file, 'utf8').replace(NEW, OLD));
  const logged = readFileSync(cluster.logFile(standby), 'utf8').length;
  cluster.startNode(standby);
  await eventually('the old secret to be refused', () =>
    readFileSync(cluster.logFile(standby), 'utf8').slice(logged).includes('the shared secret differs'),
  );
  await load.drain(60_000);
  expect(checkHistory(load.history).examples).toEqual([]);
}, 400_000);

import { execFile } from 'node:child_process';
import { appendFileSync, cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect } from 'amqplib';
import { afterEach, expect, it } from 'vitest';
import { listedStandbys } from '../../src/cli/commands/cluster/standby.ts';
import { buildCommit, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const ROOT = join(import.meta.dirname, '../..');
const MESSAGES = 50;

let cluster: ServerCluster;
const directories: string[] = [];
afterEach(async () => {
  await cluster.stop();
  for (const directory of directories.splice(0)) rmSync(directory, { recursive: true });
});

/** Builds the earlier release from the repository's history, unless `EARLIER_PROGRAM` names a build of it. */
function earlierProgram(): string {
  if (process.env.EARLIER_PROGRAM !== undefined) return process.env.EARLIER_PROGRAM;
  const directory = mkdtempSync(join(tmpdir(), 'warren-earlier-'));
  directories.push(directory);
  return buildCommit(directory, PREVIOUS_RELEASE);
}

const run = async (...words: string[]): Promise<string> =>
  (await promisify(execFile)(process.execPath, [PROGRAM, ...words], { timeout: 120_000 })).stdout;
const configOf = (name: string): string => join(cluster.directory, `${name}.yaml`);

/** Waits until the standby has everything until now, and returns the time until which it has everything. */
function followed(standby: string, primary = 'warren-0'): Promise<string> {
  const now = new Date().toISOString();
  return eventually('the standby to have everything', async () => {
    const row = (await cluster.ask(listedStandbys, primary)).find(({ name }) => name === standby);
    return row?.state === 'ready' && row.has_everything_until! > now ? row.has_everything_until! : undefined;
  });
}

/** Publishes this number of payments, and returns how many the queue has. */
async function payments(node: string, more = 0): Promise<number> {
  const client = await connect(cluster.url(node));
  const channel = await client.createConfirmChannel();
  await channel.assertQueue('payments');
  for (let i = 0; i < more; i++) channel.sendToQueue('payments', Buffer.from(String(i)), { persistent: true });
  await channel.waitForConfirms();
  const { messageCount } = await channel.checkQueue('payments');
  await client.close();
  return messageCount;
}

it('runs the commands of docs/operate/upgrade.md and docs/operate/nodes.md on a cluster with a standby', async () => {
  const earlier = earlierProgram();
  const upgraded = new Set<string>();
  cluster = await ServerCluster.start({ nodesMax: 6, program: name => (upgraded.has(name) ? PROGRAM : earlier) });
  const nodes = cluster.nodes.map(({ name }) => name);
  const used: string[] = [];
  const warren = (command: string, at = 'warren-0'): Promise<string> => {
    used.push(command);
    return run(...command.split(' '), '--address', `127.0.0.1:${cluster.node(at).grpc}`);
  };
  const restart = async (name: string): Promise<void> => {
    await cluster.stopNode(name, 'SIGTERM');
    upgraded.add(name);
    cluster.startNode(name);
  };
  const standby = cluster.addNode('standby: true');
  await payments('warren-0', MESSAGES);
  await followed(standby);

  await restart(standby);
  await followed(standby);
  // A node that has no link to the standby yet knows of no upgrade.
  await eventually('warren-0 to know of the upgrade', async () => {
    const { version, newestVersion } = (await cluster.status('warren-0')).upgrade;
    return newestVersion > version;
  });
  for (const name of nodes) {
    await expect(warren('cluster finish-upgrade')).rejects.toThrow('runs an earlier release');
    await restart(name);
    await cluster.serving(name);
    // The last node runs the earlier release in the first two rounds.
    for (const at of [name, 'warren-2']) expect(await warren('cluster members --wait', at)).not.toContain(standby);
    await followed(standby);
  }
  await warren('cluster finish-upgrade');
  expect(await warren('status')).toContain(standby);

  upgraded.add('warren-4').add('warren-5');
  const added = cluster.addNode();
  await cluster.serving(added);
  await warren('cluster rebalance');
  await warren(`cluster drain ${added}`);
  await warren(`cluster drain ${added} --undo`);
  await warren(`cluster remove ${added}`);
  await cluster.stopNode(added);
  expect(await warren('cluster members')).toContain('You can stop any one node');

  const second = cluster.addNode('standby: true');
  await followed(second);
  await warren(`cluster remove ${second}`);
  // A node caches the state of the cluster for a moment.
  const standbys = async () => (await cluster.ask(listedStandbys, 'warren-0')).map(({ name }) => name);
  await expect.poll(standbys).toEqual([standby]);

  await followed(standby);
  expect(await warren('cluster take-over --cancel')).toContain('nothing was changed');
  await warren(`cluster take-over --planned ${standby}`);
  await cluster.serving(standby);
  expect(await payments(standby)).toBe(MESSAGES);
  await eventually('the audit trail to have the take-over', async () => {
    const events = await warren('audit', standby);
    return events.includes('cluster.handed-over') && events.includes('cluster.taken-over');
  });

  // The sections about single releases name commands that are no steps of an upgrade.
  const steps = (page: string): string =>
    readFileSync(join(ROOT, `docs/operate/${page}.md`), 'utf8').split('\n## From ')[0]!;
  const manual = ['nodes', 'upgrade'].map(steps).join('');
  const named = [...manual.matchAll(/(?:`|\$ )warren ([a-z][^`\n]*)/g)].map(match => match[1]!);
  expect(named.filter(command => !used.some(one => one.startsWith(command)))).toEqual([]);
}, 500_000);

it('gets back one queue from a copy of the standby, reads a former primary, and ends a second cluster', async () => {
  cluster = await ServerCluster.start({ nodes: 1, nodesMax: 3 });
  const primary = 'warren-0';
  const standby = cluster.addNode('standby: true\nstandbyBehindMs: 10m');
  const ended = (name: string) => eventually(`${name} to end`, () => !cluster.node(name).running);
  const configs = new Map([primary, standby].map(name => [name, readFileSync(configOf(name), 'utf8')]));
  const configure = (name: string, change = (text: string) => text) =>
    writeFileSync(configOf(name), change(configs.get(name)!));
  const withOtherSecret = (text: string) => text.replace(/^secret: .*/m, 'secret: another-secret-for-tests');
  await payments(primary, MESSAGES);
  const before = await followed(standby);
  await cluster.ask(client => client.api('DELETE', 'queues/%2F/payments/contents'), primary);
  await followed(standby);

  await cluster.stopNode(standby, 'SIGTERM');
  const copy = join(cluster.directory, 'copy');
  cpSync(cluster.dataDirectory(standby), copy, { recursive: true });
  configure(standby, text => withOtherSecret(text).replace(/^dataDir: .*/m, `dataDir: ${copy}`));
  const failOver = ['cluster', 'take-over', '--config', configOf(standby), '--accept-loss'];
  await expect(run(...failOver, '--at', before)).rejects.toThrow('of the primary still answer');
  await expect(run(...failOver, '--at', '2999-01-01')).rejects.toThrow('in the future');
  await expect(run('cluster', 'take-over', '--planned', standby, '--at', before)).rejects.toThrow('newest state');
  await run(...failOver, '--at', before, '--old-site-is-cut-off');
  cluster.startNode(standby);
  await cluster.serving(standby);
  expect([await payments(standby), await payments(primary)]).toEqual([MESSAGES, 0]);
  await cluster.stopNode(standby, 'SIGTERM');
  configure(standby);
  cluster.startNode(standby);
  await followed(standby);

  await cluster.stopNode(standby);
  await payments(primary, 1);
  await run(...failOver, '--old-site-is-cut-off');
  cluster.startNode(standby);
  await ended(primary);
  rmSync(join(cluster.dataDirectory(primary), 'superseded'));
  configure(primary, withOtherSecret);
  cluster.startNode(primary);
  for (const name of [primary, standby]) await cluster.serving(name);
  expect([await payments(standby), await payments(primary)]).toEqual([0, 1]);

  await cluster.stopNode(primary);
  const empty = (): void => {
    rmSync(cluster.dataDirectory(primary), { recursive: true });
    mkdirSync(cluster.dataDirectory(primary));
  };
  empty();
  configure(primary);
  // A single node joins a new primary that reaches it before it has formed a cluster.
  await cluster.stopNode(standby, 'SIGTERM');
  cluster.startNode(primary);
  await cluster.serving(primary);
  cluster.startNode(standby);
  await ended(primary);
  await cluster.serving(standby);
  expect(readFileSync(cluster.logFile(primary), 'utf8')).toContain('this node has formed a second cluster');
  empty();
  appendFileSync(configOf(primary), 'standby: true\n');
  cluster.startNode(primary);
  await ended(primary);
  expect(readFileSync(cluster.logFile(primary), 'utf8')).toContain('is empty, and "standby" is set');
  expect(await payments(standby, 1)).toBe(1);
}, 300_000);

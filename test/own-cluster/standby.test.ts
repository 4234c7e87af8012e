import { execFile } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect, type GetMessage } from 'amqplib';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { listedStandbys } from '../../src/cli/commands/cluster/standby.ts';
import { clientOf, expectJobsToRun, publishJobs, TWO_ATTEMPTS } from '../harness/clients/travelling-jobs.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const MESSAGES = 300;

let cluster: ServerCluster;
beforeAll(async () => {
  cluster = await ServerCluster.start({ nodes: 1, nodesMax: 4 });
});
afterAll(() => cluster.stop());

/** Shows what the standby would do while it is stopped, or has it take over. */
const failOver = (standby: string, ...more: string[]): Promise<string> => failOverWith({}, standby, ...more);

async function failOverWith(env: NodeJS.ProcessEnv, standby: string, ...more: string[]): Promise<string> {
  const words = ['cluster', 'failover', '--config', join(cluster.directory, `${standby}.yaml`), ...more];
  return (await promisify(execFile)(process.execPath, [PROGRAM, ...words], { env: { ...process.env, ...env } })).stdout;
}

/** Waits until the standby has everything until now. Returns the time until which it has everything. */
const followed = (site: string, standby: string, nodes = cluster): Promise<string> => {
  const now = new Date().toISOString();
  return eventually('the standby to have everything', async () => {
    const row = (await nodes.ask(listedStandbys, site)).find(({ name }) => name === standby);
    return row?.state === 'ready' && row.has_everything_until! > now ? row.has_everything_until! : undefined;
  });
};

it('takes over with everything when the site is lost, and the nodes of that site end', async () => {
  const site = cluster.nodes[0]!.name;
  const standby = cluster.addNode('standby: true');
  const client = await connect(cluster.url(site));
  client.on('error', () => {});
  const channel = await client.createConfirmChannel();
  await channel.assertQueue('jobs');
  for (let i = 0; i < MESSAGES; i++) channel.sendToQueue('jobs', Buffer.from(String(i)), { persistent: true });
  await channel.waitForConfirms();
  const before = await clientOf(cluster.node(site));
  await publishJobs(await before.jobs('payments', TWO_ATTEMPTS));
  await before.close();
  await followed(site, standby);
  await Promise.all([site, standby].map(name => cluster.stopNode(name)));
  expect(await failOver(standby)).toContain('Nothing was changed.');
  expect(await failOver(standby, '--accept-loss')).toContain(`${standby} continues the cluster`);
  expect(await failOver(standby, '--accept-loss')).toContain(`${standby} is already promoted`);
  cluster.startNode(standby);
  await cluster.serving(standby);
  const other = await connect(cluster.url(standby));
  expect((await (await other.createChannel()).checkQueue('jobs')).messageCount).toBe(MESSAGES);
  await other.close();
  const after = await clientOf(cluster.node(standby));
  // The standby knows the ids, so a publisher may repeat its jobs.
  await publishJobs(await after.jobs('payments'));
  await expectJobsToRun(after, 'payments');
  cluster.startNode(site);
  await eventually('the former node to end', () => !cluster.node(site).running);
  expect(readFileSync(cluster.logFile(site), 'utf8')).toContain(`standby ${standby} became the primary at`);
});

it('takes over as planned with one command, and the first site follows and takes over again', async () => {
  const standby = cluster.nodes.at(-1)!.name;
  const planned = async (of: string, name: string): Promise<string> => {
    const words = ['cluster', 'switchover', name, '--wait', '5s'];
    const at = ['--address', `127.0.0.1:${cluster.node(of).grpc}`];
    return (await promisify(execFile)(process.execPath, [PROGRAM, ...words, ...at])).stdout;
  };
  await expect(planned(standby, standby)).rejects.toThrow('is not a standby');
  const back = cluster.addNode('standby: true', [standby]);
  await followed(standby, back);
  const client = await connect(cluster.url(standby));
  client.on('error', () => {});
  const channel = await client.createConfirmChannel();
  channel.ack((await channel.get('jobs')) as GetMessage);
  expect(await planned(standby, back)).toBe(`${back} has everything, and is promoted: point clients to it.\n`);
  await cluster.serving(back);
  const other = await connect(cluster.url(back));
  expect((await (await other.createChannel()).checkQueue('jobs')).messageCount).toBe(MESSAGES - 1);
  await other.close();
  await eventually('the former node to end', () => !cluster.node(standby).running);
});

it('leaves the primary running beside a copy, returns to the time before a wrong purge, and pauses the schedules', async () => {
  const site = cluster.nodes.at(-1)!.name;
  const value = { cron: '0 3 * * *', key: 'jobs' };
  await cluster.ask(client => client.api('PUT', 'parameters/schedule/%2F/nightly', { value }), site);
  const state = async (node: string) => (await cluster.ask(client => client.api('GET', 'schedules'), node))[0]!.state;
  expect(await state(site)).not.toBe('paused');
  const standby = cluster.addNode('standby: true\nstandbyBehindMs: 10m', [site]);
  const before = await followed(site, standby);
  const client = await connect(cluster.url(site));
  client.on('error', () => {});
  await (await client.createChannel()).purgeQueue('jobs');
  await followed(site, standby);
  await cluster.stopNode(standby, 'SIGTERM');

  // The copy has the name, the secret, the peers and the ports of the standby.
  const [file, copy] = [join(cluster.directory, `${standby}.yaml`), join(cluster.directory, 'copy')];
  const settings = readFileSync(file, 'utf8');
  cpSync(cluster.dataDirectory(standby), copy, { recursive: true });
  writeFileSync(file, settings.replace(/^dataDir: .*/m, `dataDir: ${copy}`));
  expect(await failOver(standby, '--as-copy', '--accept-loss')).toContain(`${standby} is a copy of the cluster`);
  await expect(failOver(standby, '--accept-loss')).rejects.toThrow('cannot become the primary');
  cluster.startNode(standby);
  await cluster.serving(standby);
  expect(await state(standby)).toBe('paused');
  expect(await state(site)).not.toBe('paused');
  expect(readFileSync(cluster.logFile(standby), 'utf8')).toContain('has no links to other nodes');
  writeFileSync(file, settings);

  await Promise.all([site, standby].map(name => cluster.stopNode(name)));
  const lateClock = {
    NODE_OPTIONS: `--require ${join(import.meta.dirname, '../harness/process/shifted-clock.cjs')}`,
    CLOCK_AHEAD_MS: String(-2 * 3_600_000),
  };
  expect(await failOverWith(lateClock, standby, '--at', before)).toContain(
    `as it was at ${before}, which the clock of this machine has not reached`,
  );
  expect(await failOver(standby, '--at', before, '--accept-loss')).toContain(`as it was at ${before}`);
  cluster.startNode(standby);
  await cluster.serving(standby);
  const other = await connect(cluster.url(standby));
  expect((await (await other.createChannel()).checkQueue('jobs')).messageCount).toBe(MESSAGES - 1);
  await other.close();
  expect(await state(standby)).toBe('paused');
});

it('a switchover waits for the job of a node that stops, and the standby does not deliver it again', async () => {
  const own = await ServerCluster.start({ nodes: 3, nodesMax: 4, configuration: 'stopTimeoutMs: 10m' });
  onTestFinished(() => own.stop());
  const standby = own.addNode('standby: true');
  const worker = await connect(own.url('warren-0'));
  const channel = await worker.on('error', () => {}).createConfirmChannel();
  await channel.assertQueue('mails');
  for (const body of ['running', 'waiting']) channel.sendToQueue('mails', Buffer.from(body));
  await channel.waitForConfirms();
  const job = (await channel.get('mails')) as GetMessage;
  await followed('warren-1', standby, own);
  own.kill('warren-0', 'SIGTERM');
  await eventually('the wait', () =>
    readFileSync(own.logFile('warren-0'), 'utf8').includes('waiting for running jobs'),
  );

  const words = [
    'cluster',
    'switchover',
    standby,
    '--wait',
    '60s',
    '--address',
    `127.0.0.1:${own.node('warren-1').grpc}`,
  ];
  const switched = promisify(execFile)(process.execPath, [PROGRAM, ...words]);
  await eventually('the first step', async () =>
    JSON.stringify(await own.status('warren-1')).includes('has stopped deliveries'),
  );
  channel.ack(job);
  expect((await switched).stdout).toContain(`${standby} has everything, and is promoted`);
  await own.serving(standby);
  const other = await connect(own.url(standby));
  const next = await (await other.createChannel()).get('mails');
  expect(next).toMatchObject({ content: Buffer.from('waiting'), fields: { messageCount: 0 } });
  await other.close();
  await eventually('the former nodes to end', () =>
    own.nodes.every(({ name, running }) => running === (name === standby)),
  );
});

it('gets the publishes and acknowledgements that the only node accepts while it waits for jobs', async () => {
  const own = await ServerCluster.start({ nodes: 1, nodesMax: 2, configuration: 'stopTimeoutMs: 10m' });
  onTestFinished(() => own.stop());
  const standby = own.addNode('standby: true');
  const worker = await connect(own.url('warren-0'));
  const channel = await worker.on('error', () => {}).createConfirmChannel();
  await channel.assertQueue('mails');
  for (const body of ['done', 'running']) channel.sendToQueue('mails', Buffer.from(body));
  await channel.waitForConfirms();
  const done = (await channel.get('mails')) as GetMessage;
  await channel.get('mails');
  await followed('warren-0', standby, own);
  own.kill('warren-0', 'SIGTERM');
  await eventually('the wait', () =>
    readFileSync(own.logFile('warren-0'), 'utf8').includes('waiting for running jobs'),
  );

  channel.ack(done);
  channel.sendToQueue('mails', Buffer.from('late'));
  await channel.waitForConfirms();
  await own.stopNode('warren-0', 'SIGINT');
  await own.stopNode(standby);
  const words = ['cluster', 'failover', '--config', join(own.directory, `${standby}.yaml`), '--accept-loss'];
  await promisify(execFile)(process.execPath, [PROGRAM, ...words]);
  own.startNode(standby);
  await own.serving(standby);
  const other = await connect(own.url(standby));
  const reader = await other.createChannel();
  const next = async () => String((await eventually('a message', () => reader.get('mails'))).content);
  expect([await next(), await next()].sort()).toEqual(['late', 'running']);
  expect(await reader.get('mails')).toBe(false);
  await other.close();
});

it('has every message that a node has confirmed while the two others stopped, one after the other', async () => {
  const own = await ServerCluster.start({ nodes: 3, nodesMax: 4 });
  onTestFinished(() => own.stop());
  const standby = own.addNode('standby: true');
  const channel = await (await connect(own.url('warren-2'))).on('error', () => {}).createConfirmChannel();
  await channel.assertQueue('payments');
  await followed('warren-2', standby, own);
  let confirmed = 0;
  const publish = (): boolean =>
    channel.sendToQueue('payments', Buffer.from('payment'), {}, error => !error && ++confirmed && publish());
  publish();
  for (const name of ['warren-0', 'warren-1']) {
    const before = confirmed;
    await eventually('confirms', () => confirmed > before + 10);
    await own.stopNode(name, 'SIGTERM');
  }
  await Promise.all(['warren-2', standby].map(name => own.stopNode(name)));
  expect(readFileSync(own.logFile('warren-1'), 'utf8')).not.toContain('stops before the standby');

  const words = ['cluster', 'failover', '--config', join(own.directory, `${standby}.yaml`), '--accept-loss'];
  await promisify(execFile)(process.execPath, [PROGRAM, ...words]);
  own.startNode(standby);
  await own.serving(standby);
  const other = await connect(own.url(standby));
  expect((await (await other.createChannel()).checkQueue('payments')).messageCount).toBeGreaterThanOrEqual(confirmed);
  await other.close();
});

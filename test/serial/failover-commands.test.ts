import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type ConfirmChannel, connect, type GetMessage } from 'amqplib';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { listedMembers } from '../../src/cli/commands/cluster/members.ts';
import { listedStandbys } from '../../src/cli/commands/cluster/standby.ts';
import type { AdminClient } from '../../src/cli/lib/admin-client.ts';
import { CuttablePort } from '../harness/nodes/cuttable-port.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const PRIMARY = 'warren-0';
const STANDBY = 'warren-1';
/** The call in which a node asks the standby to take over. */
const OFFER = /(?<!prepare-)hand-over\n/;

let cluster: ServerCluster;
/** The line between the sites: the ports at which the nodes reach each other. */
let line: Map<string, CuttablePort>;

beforeEach(async () => {
  line = new Map([
    [PRIMARY, await CuttablePort.open()],
    [STANDBY, await CuttablePort.open()],
  ]);
  cluster = await ServerCluster.start({
    nodes: 1,
    nodesMax: 2,
    // A test finds the offer in the bytes of the line.
    configuration: 'tls: { nodes: off }',
    peerAddress: (name, port) => line.get(name)!.leadTo(port),
  });
  cluster.addNode('standby: true');
  const channel = await channelTo(PRIMARY);
  await channel.assertQueue('jobs');
  await publish(channel, 'jobs');
  await followed(STANDBY, PRIMARY);
});
afterEach(async () => {
  await cluster.stop();
  for (const port of line.values()) await port.close();
});

function cutLine(): void {
  for (const port of line.values()) port.cut();
}

function healLine(): void {
  for (const port of line.values()) {
    port.onBytes = () => {};
    port.refuse();
    port.heal();
  }
}

const failOver = (words: string, at = PRIMARY) =>
  promisify(execFile)(process.execPath, [
    PROGRAM,
    ...`cluster take-over ${words} --address 127.0.0.1:${cluster.node(at).grpc}`.split(' '),
  ]);
const api = (...request: Parameters<AdminClient['api']>): Promise<unknown> =>
  cluster.ask(client => client.api(...request), PRIMARY);
const configOf = (name: string): string => join(cluster.directory, `${name}.yaml`);
const logOf = (name: string): string => readFileSync(cluster.logFile(name), 'utf8');
const ended = (name: string) => eventually(`${name} to end`, () => !cluster.node(name).running);
const empty = (name: string): void => rmSync(cluster.dataDirectory(name), { recursive: true });

async function channelTo(name: string): Promise<ConfirmChannel> {
  const client = await connect(cluster.url(name));
  client.on('error', () => {});
  return client.createConfirmChannel();
}

function publish(channel: ConfirmChannel, queue: string): Promise<void> {
  channel.sendToQueue(queue, Buffer.from('job'), { persistent: true });
  return channel.waitForConfirms();
}

async function jobsAt(name: string): Promise<number> {
  await cluster.serving(name);
  return (await (await channelTo(name)).checkQueue('jobs')).messageCount;
}

function followed(standby: string, primary: string): Promise<boolean> {
  const now = new Date().toISOString();
  return eventually('the standby to have everything', async () => {
    const row = (await cluster.ask(listedStandbys, primary)).find(({ name }) => name === standby);
    return row?.state === 'ready' && row.has_everything_until! > now;
  });
}

it('switches nothing after --wait or Ctrl C while a worker has a job, and delivers the job again with --force', async () => {
  const channel = await channelTo(PRIMARY);
  await channel.assertQueue('probes');
  await publish(channel, 'probes');
  /** Whether clients get messages. */
  const delivers = async (): Promise<boolean> => {
    const probe = await channel.get('probes');
    if (probe !== false) channel.nack(probe);
    return probe !== false;
  };
  const job = (await channel.get('jobs')) as GetMessage;
  await expect(failOver(`--planned ${STANDBY} --wait 1s`)).rejects.toThrow('still had 1 message');
  expect(await delivers()).toBe(true);

  const interrupted = failOver(`--planned ${STANDBY} --wait 10m --force`);
  await eventually('deliveries to stop', async () => !(await delivers()));
  interrupted.child.kill('SIGINT');
  await expect(interrupted).rejects.toMatchObject({ signal: 'SIGINT' });
  await eventually('deliveries to continue', delivers);

  const cancelled = failOver(`--planned ${STANDBY} --wait 10m`);
  const [step] = await once(cancelled.child.stderr!, 'data');
  expect(step).toContain('Waiting for consumers to finish 1 message');
  expect(JSON.stringify(await api('GET', 'warren/attention'))).toContain('waits for consumers to finish 1 message');
  const refused = expect(cancelled).rejects.toThrow('the switchover was cancelled');
  expect((await failOver('--cancel')).stdout).toContain(`The switchover to ${STANDBY} is cancelled`);
  await refused;
  expect(await delivers()).toBe(true);
  channel.ack(job);
  await publish(channel, 'jobs');
  await followed(STANDBY, PRIMARY);

  expect(await channel.get('jobs')).not.toBe(false);
  expect((await failOver(`--planned ${STANDBY} --wait 1s --force`)).stdout).toBe(
    `Clients still had 1 message, which will be delivered again.\n${STANDBY} has everything, and is promoted: point clients to it.\n`,
  );
  await ended(PRIMARY);
  await eventually('the job to return', async () => (await jobsAt(STANDBY)) === 1);
}, 300_000);

it('has no clients when the line breaks at the offer, also after a restart, until --cancel', async () => {
  const client = await connect(cluster.url(PRIMARY));
  const closed = once(client, 'close');
  for (const port of line.values()) port.onBytes = bytes => OFFER.test(bytes.toString('latin1')) && cutLine();
  await expect(failOver(`--planned ${STANDBY}`)).rejects.toThrow('may have been promoted');
  expect((await closed)[0]).toMatchObject({ code: 320, message: expect.stringContaining('is handed over') });
  await expect(api('DELETE', 'queues/%2F/jobs/contents')).rejects.toThrow('is handed over');
  expect(await api('GET', 'queues/%2F/jobs')).toMatchObject({ name: 'jobs' });
  await cluster.stopNode(PRIMARY);
  cluster.startNode(PRIMARY);
  await eventually('the node to know of the hand-over', () =>
    failOver('--planned mistyped').then(
      () => false,
      (error: Error) => error.message.includes(`is handed over to standby ${STANDBY}`),
    ),
  );
  await expect(connect(cluster.url(PRIMARY))).rejects.toThrow();

  await cluster.stopNode(STANDBY);
  const { stdout } = await failOver('--cancel');
  expect(stdout).toContain('is cancelled: the primary serves clients again');
  expect(stdout).toContain('start it only with an empty data directory');
  expect(await jobsAt(PRIMARY)).toBe(1);
  await publish(await channelTo(PRIMARY), 'jobs');
  expect((await failOver('--cancel')).stdout).toContain('nothing was changed');

  empty(STANDBY);
  healLine();
  cluster.startNode(STANDBY);
  await followed(STANDBY, PRIMARY);
  await failOver(`--planned ${STANDBY}`);
  expect(await jobsAt(STANDBY)).toBe(2);
}, 300_000);

it('forms no second cluster without a line if the operator does what the log says, and switches back', async () => {
  await failOver(`--planned ${STANDBY}`);
  cutLine();
  await ended(PRIMARY);
  const advice = /^warren: .*/m.exec(logOf(PRIMARY))![0];
  expect(advice).not.toContain('empty');
  const settings = [...advice.matchAll(/"(\w+: [^"]+)"/g)].map(match => parse(match[1]!) as object);
  const config = parse(readFileSync(configOf(PRIMARY), 'utf8')) as { listen: { clusterPort: number } };
  const clusterAddress = line.get(PRIMARY)!.leadTo(config.listen.clusterPort);
  const start = (...changes: object[]): void => {
    writeFileSync(configOf(PRIMARY), stringify(Object.assign(config, ...changes)));
    cluster.startNode(PRIMARY);
  };
  start(...settings, { listen: { ...config.listen, clusterAddress } });
  await ended(PRIMARY);
  start({ dataDir: join(cluster.directory, 'new') });
  await eventually('the node to wait', () => logOf(PRIMARY).includes(`waiting for ${STANDBY}`));

  healLine();
  await followed(PRIMARY, STANDBY);
  await failOver(`--planned ${PRIMARY}`, STANDBY);
  expect(await jobsAt(PRIMARY)).toBe(1);
}, 300_000);

it('forms no second cluster on an empty disk if the standby is among the peers of the primary', async () => {
  const standby = parse(readFileSync(configOf(STANDBY), 'utf8')) as { listen: { clusterAddress: string } };
  const config = parse(readFileSync(configOf(PRIMARY), 'utf8')) as { peers: object[] };
  config.peers.push({ name: STANDBY, address: standby.listen.clusterAddress });
  writeFileSync(configOf(PRIMARY), stringify(config));
  for (const name of [PRIMARY, STANDBY]) await cluster.stopNode(name, 'SIGTERM');
  cluster.startNode(PRIMARY);
  expect(await jobsAt(PRIMARY)).toBe(1);
  cluster.startNode(STANDBY);
  await followed(STANDBY, PRIMARY);
  await failOver(`--planned ${STANDBY}`);
  cutLine();
  await ended(PRIMARY);

  empty(PRIMARY);
  cluster.startNode(PRIMARY);
  await eventually('the node to wait', () => logOf(PRIMARY).includes(`waiting for ${STANDBY}`));
  healLine();
  expect(await jobsAt(PRIMARY)).toBe(1);
  expect((await cluster.ask(listedMembers, STANDBY)).map(({ name }) => name).sort()).toEqual([PRIMARY, STANDBY]);
}, 300_000);

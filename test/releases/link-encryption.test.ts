import { randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'amqplib';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { listedStandbys } from '../../src/cli/commands/cluster/standby.ts';
import { buildCommit, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { Certificates, nowMs } from '../harness/nodes/certificates.ts';
import { CuttablePort } from '../harness/nodes/cuttable-port.ts';
import { finishUpgrade } from '../harness/nodes/rolling-upgrade.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const directory = mkdtempSync(join(tmpdir(), 'warren-builds-'));
let earlier: string;
beforeAll(() => {
  earlier = buildCommit(directory, PREVIOUS_RELEASE);
}, 200_000);
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const [FIRST, SECOND, THIRD, FOURTH] = ['warren-0', 'warren-1', 'warren-2', 'warren-3'] as const;

const OFF = ['amqpTls', 'grpcTls'].map(name => `  ${name}Port: off\n`).join('');

/** Starts two nodes of the previous release. All calls of nodes pass relays. */
async function start(configuration = '') {
  const relays = await Promise.all([FIRST, SECOND, THIRD, FOURTH].map(() => CuttablePort.open()));
  const traffic: Buffer[] = [];
  for (const relay of relays) relay.onBytes = bytes => traffic.push(bytes);
  const programs = new Map<string, string>();
  const cluster = await ServerCluster.start({
    nodes: 2,
    nodesMax: 4,
    configuration: `${OFF}shardsPerNode: 1\n${configuration}`,
    program: name => programs.get(name) ?? earlier,
    peerAddress: (name, port) => relays[Number(name.at(-1))]!.leadTo(port),
  });
  onTestFinished(async () => {
    await cluster.stop();
    await Promise.all(relays.map(relay => relay.close()));
  });
  return {
    cluster,
    programs,
    async runOn(name: string, program: string): Promise<void> {
      programs.set(name, program);
      await cluster.stopNode(name, 'SIGTERM');
      cluster.startNode(name);
    },
    /** Whether the relays see the body of a message, on its way to both nodes and to the standby. */
    async isReadable({ hasStandby = true } = {}): Promise<boolean> {
      const body = Buffer.from(randomUUID());
      await eventually('a confirm', async () => {
        const connection = (await connect(cluster.url(FIRST))).on('error', () => {});
        const channel = (await connection.createConfirmChannel()).on('error', () => {});
        await channel.assertQueue('payments');
        channel.sendToQueue('payments', body, { persistent: true });
        await channel.waitForConfirms();
        await connection.close();
        return true;
      });
      const now = new Date(nowMs()).toISOString();
      if (hasStandby)
        await eventually('the standby to have the message', async () =>
          (await cluster.ask(listedStandbys, FIRST)).some(row => (row.has_everything_until ?? '') > now),
        );
      return Buffer.concat(traffic.splice(0)).includes(body);
    },
  };
}

it('encrypts the links of nodes and a standby as they are upgraded, and takes no plain one afterwards', async () => {
  const { cluster, programs, runOn, isReadable } = await start();
  // An empty node of this release joins the earlier one.
  programs.set(THIRD, PROGRAM);
  cluster.addNode('standby: true');
  expect(await isReadable()).toBe(true);
  for (const name of [FIRST, SECOND]) await runOn(name, PROGRAM);
  expect(await isReadable()).toBe(false);
  await runOn(SECOND, earlier);
  expect(await isReadable()).toBe(true);
  await runOn(SECOND, PROGRAM);
  await eventually('the end of the upgrade', async () => (await finishUpgrade(cluster, PROGRAM)) === '');

  // Without its majority, the restarted node has only its data directory to tell it of the upgrade.
  await cluster.stopNode(SECOND);
  await runOn(FIRST, PROGRAM);
  cluster.addNode('', [FIRST]);
  await eventually('the earlier release to be refused', () =>
    readFileSync(cluster.logFile(FOURTH), 'utf8').includes('has finished its upgrade, and encrypts all links'),
  );
  cluster.startNode(SECOND);
  expect(await isReadable()).toBe(false);
}, 400_000);

it.each(['offered', 'required'])(
  'keeps the links of a cluster with certificates encrypted: %s',
  async nodes => {
    const certificates = new Certificates();
    onTestFinished(() => certificates.remove());
    const { runOn, isReadable } = await start(`tls: ${JSON.stringify({ ...certificates.tls, nodes })}`);
    for (const [name, program] of [
      [FIRST, PROGRAM],
      [SECOND, PROGRAM],
      [FIRST, earlier],
    ] as const) {
      await runOn(name, program);
      expect(await isReadable({ hasStandby: false })).toBe(false);
    }
  },
  400_000,
);

it('links a standby without certificates to an earlier release that offers them, and then encrypts that link, too', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const { cluster, programs, runOn, isReadable } = await start(
    `tls: ${JSON.stringify({ ...certificates.tls, nodes: 'offered' })}`,
  );
  programs.set(THIRD, PROGRAM);
  cluster.addNode('standby: true');
  await cluster.stopNode(THIRD);
  const file = join(cluster.directory, `${THIRD}.yaml`);
  writeFileSync(file, readFileSync(file, 'utf8').replace(/^tls: .*/m, ''));
  cluster.startNode(THIRD);
  expect(await isReadable()).toBe(true);
  for (const name of [FIRST, SECOND]) await runOn(name, PROGRAM);
  expect(await isReadable()).toBe(false);
}, 400_000);

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'amqplib';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { NEWEST_VERSION, OLDEST_RELEASE, OLDEST_VERSION } from '../../src/lib/versions.ts';
import { type BuildPatch, buildCommit, makeBuild, PREVIOUS_RELEASE, RELEASES } from '../harness/nodes/builds.ts';
import { differences, upgradeAndReturn } from '../harness/nodes/rolling-upgrade.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const NEXT_VERSION = NEWEST_VERSION + 1;
const HASHED = 'state.hash.mixWide(state.counters.ready);';

/** Replicas compare their hashes often. */
const WATCHFUL: BuildPatch = {
  file: 'queue/commands/limits.ts',
  find: 'HASH_SAMPLE_ENTRIES = 1_024',
  replace: 'HASH_SAMPLE_ENTRIES = 32',
};
const KNOWS_NEXT: BuildPatch = {
  file: 'lib/versions.ts',
  find: 'Math.max(...Object.values(VERSIONS))',
  replace: `${NEXT_VERSION}`,
};
/** Every entry that is applied leads to another state than it does in the earlier release. */
const appliesAnew = (when: string): BuildPatch => ({
  file: 'queue/shard-machine.ts',
  find: HASHED,
  replace: `state.hash.mixWide(state.counters.ready + (${when} ? 1 : 0));`,
});

let directory: string;
/** The program of each build. */
let earlier: string;
let later: string;
let hasty: string;
const programs = new Map<string, string>();
let cluster: ServerCluster | undefined;

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'warren-builds-'));
  earlier = makeBuild(join(directory, 'earlier'), [WATCHFUL]);
  later = makeBuild(join(directory, 'later'), [WATCHFUL, KNOWS_NEXT, appliesAnew(`state.version >= ${NEXT_VERSION}`)]);
  hasty = makeBuild(join(directory, 'hasty'), [WATCHFUL, KNOWS_NEXT, appliesAnew('true')]);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
  programs.clear();
});

async function startCluster(): Promise<ServerCluster> {
  cluster = await ServerCluster.start({ program: name => programs.get(name) ?? earlier });
  return cluster;
}

async function restart(node: string, program: string): Promise<void> {
  programs.set(node, program);
  await cluster!.stopNode(node, 'SIGTERM');
  cluster!.startNode(node);
}

it('goes one node at a time under load, and back, until an operator says that it is finished', async () => {
  await upgradeAndReturn({ earlier, later, version: NEXT_VERSION });
}, 400_000);

it('is noticed when a release uses new behaviour too early', async () => {
  const one = await startCluster();
  await restart('warren-0', hasty);
  await one.serving('warren-0');
  const client = await connect(one.url('warren-1'));
  client.on('error', () => {});
  const channel = await client.createChannel();
  channel.on('error', () => {});
  await channel.assertQueue('hasty', { durable: true });
  await eventually('the replicas to differ', () => {
    channel.sendToQueue('hasty', Buffer.from('one entry more'));
    return differences(one) > 0;
  });
});

it('says why a node of this build does not serve beside earlier releases, and loses nothing on the ways out', async () => {
  const before = buildCommit(join(directory, 'before'), RELEASES.at(-2)!);
  const previous = buildCommit(join(directory, 'previous'), PREVIOUS_RELEASE);
  const names = ['warren-0', 'warren-1', 'warren-2'];
  for (const name of names) programs.set(name, before);
  const one = await startCluster();
  const logged = (text: string) => eventually(text, () => readFileSync(one.logFile('warren-2'), 'utf8').includes(text));
  /** Publishes a message, and returns how many the queue has. */
  const publish = async (node: string): Promise<number> => {
    await one.serving(node);
    const client = await connect(one.url(node));
    const channel = await client.createConfirmChannel();
    await channel.assertQueue('kept');
    channel.sendToQueue('kept', Buffer.from(node));
    await channel.waitForConfirms();
    const { messageCount } = await channel.checkQueue('kept');
    await client.close();
    return messageCount;
  };
  await publish('warren-2');

  await restart('warren-2', PROGRAM);
  await logged(`runs a release before ${OLDEST_RELEASE}`);
  await publish('warren-0');
  for (const name of names.toReversed()) {
    await restart(name, previous);
    await one.serving(name);
  }

  await restart('warren-2', PROGRAM);
  await logged(`the upgrade to ${OLDEST_RELEASE} is not finished`);
  await publish('warren-1');
  await restart('warren-2', previous);
  await publish('warren-2');
  expect((await one.status()).upgrade.version).toBeLessThan(OLDEST_VERSION);

  await Promise.all(names.map(name => one.stopNode(name, 'SIGTERM')));
  for (const name of names) {
    programs.set(name, PROGRAM);
    one.startNode(name);
  }
  expect(await publish('warren-0')).toBe(5);
  expect((await one.status('warren-0')).upgrade.version).toBe(OLDEST_VERSION);
}, 400_000);

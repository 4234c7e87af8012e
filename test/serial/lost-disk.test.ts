import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { checkHistory } from '../harness/load/history-checker.ts';
import { LoadedQueue } from '../harness/load/loaded-queue.ts';
import { listedMembers, wholeCluster } from '../harness/nodes/cluster-members.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const MESSAGES = 200;

describe('a disk that is lost under load', () => {
  let cluster: ServerCluster;
  let load: LoadedQueue;

  beforeAll(async () => {
    cluster = await ServerCluster.start({});
    load = await LoadedQueue.start(cluster, { queue: 'loaded', perSecond: 500, bodyBytes: 500, prefetch: 100 });
  });
  afterAll(() => cluster.stop());

  it('costs nothing, and neither does the next one', async () => {
    await eventually('messages to flow', () => load.history.length > 1_000);
    const leader = await cluster.leaderOf('loaded');
    // First the leader's, then that of a node which the first one was filled from.
    const victims = [leader, cluster.nodes.find(({ name }) => name !== leader)!.name];
    for (const victim of victims) {
      await wholeCluster(cluster);
      await cluster.stopNode(victim);
      rmSync(cluster.dataDirectory(victim), { recursive: true });
      cluster.startNode(victim);
      await cluster.serving(victim);
    }
    await wholeCluster(cluster);
    expect((await listedMembers(cluster)).map(({ id }) => id)).toHaveLength(3);
    expect(Math.max(...(await listedMembers(cluster)).map(({ id }) => id))).toBe(5);
    // The data on these two is now sufficient without the node that was never touched.
    const untouched = cluster.nodes.find(({ name }) => !victims.includes(name))!;
    await cluster.stopNode(untouched.name);
    await load.drain(60_000);
    const { counts, confirmedShare, examples } = checkHistory(load.history);
    expect(examples).toEqual([]);
    expect(Object.values(counts).every(count => count === 0)).toBe(true);
    expect(confirmedShare).toBeGreaterThan(0.9);
  });

  it('leaves one from which the cluster goes on', async () => {
    const [survivor, other] = cluster.nodes.filter(({ running }) => running).map(({ name }) => name) as [
      string,
      string,
    ];
    const client = await connect(cluster.url(other));
    const channel = await client.createConfirmChannel();
    await channel.assertQueue('kept');
    for (let i = 0; i < MESSAGES; i++) channel.sendToQueue('kept', Buffer.from(String(i)), { persistent: true });
    await channel.waitForConfirms();
    await client.close();
    await Promise.all([survivor, other].map(name => cluster.stopNode(name, 'SIGTERM')));
    const lost = cluster.nodes.map(({ name }) => name).filter(name => name !== survivor);
    for (const name of lost) rmSync(cluster.dataDirectory(name), { recursive: true });

    for (const name of [survivor, ...lost]) cluster.startNode(name);
    await eventually('warren status to show the empty disks', async () => {
      const words = [PROGRAM, 'status', '--address', `127.0.0.1:${cluster.node(survivor).grpc}`];
      const { stdout } = await promisify(execFile)(process.execPath, words).catch(() => ({ stdout: '' }));
      return lost.every(name => new RegExp(`^${name} +\\d+ +empty disk `, 'm').test(stdout));
    });
    await Promise.all([survivor, ...lost].map(name => cluster.stopNode(name)));

    const recover = async (...more: string[]): Promise<string> => {
      const words = ['cluster', 'recover', '--config', join(cluster.directory, `${survivor}.yaml`), ...more];
      return (await promisify(execFile)(process.execPath, [PROGRAM, ...words])).stdout;
    };
    expect(await recover()).toContain('Nothing was changed.');
    expect(await recover('--accept-loss')).toContain(`The cluster can now continue from ${survivor}`);
    for (const name of [survivor, ...lost]) cluster.startNode(name);
    await cluster.allServing();
    await wholeCluster(cluster);
    // The newcomers have it, too.
    await cluster.stopNode(survivor);
    await eventually('all messages to be there', async () => {
      const { queues } = await cluster.status(lost[0]);
      return queues?.find(({ name }) => name === 'kept')?.ready === MESSAGES;
    });
  });
});

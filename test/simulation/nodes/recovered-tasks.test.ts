import { expect, it } from 'vitest';
import type { Management } from '../../../src/admin/management.ts';
import { claim } from '../../../src/broker/internal/claim.ts';
import { claimName } from '../../../src/broker/internal/claim-names.ts';
import type { InternalClient } from '../../../src/broker/internal/internal-client.ts';
import type { Result } from '../../../src/broker/port/broker.ts';
import { DEFAULT_VHOST as vhost } from '../../../src/broker/port/names.ts';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import { SeededRandom } from '../../../src/lib/random.ts';
import { type TaskKey, taskOf } from '../../../src/service-definitions/task.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { SITE, untilFollowed } from './operator.ts';
import { ShellCluster } from './shell-cluster.ts';
import { equip } from './watched-cluster.ts';

/** The shard of a queue loses entries while a bulk operation is unfinished, and gives their numbers to new messages. */

const order = { vhost, queue: 'q', user: 'guest' };
const CLAIM = claimName('job', 'task-1');
const LOST = "the shard of queue 'q' has lost data";

const OPERATIONS: Record<string, (management: Management) => Promise<Result<TaskKey>>> = {
  deletion: ({ redrives }) => redrives.delete({ ...order, search: { key: '#' } }),
  move: ({ redrives }) => redrives.move({ ...order, to: 'target' }),
  replay: ({ replays }) => replays.start({ ...order, to: 'target', rate: undefined, messages: {}, allStates: true }),
  purge: async ({ clearings }) => {
    const purge = { ...order, kind: 'purge-queues', queues: ['q'] } as const;
    const counted = await clearings.dryRun(purge);
    return counted.ok ? clearings.start(purge, counted.value.shown) : counted;
  },
};

const withOneReplica = (options: ClusterOptions): ClusterOptions => ({
  ...options,
  metadata: { ...options.metadata, replicasPerShard: 1 },
});

/** The queue `q` is only on `holder`, and `target` only on `spared`. */
async function started() {
  const shell = await ShellCluster.formed({ change: withOneReplica });
  const { world } = shell;
  await (await shell.client('node-0')).declare('q', { arguments: table({ 'x-history-max-age': text('1h') }) });
  const shard = shell.homeOf('q');
  const holder = shell.leaderOf(shard)!.name;
  const spared = shell.names.find(name => name !== holder)!;
  await (await shell.client(spared)).declare('target');
  expect(shell.leaderOf(shell.homeOf('target'))!.name).toBe(spared);
  await world.run(1_000);
  const copy = Object.assign(shell.diskOf(holder).copy(new SeededRandom(1)), { isOutdated: false });
  let claimer: InternalClient | undefined;
  const start = async (name: string): Promise<void> => {
    const node = shell.start(name);
    await world.until(`${name} serves`, () => node.isReady);
    await world.run(1_000);
    equip(shell, node);
  };
  /** Without the claim, the node would begin the task before the test has published. */
  const startWithClaim = async (name: string): Promise<void> => {
    shell.start(name);
    await world.until(`${name} serves`, () => shell.node(name).isReady);
    const { topology } = shell.node(name).cluster!.replicas.metadata.machine;
    await world.until('the earlier claim has ended', () => topology.queue(vhost, CLAIM) === undefined);
    await holdClaim(name);
    equip(shell, shell.node(name));
  };
  const holdClaim = async (name: string): Promise<void> => {
    const claimed = claim(shell.node(name).broker, { vhost }, CLAIM, () => {});
    claimer = await world.answer('the claim', claimed);
    expect(claimer).toBeDefined();
  };
  return {
    holder,
    spared,
    /** The test has the claim of the task, so no node works on it until `outcomeAt`. */
    async order(operation: string): Promise<TaskKey> {
      await holdClaim(spared);
      const [first] = shell.running().map(node => equip(shell, node));
      const task = await world.answer('the order', OPERATIONS[operation]!(first!.management));
      if (!task.ok) throw new Error(JSON.stringify(task.error));
      await world.run(500);
      return task.value;
    },
    async publish(name: string, count: number): Promise<void> {
      const client = await shell.client(name);
      for (let i = 0; i < count; i++) {
        await world.until('it may publish', () => client.connection.mayPublish);
        const number = client.publish('q', `${i}`) as number;
        await world.until('the confirm', () => client.confirmedNumbers.has(number));
      }
    },
    /** Returns the end of the task, and the numbers of messages in `q` and `target`. */
    async outcomeAt(name: string, task: TaskKey) {
      const client = await shell.client(name);
      claimer!.close();
      const end = () => taskOf(client.gateway.parameters, task)?.end;
      await world.until('the task ends', () => end() !== undefined);
      return { end: end()!, counts: [await client.count('q'), await client.count('target')] };
    },
    async recoverShard(): Promise<void> {
      shell.kill(holder);
      shell.replaceDisk(holder);
      await start(holder);
      const { lostShards } = shell.node(spared).cluster!.members;
      const recovered = await world.answer('the command', lostShards.recover({ shard, acceptsLoss: true }));
      expect(recovered).toMatchObject({ ok: true });
      await world.run(1_500);
    },
    async recoverCluster(from = spared): Promise<void> {
      for (const name of shell.names) shell.kill(name);
      await shell.recover(from);
      await startWithClaim(from);
    },
    async revertDisk(): Promise<void> {
      shell.kill(holder);
      shell.useDisk(holder, copy);
      await start(holder);
    },
    async failOver(): Promise<void> {
      shell.follow(SITE);
      await untilFollowed(shell);
      for (const name of [...shell.names, SITE]) shell.kill(name);
      await shell.failOver(SITE);
      await startWithClaim(SITE);
    },
  };
}

it.each([
  ['deletion', 'recoverShard'],
  ['deletion', 'recoverCluster'],
  ['deletion', 'revertDisk'],
  ['move', 'recoverShard'],
  ['purge', 'recoverCluster'],
  ['replay', 'recoverShard'],
] as const)('a %s takes no new message after %s', async (operation, loss) => {
  const scene = await started();
  await scene.publish(scene.holder, 30);
  const task = await scene.order(operation);
  await scene[loss]();
  await scene.publish(scene.spared, 2);
  const { end, counts } = await scene.outcomeAt(scene.spared, task);
  expect(counts).toEqual([2, 0]);
  expect(end.reason ?? end.remarks[0]).toContain(LOST);
});

it.each(['recovery', 'failover'])('a move continues after a %s that has kept its messages', async event => {
  const scene = await started();
  await scene.publish(scene.holder, 30);
  const task = await scene.order('move');
  await (event === 'recovery' ? scene.recoverCluster(scene.holder) : scene.failOver());
  const name = event === 'recovery' ? scene.holder : SITE;
  await scene.publish(name, 2);
  expect(await scene.outcomeAt(name, task)).toMatchObject({ end: { state: 'done' }, counts: [2, 30] });
});

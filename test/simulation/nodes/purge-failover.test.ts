import { expect, it } from 'vitest';
import type { ShardState } from '../../../src/queue/state/shard-state.ts';
import type { Received } from './shell-cluster.ts';
import { Scene } from './watched-scene.ts';

const [MESSAGES, PREFETCH] = [1_000, 5];

it.each([1, 2, 3])('a purge that meets a failover leaves no parked message (%i)', async seed => {
  const scene = await Scene.begin({ seed });
  const { shell, watched } = scene;
  const { world } = shell;
  await scene.queue('q');
  for (let sent = 0; sent < MESSAGES; sent += 50) await scene.publish('q', 50);
  const leader = shell.leaderOf(shell.homeOf('q'))!;
  const { state } = leader.cluster!.replicas.shard(shell.homeOf('q'))!.machine as unknown as { state: ShardState };
  const [operator, worker] = await Promise.all(
    shell.names.filter(name => name !== leader.name).map(name => shell.client(name)),
  );
  const { lists } = watched.nodes[shell.names.indexOf(operator!.node.name)]!.queries;
  operator!.node.giveBackElsewhere = queue => lists.giveBack(queue);

  const held: Received[] = [];
  worker!.onDelivery = received => held.push(received);
  await worker!.consume('q', 1, { window: PREFETCH });
  const parked = (): number => state.queues.get(scene.recordOf('q').id)!.messages.unacked - 2 * PREFETCH;
  let settled = 0;
  while (parked() <= 0) {
    expect(settled).toBeLessThan(MESSAGES);
    for (const received of held.splice(0, 1)) {
      worker!.settle(received);
      settled++;
    }
    await world.run(1);
  }
  await world.run(10);
  expect(parked()).toBeGreaterThan(0);

  shell.kill(leader.name);
  const purged = await operator!.answer('the purge', operator!.session.purgeQueue('q'));
  await world.run(5_000);
  expect(purged).toEqual({ ok: true, value: { messageCount: MESSAGES - settled - held.length } });
  expect([await operator!.count('q'), held.length]).toEqual([0, PREFETCH]);
});

import { targetAt, targetOf } from '../../src/cli/perf/target.ts';
import { at } from '../../src/http-api/paths.ts';
import { DevCluster } from '../../test/harness/nodes/warren-cluster.ts';
import { delay } from '../../test/harness/waiting.ts';
import type { Peer } from './peer.ts';

const MOVE_EVERY_MS = 1_000;

interface Choice {
  readonly name?: string;
  readonly program?: string | undefined;
  /** Whether each queue moves to another shard every second. */
  readonly isMoving?: boolean;
  readonly environment?: Readonly<Record<string, string>>;
}

export async function startWarren({
  name = 'Warren',
  program,
  isMoving = false,
  environment = {},
}: Choice = {}): Promise<Peer> {
  const cluster = await DevCluster.start({ program, environment });
  let isOver = !isMoving;
  const move = async (): Promise<void> => {
    const admin = await cluster.admin();
    for (; !isOver; await delay(MOVE_EVERY_MS)) {
      const { queues } = await cluster.status();
      // The run may just have ended, and its queues with it.
      for (const { vhost, name } of queues ?? [])
        await admin.api('PUT', at('queues/:vhost/:queue/relocate', vhost, name)).catch(() => {});
    }
    admin.close();
  };
  const moving = move();
  const urls = cluster.nodes.map(({ name }) => cluster.url(name));
  return {
    name,
    pids: cluster.nodes.map(({ pid }) => pid),
    target: () => {
      const target = targetOf(urls);
      if (!target.ok) throw new Error(target.error);
      return target.value;
    },
    targetAt: node => targetAt([new URL(urls[node]!)]),
    leaderOf: async queue => cluster.nodes.indexOf(cluster.node(await cluster.leaderOf(queue))),
    stop: async () => {
      isOver = true;
      await moving;
      await cluster.stop();
    },
  };
}

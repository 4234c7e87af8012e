import { afterAll, beforeAll, expect, it } from 'vitest';
import { runDoubledPublishes } from '../harness/load/duplicate-publishes.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';

let cluster: DevCluster;

beforeAll(async () => {
  cluster = await DevCluster.start({ restartAfterMs: 500 });
});

afterAll(() => cluster?.stop());

/** `npm run long -- deduplication` does it with a million publishes, by three libraries. */
it('messages that are published twice come once, over kills of the leader and of their publishers', async () => {
  const faults = await runDoubledPublishes(cluster, { ids: 20_000, publishers: ['amqplib', 'amqplib'], kills: 2 });
  expect(faults).toEqual({ lost: 0, doubled: 0 });
});

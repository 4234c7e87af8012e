import { expect, it } from 'vitest';
import { explainQueue } from '../../../../src/admin/diagnostics/explain-queue.ts';
import type { AskLeader } from '../../../../src/broker/operators/leader-queries.ts';
import type { QueueRecord } from '../../../../src/broker/records/topology-records.ts';
import { groupId } from '../../../../src/lib/ids.ts';
import { localManagement } from '../../../harness/broker/management.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';
import { ALICE, consume, declare, enqueue, QUEUE, ShardDriver } from '../../../harness/queue/shard-driver.ts';

const queue = { id: QUEUE, name: 'jobs', home: { kind: 'shard', group: groupId(3) }, arguments: new Map() } as never;

/** `ask` answers for the leader of the queue; no node answers for its clients. */
async function explained(ask: () => unknown) {
  const { management } = localManagement();
  const clock = new ManualClock();
  const state = await management.state();
  const shards = [{ id: 3, replicas: ['warren-0', 'warren-1', 'warren-2'] }] as never;
  const lists = { clientsOf: async () => new Map() } as never;
  const queries = { ask: (async () => ask()) as AskLeader, lists };
  const found = explainQueue({ queries, clock, state: async () => ({ ...state, shards }) }, queue as QueueRecord);
  for (let i = 0; i < 10; i++) {
    await new Promise(resolve => setImmediate(resolve));
    clock.advance(1_000);
  }
  return found;
}

it('names the nodes that must run while the queue has no leader', async () => {
  expect(await explained(() => undefined)).toEqual([
    {
      of: 'messages',
      reason: 'no-leader',
      text: 'the queue has no leader; most of these nodes must run: warren-0, warren-1, warren-2',
    },
  ]);
});

it('says that the node of a consumer does not answer', async () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(), consume(1, { tag: 'one', prefetch: 1 }), enqueue('a'), enqueue('b'));
  expect(await explained(() => driver.machine.browser.explain(QUEUE, 10))).toMatchObject([
    { of: 'messages', reason: 'consumers', messages: 1 },
    { of: 'consumer', tag: 'one', reason: 'silent-node' },
  ]);
});

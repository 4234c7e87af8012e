import { expect, it } from 'vitest';
import { QueueCounter } from '../../../../src/admin/lists/queue-counter.ts';
import type { QueueStatistics } from '../../../../src/broker/operators/queue-statistics.ts';
import type { NodeId, QueueId } from '../../../../src/lib/ids.ts';
import { COUNTED } from '../../../harness/broker/management.ts';
import { declareQueueIn, emptyTopology } from '../../../harness/broker/metadata.ts';

/** Counts the queues of a list while the leader of `changing` is missing for some queries. */
function listOf(missing: number) {
  const { topology } = emptyTopology();
  const [calm, changing] = ['calm', 'changing'].map(name => declareQueueIn(topology, name).id);
  const asked: QueueId[][] = [];
  const pauses: number[] = [];
  const queueStatistics = async (ids: readonly QueueId[]) => {
    asked.push([...ids]);
    const answered = ids.filter(id => id !== changing || asked.length > missing);
    return new Map<QueueId, QueueStatistics>(answered.map(id => [id, { ...COUNTED, node: 1 as NodeId }]));
  };
  const after = (delayMs: number, callback: () => void) => {
    pauses.push(delayMs);
    callback();
    return () => {};
  };
  const counter = new QueueCounter({
    gateway: { topology },
    queries: { lists: { queueStatistics } as never },
    clock: { after },
  });
  return { calm: calm!, changing: changing!, counter, asked, pauses, topology };
}

it('asks again about a queue whose leader changes', async () => {
  const { calm, changing, counter, asked, pauses } = listOf(2);
  expect([...(await counter.count([calm, changing])).keys()]).toEqual([calm, changing]);
  expect(asked).toEqual([[calm, changing], [changing], [changing]]);
  expect(pauses).toEqual([50, 100]);
});

it('waits for a lost shard once in a list', async () => {
  const { calm, changing, counter, asked, pauses } = listOf(Number.POSITIVE_INFINITY);
  expect([...(await counter.count([calm, changing])).keys()]).toEqual([calm]);
  expect(pauses).toEqual([50, 100, 200, 400]);
  await counter.count([changing]);
  expect([asked.length, pauses.length]).toEqual([6, 4]);
});

it('does not wait for a queue that was deleted meanwhile', async () => {
  const { calm, changing, counter, pauses, topology } = listOf(Number.POSITIVE_INFINITY);
  topology.removeQueue(changing);
  expect([...(await counter.count([calm, changing])).keys()]).toEqual([calm]);
  expect(pauses).toEqual([]);
});

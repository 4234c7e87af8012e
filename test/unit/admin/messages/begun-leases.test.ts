import { expect, it } from 'vitest';
import { BegunLeases } from '../../../../src/admin/messages/begun-leases.ts';
import type { Asked, AskLeader } from '../../../../src/broker/operators/leader-queries.ts';
import type { QueueRecord } from '../../../../src/broker/records/topology-records.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

const queue = (id: number) => ({ id, home: { kind: 'shard', group: 1 } }) as QueueRecord;

it('asks the leader once in two seconds for each queue', async () => {
  const clock = new ManualClock();
  const asked: unknown[] = [];
  let ids: number[] = [];
  const ask = async (_name: string, { id }: Asked) => asked.push(id) && ids;
  const leases = new BegunLeases({ clock, queries: { ask: ask as AskLeader } });
  await Promise.all([1, 1, 2].map(id => leases.of(queue(id))));
  ids = [7];
  clock.advance(1_999);
  expect([await leases.of(queue(1)), asked]).toEqual([{ ok: true, value: new Set() }, [1, 2]]);
  clock.advance(1);
  expect([await leases.of(queue(1)), asked]).toEqual([{ ok: true, value: new Set([7]) }, [1, 2, 1]]);
});

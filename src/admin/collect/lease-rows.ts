import type { LeaseRow } from '../../broker/operators/lease-row.ts';
import type { ShardLeaderRole } from '../../cluster/shard/shard-leader-role.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { trackedIdOf } from '../../message/properties.ts';
import type { BodyReference } from '../../queue/commands/effects.ts';
import type { Received } from './ask-leader.ts';
import { PAGE_MAX, readBlocks } from './message-blocks.ts';

/** Further leases of a queue are only counted. */
const LEASES_MAX = 500;

/** Lists the leases of a queue. They share one page of messages, of which the ids are read. */
export async function leaseRows(leader: ShardLeaderRole, { queue, id }: Received<'leases'>): Promise<LeaseRow[]> {
  const all = leader.machine.browser.leases(queue, id);
  const leases = all.slice(0, LEASES_MAX);
  const share = Math.ceil(PAGE_MAX.countMax / leases.length);
  const shown = leases.map(lease => ({ ...lease, bodies: firstOf(lease.bodies, share) }));
  const rows: LeaseRow[] = [];
  for (const { bodies, untilMs, progressMs, ...lease } of shown) {
    const jobIds: string[] = [];
    for (const body of bodies) {
      // One by one, because a whole entry of the log is read for each message.
      const [block] = await readBlocks(leader.bodies, [body], 0, 0);
      const jobId = block && trackedIdOf(decodeMessageBlock(block).properties);
      if (jobId !== undefined) jobIds.push(jobId);
    }
    rows.push({ ...lease, jobIds, total: all.length, leftMs: Math.max(0, Math.round(untilMs - leader.timeMs)) });
  }
  return rows;
}

function firstOf(bodies: Iterable<BodyReference>, count: number): BodyReference[] {
  const first: BodyReference[] = [];
  for (const body of bodies) if (first.push(body) === count) break;
  return first;
}

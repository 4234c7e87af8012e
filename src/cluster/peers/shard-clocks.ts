import type { QueueHome } from '../../broker/records/topology-records.ts';
import { METADATA_GROUP, type NodeId } from '../../lib/ids.ts';
import type { ReportedTime } from '../metadata/lease-frames.ts';
import type { Replicas } from '../node-session/replicas.ts';
import type { VolatileShard } from '../shard/volatile-shard.ts';

/** Smaller differences are due to the network, and to clocks that NTP corrects. */
const AHEAD_MIN_MS = 1_000;

export interface ShardClocksDependencies {
  readonly self: NodeId;
  /** The time of day by most nodes' clocks. */
  readonly wallMs: () => number;
  readonly replicas: () => Pick<Replicas, 'times' | 'shard' | 'shards'>;
  readonly volatile: () => Pick<VolatileShard, 'leaderRole'> | undefined;
}

/** The home of the queues in the memory of a node has the negative number of the node. */
type HomeNumber = number;

/**
 * How far the times of shards are ahead of the time of day (R28). Clocks that were wrong once can leave them ahead for long.
 */
export class ShardClocks {
  readonly #deps: ShardClocksDependencies;
  readonly #aheadMs = new Map<HomeNumber, number>();

  constructor(deps: ShardClocksDependencies) {
    this.#deps = deps;
  }

  /** Returns the times that this node tells the others. Group 0 stands for the queues in its memory. */
  own(): ReportedTime[] {
    const { self, replicas, volatile } = this.#deps;
    const times = replicas().times();
    const volatileMs = volatile()?.leaderRole.timeMs;
    if (volatileMs !== undefined) times.push({ group: METADATA_GROUP, timeMs: volatileMs });
    for (const time of times) this.told(self, time);
    return times;
  }

  /** Called twice a second with the time of each shard, and of the queues in the memory of `node` if the group is 0. */
  told(node: NodeId, { group, timeMs }: ReportedTime): void {
    if (node !== this.#deps.self) this.#deps.replicas().shard(group)?.timeTold(node, timeMs);
    this.#aheadMs.set(group || -node, timeMs - this.#deps.wallMs());
  }

  /** Returns the latest time that this node has applied. A shard with one voter does not count, because one clock has set its time. */
  lastEntryMs(): number {
    let lastMs = 0;
    for (const { driver, machine } of this.#deps.replicas().shards())
      if (driver.raft.membership.voters.length > 1) lastMs = Math.max(lastMs, machine.timeMs);
    return lastMs;
  }

  /** Returns how far a home is ahead; 0 if that is less than a second. */
  aheadMs(home: QueueHome): number {
    const aheadMs = this.#clockLeadMs(home);
    return aheadMs < AHEAD_MIN_MS ? 0 : aheadMs;
  }

  #clockLeadMs(home: QueueHome): number {
    const known = this.#aheadMs.get(home.kind === 'shard' ? home.group : -home.node);
    if (known !== undefined) return known;
    // The replica on this node knows at least the time of the last entry.
    const timeMs = home.kind === 'shard' ? this.#deps.replicas().shard(home.group)?.machine.timeMs : undefined;
    return timeMs === undefined ? 0 : timeMs - this.#deps.wallMs();
  }
}

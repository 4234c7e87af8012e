import type { GroupId, NodeId } from '../../lib/ids.ts';
import type { GroupDriver } from '../../replication/replica/group-driver.ts';

/** Voters with a lag up to this number of entries are equally good as the next leader. */
const LAG_ENTRIES_MAX = 64;

/** A group that this node has a replica of. */
export type HandedOver = Pick<GroupDriver<unknown>, 'group' | 'raft'>;

/**
 * Transfers the group's leadership to another voter; Raft brings it up to date first. The group's number selects the voter, so that one
 * node does not get all leaderships; a later `turn` selects the next one. Returns false if no voter can take over.
 */
export function handOver({ group, raft }: HandedOver, mayLead: (node: NodeId) => boolean, turn = 0): boolean {
  const isUnderWay = !raft.acceptsProposals;
  if (isUnderWay) return true;
  const { voters } = raft.membership;
  const heirs = raft
    .status()
    .peers.filter(({ peer, recentlyActive }) => recentlyActive && voters.includes(peer) && mayLead(peer))
    .sort((a, b) => b.match - a.match);
  const near = heirs
    .filter(({ match }) => raft.lastId.index - match <= LAG_ENTRIES_MAX)
    .sort((a, b) => a.peer - b.peer);
  const heir = near[(group + turn) % near.length] ?? heirs[0];
  return heir !== undefined && raft.transferLeadership(heir.peer);
}

/** Like `handOver`, for a leader that must leave: a slow node takes over only if no other one can. */
export const handOverToFast = (
  group: HandedOver,
  mayLead: (node: NodeId) => boolean,
  isSlow: (node: NodeId) => boolean,
  turn = 0,
): boolean => handOver(group, node => mayLead(node) && !isSlow(node), turn) || handOver(group, mayLead, turn);

export interface DepartureDependencies {
  /** Group 0 and the shards. */
  readonly groups: () => Iterable<HandedOver>;
  /** Whether the node may become a leader: it must be reachable, and not leaving. */
  readonly mayLead: (node: NodeId) => boolean;
  readonly isSlow: (node: NodeId) => boolean;
  readonly wake: (group: GroupId) => void;
}

/** Transfers the leaderships of a node that is about to stop, while its clients still work. */
export class Departure {
  readonly #deps: DepartureDependencies;
  #untilMs: number | undefined;
  #isOver: (() => void) | undefined;

  constructor(deps: DepartureDependencies) {
    this.#deps = deps;
  }

  /** Resolves when this node leads no group that another node could lead, or at that time. */
  begin(untilMs: number): Promise<void> {
    this.#untilMs = untilMs;
    return new Promise(resolve => {
      this.#isOver = resolve;
    });
  }

  tick(nowMs: number): void {
    if (this.#untilMs === undefined) return;
    let isLeading = false;
    for (const driver of this.#deps.groups()) {
      if (driver.raft.role !== 'leader') continue;
      if (handOverToFast(driver, this.#deps.mayLead, this.#deps.isSlow)) isLeading = true;
      this.#deps.wake(driver.group);
    }
    if (!isLeading || nowMs >= this.#untilMs) this.#isOver?.();
  }
}

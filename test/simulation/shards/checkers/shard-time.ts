import { ByteReader } from '../../../../src/lib/bytes.ts';
import type { GroupId, LogIndex, NodeId, Term } from '../../../../src/lib/ids.ts';
import type { GroupWrite } from '../../../../src/raft/log-store.ts';
import { decodeMembership } from '../../../../src/raft/membership.ts';
import { EntryKind, type Membership } from '../../../../src/raft/messages.ts';
import type { ApplyMeta } from '../../../../src/raft/state-machine.ts';
import type { SimReplica } from '../sim-replica.ts';
import { Checker } from './checker.ts';

/** The maximum factor by which shard time is slower than the leader's monotonic clock while it is ahead of the wall clocks. */
const SLOWING_MAX = 0.1;
/** Behind the version of the payload. */
const TIME_AT = 1;
const TOLERANCE_MS = 1;

/** The last command that a leader wrote. */
interface Written {
  readonly term: Term;
  readonly timeMs: number;
  readonly monotonicMs: number;
  /** The members at that time and since: the leader may have told a time that no entry has. */
  readonly members: Membership[];
}

/**
 * Shard time (R28): along the log it never goes back; within a term it moves with the leader's monotonic clock, or a
 * little slower; and it jumps forward only to where the wall clocks of a majority are or were.
 */
export class ShardTimeChecker extends Checker {
  readonly title = 'shard time';
  /** By group: the times of what was applied, by index. */
  readonly #applied = new Map<GroupId, { index: LogIndex; timeMs: number }>();
  readonly #written = new Map<SimReplica, Written>();
  /** By group: the voters with which a leader has written a time. */
  readonly #voters = new Map<GroupId, Set<readonly NodeId[]>>();

  /**
   * Whether a message waits for a delivery time that a majority of its shard's clocks has not reached.
   * Their earliest settings count, because a shard converts a delivery time once, when the message arrives.
   */
  get awaitsClocks(): boolean {
    const { auditor } = this.cluster;
    return [...this.#voters].some(([group, voters]) =>
      [...(auditor.model(group)?.queues.values() ?? [])]
        .flatMap(({ delayed }) => delayed.filter(({ handedOutMs }) => handedOutMs === 0))
        .some(message => [...voters].some(nodes => this.#areMostBefore(nodes, auditor.deliveryTimeOf(message)))),
    );
  }

  #areMostBefore(nodes: readonly NodeId[], dayMs: number): boolean {
    return nodes.filter(node => this.cluster.node(node).clock.wallMsMin < dayMs).length * 2 > nodes.length;
  }

  /** The first replica that applies an entry; the others have the same one. */
  override onApply(replica: SimReplica, { index }: ApplyMeta, payload: Uint8Array): void {
    const known = this.#applied.get(replica.group);
    if (known !== undefined && index <= known.index) return;
    const timeMs = timeOf(payload);
    if (known !== undefined && timeMs < known.timeMs) {
      this.fail(
        `the time of group ${replica.group} goes back by ${known.timeMs - timeMs} ms from entry ${known.index} to ${index}`,
      );
    }
    this.#applied.set(replica.group, { index, timeMs });
  }

  override onWrite(replica: SimReplica, { entries }: GroupWrite): void {
    if (replica.raft.role !== 'leader') return;
    for (const { kind, term, payload } of entries) {
      if (kind === EntryKind.configuration) this.#written.get(replica)?.members.push(decodeMembership(payload)!);
      if (kind === EntryKind.command && term === replica.raft.term) this.#checkPace(replica, term, timeOf(payload));
    }
  }

  #checkPace(replica: SimReplica, term: Term, timeMs: number): void {
    const { monotonicMs } = replica.node;
    const before = this.#written.get(replica);
    this.#written.set(replica, { term, timeMs, monotonicMs, members: [replica.raft.membership] });
    const voters = this.#voters.get(replica.group) ?? new Set();
    this.#voters.set(replica.group, voters.add(replica.raft.membership.voters));
    if (before?.term !== term) return;
    const elapsed = monotonicMs - before.monotonicMs;
    const moved = timeMs - before.timeMs;
    const name = `node ${replica.node.id} moves the time of group ${replica.group} by ${moved} ms while its clock moves by ${elapsed}`;
    if (moved < elapsed * (1 - SLOWING_MAX) - TOLERANCE_MS) this.fail(name);
    if (
      moved > elapsed + TOLERANCE_MS &&
      !this.#isSaidByMajority([...before.members, replica.raft.membership], timeMs)
    ) {
      this.fail(`${name}; no majority of the voters' wall clocks was ever there`);
    }
  }

  /** Clocks may have been set back since they were heard, and run at other rates; a change of the members may stand behind the entry. */
  #isSaidByMajority(members: readonly Membership[], timeMs: number): boolean {
    const { clockSkew, electionTicks: _ } = this.cluster.swarm;
    const toleranceMs = TOLERANCE_MS + 2 * (clockSkew ?? 0) * this.cluster.world.nowMs;
    const groups = members.flatMap(({ voters, outgoing }) => [voters, outgoing]);
    return groups.some(nodes => {
      const ahead = nodes.filter(node => this.cluster.node(node).clock.wallMsMax + toleranceMs >= timeMs);
      return ahead.length * 2 > nodes.length;
    });
  }
}

const timeOf = (payload: Uint8Array): number => new ByteReader(payload.subarray(TIME_AT)).f64();

import type { NodeId } from '../../lib/ids.ts';
import type { Membership } from '../../raft/messages.ts';
import { metadataVoterCount } from '../metadata/formation.ts';
import { NO_ZONES, type Zones } from '../metadata/zones.ts';

/** Facts about the members that the leader of group 0 knows. */
export interface MemberState {
  /** Whether the node has the log, without a vote. */
  readonly isReady: (node: NodeId) => boolean;
  /** Whether the node has been unreachable for long enough to be replaced. */
  readonly isGone: (node: NodeId) => boolean;
  /** The zones of the members. */
  readonly zones?: Zones;
  /** The leader of the group, which keeps its vote. Another voter of its zone can lose its vote instead. */
  readonly leader?: NodeId;
}

/**
 * The members that vote in group 0. Present voters keep their votes, and members that have the log come before the others. A voter that
 * is gone gives its vote to a member that has the log. If there is none, one voter that is gone may keep its vote: the majority is the
 * same with it and without it. With two of them the next failure would leave no majority. The voters are in as many different zones as
 * possible.
 */
export function metadataVoters(current: readonly NodeId[], members: readonly NodeId[], state: MemberState): NodeId[] {
  const { isReady, isGone } = state;
  const staying = current.filter(node => members.includes(node));
  const present = staying.filter(node => !isGone(node));
  const others = members.filter(node => !staying.includes(node));
  const candidates = new Set([...present, ...others.filter(isReady), ...staying, ...others]);
  const there = members.filter(node => !isGone(node)).length;
  const voters = [...candidates].slice(0, metadataVoterCount(Math.min(members.length, there + 1)));
  return ascending(spreadOverZones(voters, others.filter(isReady), state));
}

/** Repeats the exchange that improves the spread over zones the most. */
function spreadOverZones(voters: readonly NodeId[], ready: readonly NodeId[], state: MemberState): readonly NodeId[] {
  const { isGone, zones = NO_ZONES, leader } = state;
  let best: { readonly gained: number; readonly voters: readonly NodeId[] } | undefined;
  for (const giver of voters) {
    if (giver === leader) continue;
    const rest = voters.filter(node => node !== giver);
    for (const taker of ready) {
      if (voters.includes(taker) || isGone(taker)) continue;
      const gained = zones.nearness(giver, rest) - zones.nearness(taker, rest);
      if (gained > (best?.gained ?? 0)) best = { gained, voters: [...rest, taker] };
    }
  }
  return best === undefined ? voters : spreadOverZones(best.voters, ready, state);
}

/** The members that vote in a group, and those that only learn; ascending lists. */
export interface WantedMembers {
  readonly voters: readonly NodeId[];
  /** Members that receive the log permanently, without a vote. */
  readonly learners: readonly NodeId[];
}

/**
 * Returns the membership that a group's leader proposes next. New members learn first. One that is ready replaces a voter that must leave,
 * so there are never fewer voters than before; the number of voters changes when all new members are ready.
 */
export function nextMembership(
  { voters }: Pick<Membership, 'voters'>,
  wanted: WantedMembers,
  isReady: (learner: NodeId) => boolean,
): Membership {
  const newcomers = wanted.voters.filter(node => !voters.includes(node));
  const ready = newcomers.filter(isReady);
  const leaving = voters.filter(node => !wanted.voters.includes(node));
  const swaps = Math.min(ready.length, leaving.length);
  const next =
    ready.length === newcomers.length
      ? wanted.voters
      : ascending([...voters.filter(node => !leaving.slice(0, swaps).includes(node)), ...ready.slice(0, swaps)]);
  const learners = new Set([...wanted.learners, ...newcomers].filter(node => !next.includes(node)));
  return { voters: next, outgoing: [], learners: ascending([...learners]) };
}

const ascending = (nodes: readonly NodeId[]): NodeId[] => nodes.toSorted((a, b) => a - b);

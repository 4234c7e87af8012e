import type { NodeId, Term } from '../lib/ids.ts';
import { reached } from '../lib/reached.ts';
import type { Core } from './core.ts';
import { becomeLeader } from './leader.ts';
import { membersOf } from './membership.ts';
import type { VoteRequest, VoteResponse } from './messages.ts';
import { voteResult } from './quorum.ts';

/**
 * An election must find a leader soon, must not disturb a living one, and must never choose a replica that lacks a
 * committed entry.
 *
 * 1. A follower becomes a pre-candidate, and asks whether the others would vote for it. No term changes, so a replica
 *    that was cut off cannot depose the leader when it returns.
 * 2. With a majority of pre-votes, it becomes a candidate: it raises the term, and asks for votes when its own vote is
 *    on disk.
 * 3. With a majority of votes, it leads. A voter refuses a candidate whose log is behind its own (`voting.ts`).
 *
 * A follower begins when the leader was silent for a random time of 500 to 1,000 ms. It begins within a few ticks if
 * the leader's process is known to have ended, and 0.2 seconds after its own start unless it hears a leader. In these
 * two cases, the followers take turns in an order that all of them know.
 *
 * An election needs two syncs in a row, which on slow disks take longer than any of these times. So:
 *
 * - A candidate whose time is over asks for pre-votes again, but still counts the votes of its term.
 * - A replica whose vote waits for a slow disk neither campaigns nor grants pre-votes.
 * - A replica with a slow disk backs off after each campaign that it learns of, for the time of two of its writes.
 *   Replicas with healthy disks never back off, so a split vote among them costs no more time.
 *
 * A learner campaigns, too, after a candidate with a shorter log has asked for its vote (`isLogNeeded`). The change
 * that makes learner D a voter may be in the log of only one node, A, while D has a later entry than A. Then A needs
 * D's vote, D refuses because its own log is ahead, and no other node can win. Raft allows D's campaign: a candidate
 * needs a majority of its latest membership and a log that is up to date (5.4.1; thesis 4.2.2). When the first entry of
 * such a leader is committed, it hands over to the voter with the longest log.
 */

/** `timeout`: the leader is silent. `preferred`: this replica should lead. Both respect a living leader. */
export type CampaignReason = 'timeout' | 'preferred' | 'leader-gone' | 'transfer';

/** Without a leader, the followers campaign one after the other, in this distance. */
const HEIR_TICKS = 3;
/** After a hint that the leader is gone, this number of campaigns follow each other quickly; then the election timeout decides again. */
const HINTED_ATTEMPTS_MAX = 6;
/** A leader that is alive is heard within this time after a start. */
const HEARD_TICKS = 4;
/** The number of quick campaigns after a start. They last for some seconds, because the other nodes may need longer to start. */
const FIRST_ATTEMPTS_MAX = 20;
/** The longest backoff, in election timeouts. One write that hung says little about the next ones. */
const BACKOFF_TIMEOUTS_MAX = 20;
/** More terms than a group usually has between a copy of a disk and its use. */
const SKIPPED_TERMS_MIN = 1_000;

/** Begins an election, unless this replica leads or may not lead. */
export function campaign(core: Core, reason: CampaignReason): void {
  if (core.role === 'leader' || !core.promotable) return;
  if (reason === 'transfer') {
    reached('raft.transfer-campaign');
    startElection(core, { force: true });
    return;
  }
  if (!core.hasVote) reached('raft.learner-campaigns');
  core.becomePreCandidate();
  retrySoon(core);
  const request = { force: reason === 'leader-gone', type: 'pre-vote-request', term: core.term + 1 } as const;
  for (const voter of otherVoters(core)) core.send(voteRequest(core, voter, request));
  countPreVote(core, core.id, true);
}

/**
 * Called when the leader's process is known to be gone. This replica forgets the leader's lease, so it grants pre-votes. The followers
 * campaign in an order that all of them know, because two campaigns at the same time would split the vote, and cost another 100 to 250 ms.
 * The first one waits for the next tick, so that the others get the hint, too.
 */
export function leaderIsGone(core: Core): void {
  reached('raft.leader-known-gone');
  const turnTicks = ticksUntilTurn(core, core.leader);
  core.leader = undefined;
  if (!core.promotable) return;
  core.hintedAttempts = HINTED_ATTEMPTS_MAX;
  core.campaignIn = 1 + turnTicks;
}

/**
 * Called when this replica starts. If the others have just started, too, there is no leader to wait for. A living leader is heard before, and
 * its followers refuse their pre-votes.
 */
export function expectNoLeader(core: Core): void {
  if (!core.promotable) return;
  core.hintedAttempts = FIRST_ATTEMPTS_MAX;
  core.campaignIn = HEARD_TICKS + ticksUntilTurn(core, undefined);
}

/**
 * Called when the other replicas begin to hear this one after its start (R38). Its campaigns until then were in vain. `isUnchecked`: its disk
 * may be an older copy, with which it would forget a term in which another replica has led. If it led in the same term, different entries
 * would have the same name, and no replica could see the contradiction. So its next election skips a random number of terms.
 */
export function silenceEnded(core: Core, { isUnchecked }: { readonly isUnchecked: boolean }): void {
  if (core.leader !== undefined) return;
  if (isUnchecked) core.skippedTerms = core.random.integer(SKIPPED_TERMS_MIN, 2 * SKIPPED_TERMS_MIN);
  if (core.preVotes === undefined) return;
  core.hintedAttempts = FIRST_ATTEMPTS_MAX;
  core.campaignIn = 1 + ticksUntilTurn(core, undefined);
}

/** The preferred leader campaigns first, if it has not just been lost. */
function ticksUntilTurn(core: Core, gone: NodeId | undefined): number {
  const { turn = 0, preferredLeader } = core.options;
  const heirs = core.memberships.current.voters.filter(voter => voter !== gone).sort((a, b) => a - b);
  const count = Math.max(1, heirs.length);
  const preferred = preferredLeader === undefined ? -1 : heirs.indexOf(preferredLeader);
  const first = preferred === -1 ? turn % count : preferred;
  return HEIR_TICKS * ((heirs.indexOf(core.id) - first + count) % count);
}

/**
 * Called when a campaigner with a shorter log has asked for a vote. It may lose, so this replica campaigns at once if the leader is known
 * to be gone. Logs differ because a commit waits for a majority only.
 */
export function onStaleCandidate(core: Core): void {
  if (core.role !== 'follower' || core.hintedAttempts === 0 || !core.hasVote) return;
  reached('raft.campaigns-with-longer-log');
  campaign(core, 'leader-gone');
}

/** Campaigns again soon, because other replicas may get the hint later, or may have campaigned at the same time. */
function retrySoon(core: Core): void {
  if (core.hintedAttempts === 0) return;
  reached('raft.hinted-campaign-repeated');
  core.hintedAttempts -= 1;
  core.campaignIn = core.random.integer(2, Math.max(4, core.options.electionTimeoutTicks >> 1));
}

/** One tick of a follower, pre-candidate or candidate: it campaigns when no leader was heard for the election timeout (Raft 5.2). */
export function tickElection(core: Core): void {
  if (backsOff(core)) {
    reached('raft.election-backs-off');
    return;
  }
  core.electionElapsed += 1;
  if (core.campaignIn !== undefined) {
    core.campaignIn -= 1;
    if (core.campaignIn <= 0) {
      core.campaignIn = undefined;
      campaign(core, 'leader-gone');
      return;
    }
  }
  // The only voter need not wait for a leader; as a candidate it waits until its vote is durable.
  const isAlone =
    core.role === 'follower' && core.leader === undefined && core.hasVote && otherVoters(core).length === 0;
  if (core.electionElapsed < core.electionTimeout && !isAlone) return;
  core.electionElapsed = 0;
  if (core.promotable) campaign(core, 'timeout');
  else core.leader = undefined;
}

/** Whether the latest election may still succeed, if the disks of the others are as slow as this one. */
function backsOff(core: Core): boolean {
  if (core.election === undefined) return false;
  const backoffTicks = Math.min(2 * core.slowWriteTicks, BACKOFF_TIMEOUTS_MAX * core.options.electionTimeoutTicks);
  return core.isVoteLate || core.ticks - core.election.knownAt < backoffTicks;
}

/** Counts answers to the current campaign, and ignores those to earlier ones. */
export function stepVoteResponse(core: Core, response: VoteResponse): void {
  const { type, from, granted, term } = response;
  if (type === 'pre-vote-response') {
    if (!granted || term === core.term + 1) countPreVote(core, from, granted);
  } else if (core.role === 'candidate') countVote(core, from, granted);
}

/** Counts this replica's vote for itself, now that it is on disk. */
export function ownVoteIsDurable(core: Core, term: Term): void {
  if (core.role === 'candidate' && core.term === term) countVote(core, core.id, true);
}

/** The requests say "I voted for myself in this term", so they leave when that is durable. */
function startElection(core: Core, { force }: { readonly force: boolean }): void {
  core.becomeCandidate();
  retrySoon(core);
  const request = { force, type: 'vote-request', term: core.term } as const;
  for (const voter of otherVoters(core)) core.sendWhenDurable(voteRequest(core, voter, request));
}

function countPreVote(core: Core, voter: NodeId, granted: boolean): void {
  if (core.preVotes !== undefined && isWon(core, core.preVotes, voter, granted)) startElection(core, { force: false });
}

function countVote(core: Core, voter: NodeId, granted: boolean): void {
  if (isWon(core, core.votes, voter, granted)) becomeLeader(core);
}

/** Adds the first answer of each voter, and ends a campaign that is lost. */
function isWon(core: Core, answers: Map<NodeId, boolean>, voter: NodeId, granted: boolean): boolean {
  if (!answers.has(voter)) answers.set(voter, granted);
  const result = voteResult(core.memberships.current, answers);
  if (result === 'lost') loseElection(core);
  return result === 'won';
}

function loseElection(core: Core): void {
  reached('raft.campaign-lost');
  core.becomeFollower(core.term, undefined);
  retrySoon(core);
}

function otherVoters(core: Core): NodeId[] {
  const { voters, outgoing } = core.memberships.current;
  return membersOf({ voters, outgoing, learners: [] }).filter(voter => voter !== core.id);
}

function voteRequest(core: Core, to: NodeId, request: Pick<VoteRequest, 'type' | 'term' | 'force'>): VoteRequest {
  return { ...request, from: core.id, to, last: core.log.lastId };
}

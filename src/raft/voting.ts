import type { NodeId } from '../lib/ids.ts';
import { reached } from '../lib/reached.ts';
import { onStaleCandidate } from './candidate.ts';
import type { Core } from './core.ts';
import type { VoteRequest, VoteResponse } from './messages.ts';

/**
 * Answers a candidate or pre-candidate. A replica that hears a leader ignores requests (thesis 4.2.3), except in a leadership transfer. It
 * answers a forced pre-vote with a refusal, so that the campaigner learns the term.
 */
export function stepVoteRequest(core: Core, request: VoteRequest): void {
  if (core.contradictedAt !== undefined) return;
  const isTransfer = request.force && request.type === 'vote-request';
  if (request.term > core.term && core.leaderIsAlive && !isTransfer) {
    if (request.force) {
      reached('raft.forced-pre-vote-refused');
      refuse(core, request);
    }
    return;
  }
  const isBehind = !core.log.isUpToDate(request.last);
  if (isBehind) core.isLogNeeded = true;
  if (request.type === 'pre-vote-request') {
    answerPreVote(core, request);
    if (isBehind) onStaleCandidate(core);
    return;
  }
  if (request.term > core.term) core.becomeFollower(request.term, undefined);
  if (request.term < core.term || !mayVoteFor(core, request.from) || !core.log.isUpToDate(request.last)) {
    refuse(core, request);
    return;
  }
  core.giveVote(request.from);
  core.sendWhenDurable(response(core, request, true));
}

/**
 * A pre-vote promises nothing, so it does not wait for the disk (thesis 9.6). None is granted while this replica's vote is late: the next
 * term would make that vote worthless, and the next vote would be as late.
 */
function answerPreVote(core: Core, request: VoteRequest): void {
  const granted = request.term > core.term && !core.damaged && core.log.isUpToDate(request.last);
  if (!granted) refuse(core, request);
  else if (core.isVoteLate) reached('raft.pre-vote-during-late-vote');
  else {
    core.noteElection(request.term);
    core.send(response(core, request, true));
  }
}

/** One vote in a term, first come, first served (Raft 5.2). */
function mayVoteFor(core: Core, candidate: NodeId): boolean {
  if (core.damaged) {
    reached('raft.damaged-does-not-vote');
    return false;
  }
  return core.vote === candidate || (core.vote === undefined && core.leader === undefined);
}

function refuse(core: Core, request: VoteRequest): void {
  core.send(response(core, request, false));
}

/** A granted pre-vote has the term of the request; all other answers have this replica's term. */
function response(core: Core, request: VoteRequest, granted: boolean): VoteResponse {
  const isPreVote = request.type === 'pre-vote-request';
  return {
    type: isPreVote ? 'pre-vote-response' : 'vote-response',
    from: core.id,
    to: request.from,
    term: isPreVote && granted ? request.term : core.term,
    granted,
  };
}

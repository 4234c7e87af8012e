import type { LeftDeadLetterPage, LeftDeadLetterRow } from '../../broker/operators/left-dead-letters.ts';
import {
  type ChangesRequest,
  type MessageChanges,
  type MessageState,
  NOT_ENDED,
  resultFingerprint,
} from '../../broker/operators/message-status.ts';
import type { QueueSummary } from '../../broker/operators/queue-summary.ts';
import type { QueuePosition } from '../../broker/operators/queued-message.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { problemText } from '../../cluster/dead-letter-problem.ts';
import type { ShardLeaderRole } from '../../cluster/shard/shard-leader-role.ts';
import { type Clock, pause } from '../../lib/clock.ts';
import type { QueueId } from '../../lib/ids.ts';
import { withPartition } from '../../queue/commands/partition-numbers.ts';
import { withShiftedTimes } from '../../queue/rules/moving/remembered-ids.ts';
import type { ShardMachine } from '../../queue/shard-machine.ts';
import { hasEnded } from '../messages/message-states.ts';
import type { LeaderResponses, Received, ShardData } from './ask-leader.ts';
import { AFTER_ALL } from './ask-partitions.ts';
import { streamOffsets } from './bundled-messages.ts';
import { deadLetterPage } from './dead-letter-pages.ts';
import { type FreshEnds, freshEnds } from './fresh-ends.ts';
import { leaseRows } from './lease-rows.ts';
import { MessageGroupCounter, type MessageGroupCounterDependencies } from './message-group-counter.ts';
import { MessageReader } from './message-reader.ts';
import { mostFailures } from './repeated-jobs.ts';
import { jobStatePage, resultAt, resultPage, resultPiece } from './result-pages.ts';

/** The maximum number of consumers with the reason why they get nothing. */
export const EXPLAINED_MAX = 1_000;

/** Returns the responses of this node to `LEADER_QUERIES` about the queues that it leads. */
export function leaderResponses(node: ClusterNode, deps: MessageGroupCounterDependencies): LeaderResponses {
  const messages = new MessageReader(() => node.replicas.metadata.machine.topology, deps.clock);
  const messageGroups = new MessageGroupCounter(node, deps);
  const shardOf = (leader: ShardLeaderRole) =>
    Array.from(node.replicas.shards()).find(({ leaderRole }) => leaderRole === leader);
  return {
    // Shards can have different times (R28), so a backup has times of day.
    ...backupResponses(messages, (leader: ShardLeaderRole) => node.members.wallMs() - leader.timeMs),
    'found-messages': (leader, request) => pageHere(leader, request, here => messages.search(leader, here)),
    'failure-groups': (leader, request) => pageHere(leader, request, here => messages.failures(leader, here)),
    'long-groups': (leader, request) => messageGroups.longest(leader, request),
    'queue-mark': ({ machine, timeMs }, request) => {
      const summary = queueSummary(machine, request);
      return summary && request.countsDone
        ? { ...summary, done: machine.browser.doneJobs(request.queue, timeMs) }
        : summary;
    },
    'log-terms': leader => {
      const raft = shardOf(leader)?.driver.raft;
      return raft?.historyTo(raft.commit);
    },
    'part-states': ({ machine }, request) => machine.browser.partStates(request.queue, request),
    'message-result': resultAt,
    results: resultPage,
    'job-holders': ({ machine }, { queues, id }) => machine.jobHolders(queues, id),
    'message-progress': (leader, request) => messages.progress(leader, request),
    'failed-attempts': ({ machine: { browser, dayTimes } }, { queue, id }) => {
      const { attempts, ends } = browser.earlierRecords(queue, id);
      return {
        found: dayTimes.allDated(browser.failedAttempts(queue, id)),
        earlier: { attempts: dayTimes.allDated(attempts), ends: dayTimes.allDated(ends) },
        offset: browser.pastStatuses(queue).offsetOf(id),
      };
    },
    'changed-messages': (leader, request) => {
      const shard = shardOf(leader);
      return changedMessages(leader, request, deps.clock, shard && freshEnds(shard));
    },
    'last-publish': ({ machine }, { publisher, after }) => {
      const isOver = after === undefined || machine.isFenced(after.node, after.incarnation);
      return isOver ? { last: machine.browser.lastPublishOf(publisher) } : undefined;
    },
    'stream-places': (leader, { queue, timesMs, isRange }) => {
      const { dayTimes } = leader.machine;
      const shardTimesMs = isRange
        ? [dayTimes.sinceMs(timesMs[0]!), dayTimes.untilMs(timesMs[1]!)]
        : timesMs.map(dayMs => dayTimes.boundaryMs(dayMs));
      return streamOffsets(leader, queue, shardTimesMs);
    },
    'stream-page': (leader, request) => messages.streamPage(leader, request),
    explanation: ({ machine }, { queue }) => ({
      ...(machine.browser.explain(queue, EXPLAINED_MAX) ?? { waiting: [], consumers: [] }),
      failures: mostFailures(machine, queue),
      succeededMs: machine.browser.attempts(queue)?.succeededMs ?? 0,
    }),
    leases: leaseRows,
    'lease-ids': ({ machine }, { queue }) => machine.browser.leases(queue).map(({ id }) => id),
    'left-letters': leftDeadLetters,
    'drop-left-letters': dropLeftDeadLetters,
  };
}

/** Returns the answers that a backup needs. `shiftMs` turns the times of a shard into times of day. */
export function backupResponses<Shard extends ShardData>(messages: MessageReader, shiftMs: (shard: Shard) => number) {
  return {
    messages: (shard: Shard, request: Received<'messages'>) =>
      pageHere(shard, request, here => messages.read(shard, here)),
    'known-ids': (shard: Shard, { queue, from }: Received<'known-ids'>) => {
      const { ids, next } = shard.machine.browser.knownIds(queue, from);
      return { ids: withShiftedTimes(ids, shiftMs(shard)), next };
    },
    'job-states': (shard: Shard, request: Received<'job-states'>) => jobStatePage(shard, request, shiftMs(shard)),
    'result-piece': resultPiece,
    'stored-offsets': ({ machine }: Shard, { queue }: Received<'stored-offsets'>) => ({
      offsets: machine.browser.storedOffsets(queue),
    }),
    'queue-mark': ({ machine }: Shard, request: Received<'queue-mark'>) => queueSummary(machine, request),
    letters: deadLetterPage,
  };
}

/**
 * Reads a page of a queue that may have earlier messages in another shard, with lower positions (R33). If the place is there, the page
 * begins with the first message here. The last page there ends where the messages here begin.
 */
async function pageHere<
  Request extends { readonly queue: QueueId; readonly from: QueuePosition | undefined },
  Page extends { readonly next: QueuePosition | undefined },
>(
  { machine }: ShardData,
  request: Request,
  read: (request: Request) => Promise<Page | undefined>,
): Promise<Page | undefined> {
  const { queue, from } = request;
  const end = machine.browser.partitionEnd(queue);
  if (end !== undefined) {
    if (from !== undefined && from.position >= end) return read({ ...request, from: AFTER_ALL });
    const page = await read(request);
    return page && { ...page, next: page.next ?? { priority: 0, position: end } };
  }
  const begins = from !== undefined && from.position <= (machine.otherPartition(queue)?.end ?? -1);
  return read(begins ? { ...request, from: undefined } : request);
}

function queueSummary(
  machine: ShardMachine,
  { queue, after, isPart }: Received<'queue-mark'>,
): QueueSummary | undefined {
  // A fence returns the messages of a node in steps if there are many.
  if (after && (machine.lastSequenceOf(after.node, after.incarnation) !== undefined || machine.continuationWanted)) {
    return undefined;
  }
  const counts = { ...machine.queueCounts(queue), ...machine.queueEndings(queue) };
  const other = isPart ? undefined : machine.otherPartition(queue);
  const {
    ready = 0,
    resting: delayed = 0,
    onHold = 0,
    unacked = 0,
    deadLetters = 0,
    pausedSinceMs,
    moved = 0,
    purged = 0,
  } = withPartition(counts, other);
  const restoredAtMs = machine.restoredAtMs(queue);
  const lastConsumers = machine.lastConsumers(queue);
  const end = machine.browser.partitionEnd(queue);
  const left = end === undefined ? undefined : { end };
  const stoppedReleases = machine.browser.releasesStoppedIn(queue);
  const orders = { isPaused: pausedSinceMs !== undefined, ...(stoppedReleases.length > 0 && { stoppedReleases }) };
  return {
    entry: machine.applied,
    ready,
    delayed,
    ...(onHold > 0 && { onHold }),
    unacked,
    ...(deadLetters > 0 && { deadLetters }),
    ...orders,
    moved,
    purged,
    ...(restoredAtMs !== undefined && { restoredAtMs }),
    lastConsumers,
    left,
  };
}

/** The pause between two checks of the watched messages. There is no check while the shard applies no entry. */
const CHECK_MS = 40;

/** Returns the watched messages that have changed, as soon as there is one. Undefined: this node no longer leads. */
export async function changedMessages(
  leader: Pick<ShardLeaderRole, 'isServing' | 'machine' | 'afterEntry'>,
  { messages, waitMs, areNew }: ChangesRequest,
  clock: Pick<Clock, 'after' | 'monotonicMs'>,
  endOf?: FreshEnds,
): Promise<MessageChanges | undefined> {
  const endMs = clock.monotonicMs() + waitMs;
  for (let seen = -1; leader.isServing;) {
    const { applied, browser } = leader.machine;
    const changed: MessageChanges['changed'][number][] = [];
    for (const [i, message] of applied === seen ? [] : messages.entries()) {
      const { queue, id, isResult, mark: fingerprint } = message;
      if (fingerprint === NOT_ENDED && browser.holdsJob(queue, id)) continue;
      const current = isResult
        ? resultFingerprint(leader.machine.resultOf(queue, id)?.position)
        : browser.statusMark(queue, id);
      if (
        fingerprint === NOT_ENDED
          ? !hasEnded({ state: current.split(',', 1)[0] as MessageState })
          : current === fingerprint
      )
        continue;
      const end = endOf?.(message);
      changed.push(end === undefined ? [i, current] : [i, current, end]);
    }
    seen = applied;
    const leftMs = endMs - clock.monotonicMs();
    if (changed.length > 0 || leftMs <= 0) return { changed };
    // Each check costs time, so new watches pause between checks, too: for a tenth of their age, and longer if they are many.
    const restMs = Math.min(areNew ? (waitMs - leftMs) / 10 + messages.length / 20 : CHECK_MS, CHECK_MS, leftMs);
    if (restMs >= 1) await pause(clock, restMs);
    if (!areNew || leader.machine.applied !== seen) continue;
    await new Promise<void>(resolve => {
      const wake = (): void => {
        cancel();
        leader.afterEntry.delete(wake);
        resolve();
      };
      const cancel = clock.after(Math.min(CHECK_MS, leftMs - restMs), wake);
      leader.afterEntry.add(wake);
    });
  }
  return undefined;
}

const PAGE_MAX = 1_000;
/** The maximum number of dead letters that one request drops. */
const DROPPED_MAX = 10_000;

/** Returns the deleted queues whose dead letters cannot be sent. */
function leftDeadLetters(
  { deadLetters, machine }: ShardLeaderRole,
  { from }: Received<'left-letters'>,
): LeftDeadLetterPage {
  const rows: LeftDeadLetterRow[] = [];
  for (const { box, trouble, config, isDeleted } of deadLetters.stuck()) {
    if (!isDeleted || box.queue < from) continue;
    const { vhost, name, deadLetter } = config;
    const about = { vhost, name, exchange: deadLetter!.exchange, reason: problemText(trouble) };
    rows.push({ queue: box.queue, ...about, messages: box.size, sinceMs: machine.dayTimes.dayMs(box.from(0)!.timeMs) });
  }
  rows.sort((a, b) => a.queue - b.queue);
  return { rows: rows.slice(0, PAGE_MAX), next: rows[PAGE_MAX]?.queue };
}

function dropLeftDeadLetters({ deadLetters }: ShardLeaderRole, { queues }: Received<'drop-left-letters'>): true {
  let left = DROPPED_MAX;
  for (const queue of queues) left -= deadLetters.drop(queue, left);
  return true;
}

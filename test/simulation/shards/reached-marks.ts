import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const OWN_NETWORK = 'its network stands in for the links between nodes, and relays nothing';
const NO_MOVES = 'its queues stay in their shards';
const NO_SHARED_LIMITS = 'its queues share no limit, so no shard gets permits';
const NO_CANARIES = 'its queues give no share to new releases';

/**
 * Marks that a campaign need not reach, and why: the simulated cluster cannot reach them by construction, or so rarely that the verdict
 * would depend on luck. `test/unit/reached-elsewhere.test.ts` checks that a unit test reaches each of them.
 */
export const REACHED_ELSEWHERE: Readonly<Record<string, string>> = {
  'client.delivery-missed': 'its streams lose frames only with the connection, and then the client attaches again',
  'client.unknown-consumer-cancelled': 'only a shard that broke its word forgets a consumer that it has confirmed',
  'leader.delivery-waits-for-network': 'its streams take whatever they are given',
  'raft.fetch-failed': 'a journal that cannot read an entry which was committed stops the node',
  'raft.loss-noticed-late': 'no disk loses the last batch that it has synced: a vote may be in it',
  'shard.expiries-left-over': 'ten thousand messages would have to expire at once',
  'shard.surplus-left-over': 'a limit would have to be lowered below ten thousand messages',
  'shard.due-queues-left-over': 'something would have to be due in a thousand queues at once',
  'shard.rests-left-over': 'ten thousand messages would have to expire or end their delays at once',
  'links.silent': OWN_NETWORK,
  'relay.gap': OWN_NETWORK,
  'relay.linked': OWN_NETWORK,
  'relay.not-carried': OWN_NETWORK,
  'recovery.cut': 'its nodes never close their journals, so none notes where it ends',
  'recovery.outdated': 'no disk is replaced by a copy',
  'shard.consumers-have-not-followed': NO_MOVES,
  'shard.part-ended': NO_MOVES,
  'shard.queue-adopted': NO_MOVES,
  'shard.repeats-taken-over': 'its queues have no partitions',
  'shard.old-permits-refused': NO_SHARED_LIMITS,
  'shard.unused-permits-dropped': NO_SHARED_LIMITS,
  'shard.release-grows': NO_CANARIES,
  'shard.release-stopped': NO_CANARIES,
  'shard.release-forgotten': 'its operator never forgets a release',
  'shard.retry-runs-now': 'its operator never retries jobs',
  'shard.job-on-hold': 'its queues put no job on hold',
  'shard.rate-set': 'its operator never sets a rate',
  'shard.deferred-message-moves': 'its publishers defer no message',
  'shard.letter-refused':
    'the queue that gets its dead letters has no dead letters itself, and drops its head when it is full',
  'shard.resting-consumer-passed-over': 'its consumers always begin with credit, so none counts as suspended',
  // Reached fewer than 50 times in 800 runs. One run may count a mark many times.
  'exchange.entry-nowhere': 'rare: an entry is damaged, and no other node can restore it',
  'leader.expiry-not-proposed': 'rare: a leader cannot propose at the moment when something is due',
  'raft.learner-campaigns': 'rare: a candidate with a shorter log asks a learner that does not know of its promotion',
  'raft.snapshot-overtaken': 'rare: a follower commits past a snapshot while it receives that snapshot',
  'raft.snapshot-refused':
    'rare: a follower answers that it has not installed a snapshot while its leader waits for that',
};

/** The names of all marks (`reached('...')`) in the sources below `folder`, sorted. */
export function marksIn(folder: string): string[] {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter(
    entry => entry.isFile() && entry.name.endsWith('.ts'),
  );
  const marks = new Set<string>();
  for (const { parentPath, name } of files) {
    for (const [, mark] of readFileSync(join(parentPath, name), 'utf8').matchAll(/\breached\('([^']+)'\)/g))
      marks.add(mark!);
  }
  return [...marks].sort();
}

/** Returns the marks that the simulation should have reached and did not. */
export const unreachedMarks = (marks: readonly string[], reached: ReadonlyMap<string, number>): string[] =>
  marks.filter(mark => !reached.has(mark) && !(mark in REACHED_ELSEWHERE));

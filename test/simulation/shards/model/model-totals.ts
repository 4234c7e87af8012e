import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { DeathReason } from '../../../../src/message/death-headers.ts';
import type { ShardMachine } from '../../../../src/queue/shard-machine.ts';
import type { ModelQueue } from './model-state.ts';

const REASONS = {
  expired: 'expired',
  maxlen: 'maxlen',
  rejected: 'rejected',
  delivery_limit: 'deliveryLimit',
} as const satisfies Record<DeathReason, keyof ModelTotals>;

/** The totals of one queue's messages, by their ends. */
export class ModelTotals {
  published = 0;
  /** Before the shard's version had totals. */
  leftBefore = 0;
  /** Dead letters that waited already: of then, or of an earlier queue with the same id. */
  readonly lettersBefore: number;
  delivered = 0;
  got = 0;
  returned = 0;
  settled = 0;
  moved = 0;
  purged = 0;
  cancelled = 0;
  truncated = 0;
  expired = 0;
  maxlen = 0;
  rejected = 0;
  deliveryLimit = 0;
  deadLettered = 0;
  cycled = 0;
  dropped = 0;
  deduplicated = 0;
  refused = 0;
  timed = 0;
  workedMs = 0;
  /** See `QueueTotals`; what the machine tells of it is in `HistoryView`. */
  cutMs = 0;
  /** See `QueueTotals`. */
  restoredMs = 0;

  constructor(deadLettersBefore: number) {
    this.lettersBefore = deadLettersBefore;
  }

  gaveUp(reason: DeathReason, isLost: boolean): void {
    this[REASONS[reason]]++;
    if (isLost) this.dropped++;
  }
}

/** Counts messages that were cancelled, purged or replaced. */
export function countRemoved({ totals }: ModelQueue, count: number, isCancelled: boolean, version: number): void {
  totals[isCancelled && version >= VERSIONS.cancelledTotals ? 'cancelled' : 'purged'] += count;
}

/** The shard begins to keep totals. */
export function beginTotals(queue: ModelQueue, deadLetters: number): void {
  const { published } = queue.totals;
  queue.totals = new ModelTotals(deadLetters);
  queue.totals.published = published;
  queue.totals.leftBefore = published - presentIn(queue);
}

/** Messages that readers of a stream hold are still in it, or deleted. */
const presentIn = ({ config, ready, delayed, suspects, consumers }: ModelQueue): number =>
  ready.length +
  delayed.length +
  suspects.length +
  (config.stream === undefined ? consumers.reduce((sum, { held }) => sum + held.size, 0) : 0);

export function compareTotals(machine: ShardMachine, queue: ModelQueue): string | undefined {
  const traffic = machine.queueTraffic(queue.id)!;
  const { published, leftBefore, lettersBefore, cutMs: _, restoredMs: __, ...counted } = queue.totals;
  if (traffic.published !== published) return `${traffic.published} messages came, but should be ${published}`;
  if (machine.version < VERSIONS.queueTotals) return undefined;
  const found = { ...traffic, ...machine.queueEndings(queue.id)! };
  for (const name of Object.keys(counted) as (keyof typeof counted)[]) {
    if (found[name] !== counted[name]) return `${found[name]} messages ${name}, but should be ${counted[name]}`;
  }
  const { settled, moved, purged, cancelled, truncated, expired, maxlen, rejected, deliveryLimit } = found;
  const givenUp = expired + maxlen + rejected + deliveryLimit;
  const left = queue.config.stream === undefined ? settled + moved + purged + cancelled + givenUp : purged + truncated;
  const present = presentIn(queue);
  if (published !== leftBefore + present + left) return `${published} came, ${present} are there, ${left} have left`;
  const { deadLetters } = machine.queueCounts(queue.id)!;
  const ended = found.deadLettered + found.cycled + found.dropped;
  if (givenUp + lettersBefore === deadLetters + ended) return undefined;
  return `${givenUp} were given up; ${deadLetters} dead letters wait, ${ended} have come to their end`;
}

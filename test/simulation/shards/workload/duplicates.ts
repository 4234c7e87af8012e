import type { Random } from '../../../../src/lib/random.ts';
import { type PublishId, TRACKED_ID } from '../../../../src/message/message-block.ts';
import { type Deduplication, keepsLast, type QueueConfig } from '../../../../src/queue/commands/queue-config.ts';
import type { Gone, WorkloadPart } from './part.ts';
import type { Workload } from './workload.ts';

const HEADER = 'id';
/** The maximum distance between two messages with the same id. */
const BACK_MAX = 20;

/** Some queues know the ids of their messages, others those of some time, of which there may be too many. */
export const deduplicationOf = (place: number, isLastKept = false): Deduplication => ({
  header: HEADER,
  isLastKept,
  window: place % 2 === 0 ? undefined : { ms: 500, idsMax: place % 4 === 1 ? 10 : 1_000 },
});

/** Which message gives this one its id. */
export function drawSource(share: number | undefined, message: number, random: Random): number | undefined {
  if (share === undefined) return undefined;
  return random.next() < share ? Math.max(1, message - random.integer(1, BACK_MAX)) : message;
}

/** Newer messages: they replace those with the same id in queues that keep the last one. */
export class Changes implements WorkloadPart {
  readonly departures = ['replaced'] as const;
  readonly #workload: Workload;

  constructor(workload: Workload) {
    this.#workload = workload;
  }

  nodeLost(): void {}
  calmDown(): void {}

  pending(): undefined {
    return undefined;
  }

  objection({ message: { queue }, id }: Gone): string | undefined {
    if (!keepsLast(this.#workload.topology.recordOf(queue).config)) return 'its queue does not keep the last one';
    return this.#workload.auditor.hasNewer(queue, id) ? undefined : 'no newer one with its id is in the queue';
  }
}

/** The id for deduplication is also the one by which clients ask for the state of a message. */
export const idsOf = (source: number): PublishId[] =>
  [HEADER, TRACKED_ID].map(header => ({ header, digest: [source, source, source] }));

export const TRACK: QueueConfig['track'] = { ms: 5_000, idsMax: 1_000_000 };
/** With results: they last as long as the run, so none of them may be lost. */
export const TRACK_WITH_RESULTS: QueueConfig['track'] = { ms: 86_400_000, idsMax: 1_000_000 };

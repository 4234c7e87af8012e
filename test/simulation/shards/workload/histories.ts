import type { QueueId } from '../../../../src/lib/ids.ts';
import { HISTORY_PREFIX, historyId, isHistory, queueOfHistory } from '../../../../src/queue/commands/histories.ts';
import type { QueueConfig, Retention } from '../../../../src/queue/commands/queue-config.ts';
import type { Gone, WorkloadPart } from './part.ts';
import type { QueueRecord } from './topology.ts';

/** The queue that a message came to: in its history, too. */
export const keeperOf = (queue: QueueId): QueueId => (isHistory(queue) ? queueOfHistory(queue) : queue);

export const historyName = (queue: string): string => `${HISTORY_PREFIX}${queue}`;

/** The queue whose history has this name. */
export const queueNameOfHistory = (name: string): string | undefined =>
  name.startsWith(HISTORY_PREFIX) ? name.slice(HISTORY_PREFIX.length) : undefined;

/** The history of a queue as a stream of its own. */
export const historyRecord = ({ id, config }: QueueRecord, stream: Retention): QueueRecord => ({
  id: historyId(id),
  config: {
    vhost: config.vhost,
    name: historyName(config.name),
    autoDelete: false,
    exclusive: false,
    singleActive: false,
    stream,
  },
});

/** Some histories are limited by time, others by size, and some are unlimited. */
export const historyOf = (place: number): QueueConfig['history'] =>
  [{ maxAgeMs: 800 }, { maxMessages: 30, maxBytes: 4_000 }, {}][place % 3]!;

/**
 * What is too much for a history goes, and all of it with its queue, or with the policy that asked for it; then readers give back what they hold.
 * The model knows when.
 */
export class Histories implements WorkloadPart {
  readonly departures = ['expired', 'purged', 'deleted', 'returned'] as const;

  nodeLost(): void {}
  calmDown(): void {}

  pending(): undefined {
    return undefined;
  }

  objection({ message: { queue } }: Gone): string | undefined {
    return isHistory(queue) ? undefined : 'it is in no history';
  }
}

import { type QueueId, queueId } from '../../lib/ids.ts';
import type { QueueConfig } from '../../queue/commands/queue-config.ts';

/**
 * The first id of the temporary queues for dead letters from a backup, above those of delay queues. The original queue may no longer exist,
 * so a temporary queue with its name dead-letters them. Group 0 does not know this queue, which expires by itself.
 */
const FIRST_ID = 2 ** 46 + 2 ** 45;
/** Far longer than the import of the dead letters, which takes seconds. */
const EXPIRES_MS = 600_000;

export const isRestoredQueue = (id: QueueId): boolean => id >= FIRST_ID;

/** `moment` must be unique, such as a time in milliseconds. */
export const restoredQueueId = (moment: number): QueueId => queueId(FIRST_ID + moment);

/** With a maximum length of 0, the queue dead-letters each message at once. */
export const restoredQueueConfig = (
  source: Pick<QueueConfig, 'vhost' | 'name'>,
  deadLetter: NonNullable<QueueConfig['deadLetter']>,
): QueueConfig => ({
  vhost: source.vhost,
  name: source.name,
  autoDelete: false,
  exclusive: false,
  singleActive: false,
  expiresMs: EXPIRES_MS,
  deadLetter,
  length: { maxMessages: 0, overflow: 'drop-head' },
});

/**
 * One pass of a live backup misses a message that leaves an unread queue for one that was read (`backup-passes.ts`). So queues that
 * send dead letters come first, and `NAME.failed`, which is declared before its job queue, comes last.
 */
import { queueOfFailed } from '../../message/failed-queue.ts';

interface NamedQueue {
  readonly vhost: string;
  readonly name: string;
}

export interface QueueWithSettings extends NamedQueue {
  readonly arguments?: object | undefined;
  readonly effective_policy_definition?: object | undefined;
}

const keyOf = ({ vhost, name }: NamedQueue): string => JSON.stringify([vhost, name]);

const hasTarget = ({ arguments: own = {}, effective_policy_definition: policy = {} }: QueueWithSettings): boolean =>
  'x-dead-letter-exchange' in own || 'dead-letter-exchange' in policy;

/** Sorts the queues into the order of reading. */
export function inBackupOrder<Queue extends NamedQueue>(
  queues: readonly Queue[],
  settings: readonly QueueWithSettings[],
): Queue[] {
  const senders = new Set(settings.filter(hasTarget).map(keyOf));
  const rankOf = (queue: NamedQueue): number =>
    2 * Number(queueOfFailed(queue.name) !== undefined) + Number(!senders.has(keyOf(queue)));
  return queues.toSorted((a, b) => rankOf(a) - rankOf(b));
}

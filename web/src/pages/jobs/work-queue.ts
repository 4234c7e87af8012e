import type { NameInVhost } from '../../../../src/http-api/common.ts';
import type { QueuedJobState } from '../../../../src/http-api/job-states.ts';
import { useAccess } from '../../lib/access.ts';
import { at } from '../../lib/api.ts';
import type { WorkQueue, WorkQueueDetails } from '../../lib/counts.ts';
import { type Polled, usePolled } from '../../lib/polled.ts';
import { href } from '../../lib/route.ts';
import type { TaskKind } from '../queue/message-tasks.tsx';

/** A tab on the "Jobs" page of a queue. Each tab lists the jobs in one state. */
export type JobTab = QueuedJobState | 'done';

export const useWorkQueue = (vhost: string, name: string): Polled<WorkQueueDetails> =>
  usePolled(at('warren/work-queues/:vhost/:queue', vhost, name));

export const tabOf = ({ vhost, name }: NameInVhost, tab: JobTab): string => href(['jobs', vhost, name], { tab });

/** Returns the queue that stores the jobs of a tab: the queue itself, or for "Failed" its dead-letter queue, unless jobs are on hold. */
export const holderOf = (
  { vhost, name, dead_letter_queue: letters = name, on_hold: onHold }: WorkQueue,
  tab: JobTab,
): NameInVhost => ({
  vhost,
  name: tab === 'failed' && !onHold ? letters : name,
});

const OPERATIONS: Readonly<Record<JobTab, readonly TaskKind[]>> = {
  waiting: ['delete'],
  running: [],
  retrying: ['retry', 'delete'],
  scheduled: ['delete'],
  failed: ['send', 'delete'],
  done: [],
};

/** Returns the operations (retry, redrive, delete) that apply to the jobs of a tab and that the user's permissions allow. */
export function useOperations({ vhost, name }: NameInVhost, tab: JobTab): readonly TaskKind[] {
  const mayRead = useAccess(vhost, name).read;
  const mayPublish = useAccess(vhost, 'amq.default').write;
  return OPERATIONS[tab].filter(kind => mayRead && (kind !== 'send' || mayPublish));
}

import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { FailedJobs, QueueRow } from '../../../../src/http-api/queues.ts';
import { count } from '../../lib/format.ts';
import { href } from '../../lib/route.ts';
import { Figure } from '../../parts/small.tsx';

/** Whether the page is that of a job queue. */
export const IsJobQueue = createContext(false);

const JOB_WORDS: Readonly<Record<string, string>> = { Ready: 'Waiting', Unacked: 'Running', Unacknowledged: 'Running' };

/** Returns columns or lines of a chart, on the page of a job queue with the names of job states in `field`. */
export function useJobWords<Field extends string, Item extends Readonly<Record<Field, string>>>(
  field: Field,
  items: readonly Item[],
): readonly Item[] {
  return useContext(IsJobQueue)
    ? items.map(item => ({ ...item, [field]: JOB_WORDS[item[field]] ?? item[field] }))
    : items;
}

interface JobFiguresProps {
  readonly queue: QueueRow;
  readonly failed: FailedJobs;
  /** Whether the user may see messages. */
  readonly mayLook: boolean;
}

/** The numbers of jobs by state, with links to these jobs. */
export function JobFigures({ queue, failed, mayLook }: JobFiguresProps) {
  const link = (name: string | undefined, only?: string) =>
    mayLook && name !== undefined && { href: href(['queues', queue.vhost, name], { tab: 'messages', only }) };
  return (
    <>
      <Figure label="Waiting" value={count(queue.messages_ready)} {...link(queue.name, 'waiting')} />
      <Figure label="Running" value={count(queue.messages_unacknowledged)} {...link(queue.name, 'running')} />
      <Figure
        label="Delayed"
        value={count(queue.messages_resting ?? (queue.messages === undefined ? undefined : 0))}
        {...link(queue.name, 'delayed')}
      />
      <Figure label="Failed" value={count(failed.messages)} {...link(failed.queue)} />
    </>
  );
}

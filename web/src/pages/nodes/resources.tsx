import { useMemo } from 'preact/hooks';
import type { MemoryUse, NodeRow } from '../../../../src/http-api/cluster.ts';
import { bytes, roughly } from '../../lib/format.ts';
import { sampledLines } from '../../lib/sampled-lines.ts';
import { Chart } from '../../parts/chart.tsx';
import type { Period } from '../../parts/period.tsx';
import { Mark } from '../../parts/small.tsx';

const DISK = [{ field: 'disk_free', label: 'Free', colour: '--line-1', isFilled: true }] as const;
const MEMORY = [
  { field: 'mem_used', label: 'Used by Warren', colour: '--line-1', isFilled: true },
  { field: 'mem_resident', label: 'Process', colour: '--line-2' },
] as const;

/** The trend of a number of bytes, and the time that remains. */
export function trendText(perHour: number | undefined, alarmInMs: number | undefined): string {
  if (perHour === undefined) return 'no trend yet';
  if (perHour === 0) return 'stable';
  const trend = `${bytes(Math.abs(perHour))} ${perHour < 0 ? 'less' : 'more'} per hour`;
  return alarmInMs === undefined ? trend : `${trend}, alarm in ${roughly(alarmInMs)}`;
}

/** Disk space and memory of a node: now, in the past, and when they will be used up. */
export function Resources({ of: row, period }: { readonly of: NodeRow; readonly period: Period }) {
  const disk = useMemo(() => sampledLines(row, DISK, 'level', period), [row]);
  const memory = useMemo(() => sampledLines(row, MEMORY, 'level', period), [row]);
  const stopped = <Mark kind="bad">publishers are blocked</Mark>;
  return (
    <>
      <p>
        <b>Disk:</b> {bytes(row.disk_free)} free, {trendText(row.disk_free_per_hour, row.disk_free_alarm_in)}{' '}
        {row.disk_free_alarm && stopped}
        <small>Publishers are blocked below {bytes(row.disk_free_limit)}.</small>
      </p>
      <Chart title="Disk" {...disk} format={bytes} />
      <p>
        <b>Memory:</b> {bytes(row.mem_used)} used, {trendText(row.mem_used_per_hour, row.mem_alarm_in)}{' '}
        {row.mem_alarm && stopped}
        <small>
          Publishers are blocked above {bytes(row.mem_limit)}. The operating system counts {bytes(row.mem_resident)},
          because the process keeps freed memory.
        </small>
      </p>
      <Chart title="Memory" {...memory} format={bytes} />
      {row.mem_by_kind && <QueueMemory all={row.mem_by_kind} queues={row.mem_largest_queues ?? []} />}
    </>
  );
}

const KINDS = [
  ['messages', 'waiting messages'],
  ['streams', 'streams'],
  ['histories', 'histories'],
  ['states', 'job states'],
  ['results', 'results'],
  ['ids', 'deduplication ids'],
] as const;

const kindsIn = (use: MemoryUse): string =>
  KINDS.flatMap(([kind, title]) => (use[kind] > 0 ? `${bytes(use[kind])} for ${title}` : [])).join(', ') || 'none';

interface QueueMemoryProps {
  readonly all: MemoryUse;
  readonly queues: NonNullable<NodeRow['mem_largest_queues']>;
}

/** The memory of all queues on a node, and of the largest ones. */
function QueueMemory({ all, queues }: QueueMemoryProps) {
  return (
    <p>
      <b>Memory of queues:</b> {kindsIn(all)}
      {queues.map(queue => (
        <small key={`${queue.vhost} ${queue.name}`}>
          <span class="value">{queue.name}</span>
          {queue.vhost !== '/' && ` in ${queue.vhost}`}: {kindsIn(queue)}
        </small>
      ))}
    </p>
  );
}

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
      {row.mem_by_kind && <MemoryTable all={row.mem_by_kind} queues={row.mem_largest_queues ?? []} />}
    </>
  );
}

const KINDS = [
  ['messages', 'Waiting messages'],
  ['streams', 'Streams'],
  ['histories', 'Histories'],
  ['states', 'Job states'],
  ['results', 'Results'],
  ['ids', 'Deduplication ids'],
] as const;

interface MemoryTableProps {
  readonly all: MemoryUse;
  readonly queues: NonNullable<NodeRow['mem_largest_queues']>;
}

/** The memory of all queues on a node, and of the largest ones. */
function MemoryTable({ all, queues }: MemoryTableProps) {
  const cells = (use: MemoryUse) =>
    KINDS.map(([kind, title]) => (
      <td key={kind} data-title={title}>
        {bytes(use[kind])}
      </td>
    ));
  return (
    <table class="plain stacks">
      <thead>
        <tr>
          <th>Memory of</th>
          {KINDS.map(([kind, title]) => (
            <th key={kind}>{title}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        <tr>
          <td>
            <b>All queues</b>
          </td>
          {cells(all)}
        </tr>
        {queues.map(queue => (
          <tr key={`${queue.vhost} ${queue.name}`}>
            <td class="value">
              {queue.name} {queue.vhost !== '/' && <small>{queue.vhost}</small>}
            </td>
            {cells(queue)}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

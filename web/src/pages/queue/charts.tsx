import { useMemo } from 'preact/hooks';
import type { QueueRow } from '../../lib/counts.ts';
import { count, rate, runtime } from '../../lib/format.ts';
import { jobTimes, sampledLines } from '../../lib/sampled-lines.ts';
import { Chart } from '../../parts/chart.tsx';
import { LENGTHS, RATES } from '../../parts/message-lines.ts';
import { useJobWords } from './job-figures.tsx';

export function QueueCharts({
  queue,
  period,
}: {
  readonly queue: QueueRow;
  readonly period: { readonly every: number };
}) {
  const lines = useJobWords('label', LENGTHS);
  const lengths = useMemo(() => sampledLines(queue, lines, 'level', period), [queue, lines[0]!.label]);
  const rates = useMemo(() => sampledLines(queue.message_stats, RATES, 'growth', period), [queue]);
  const times = useMemo(() => jobTimes(queue.message_stats, period), [queue]);
  return (
    <section class="charts">
      <Chart title="Messages" {...lengths} format={count} />
      <Chart title="Messages per second" {...rates} format={rate} />
      {times.lines.length > 0 && <Chart title="Processing time" {...times} format={runtime} />}
    </section>
  );
}

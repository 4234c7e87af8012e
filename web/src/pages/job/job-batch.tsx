import { at } from '../../lib/api.ts';
import { count, plural } from '../../lib/format.ts';
import { usePolled } from '../../lib/polled.ts';
import { href } from '../../lib/route.ts';

/** Shows how far the batch of a job has come, and its failed parts. Shows nothing for a job without a batch. */
export function JobBatch({
  vhost,
  queue,
  id,
}: {
  readonly vhost: string;
  readonly queue: string;
  readonly id: string;
}) {
  const batch = usePolled(at('warren/job-queues/:vhost/:queue/batches/:id', vhost, queue, id)).data?.batch;
  if (batch === undefined) return null;
  const { done, failed, total, failed_parts: parts } = batch;
  const pageOf = (job: string): string => href(['jobs', vhost, batch.queue, job]);
  return (
    <section class="panel job-part" aria-label="Batch">
      <h2>Batch</h2>
      <p class="meter">
        {count(done)} of {plural(total, 'part')} done{failed > 0 && `, ${count(failed)} failed`}
        <meter min={0} max={total} value={done} aria-label="Parts that are done" />
      </p>
      {parts.length > 0 && (
        <table class="plain failed-parts" aria-label="Failed parts">
          <thead>
            <tr>
              <th>Part</th>
              <th class="number">Attempts</th>
              <th>Last reason</th>
            </tr>
          </thead>
          <tbody>
            {parts.map(part => (
              <tr key={part.id}>
                <td>
                  <a href={pageOf(part.id)}>{part.id.slice(`${batch.id}/`.length)}</a>
                </td>
                <td class="number">{count(part.attempts)}</td>
                <td>{part.reason}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      <p class="note">
        The <a href={pageOf(batch.id)}>final job</a> runs when all parts are done.{' '}
        {failed > 0 && (
          <a href={href(['jobs', vhost, batch.queue], { tab: 'failed' })}>All failed jobs of {batch.queue}</a>
        )}
      </p>
    </section>
  );
}

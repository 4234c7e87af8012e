import { parseArgs } from 'node:util';
import { atLeast, below, progress, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { runLimitedJobs } from '../harness/load/limited-jobs.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';

/**
 * Three queues share a limit of 20 messages a second and 10 at a time. 50 workers on three nodes take them, while two leaders are killed.
 *
 *   npm run long -- shared-limits [--minutes 5]
 */
const { values } = parseArgs({ options: { minutes: { type: 'string', default: '5' } } });
const minutes = Number(values.minutes);
const LIMIT = { perSecond: 20, atOnce: 10 };

await runAcceptance(`three queues and 50 workers share a limit for ${minutes} minutes`, async () => {
  const cluster = await DevCluster.start({ restartAfterMs: 1_000 });
  try {
    const found = await runLimitedJobs(cluster, {
      ...LIMIT,
      workers: 50,
      forMs: minutes * 60_000,
      kills: true,
      progress,
    });
    return [
      below('messages with workers at a time', found.mostAtOnce, LIMIT.atOnce + 1),
      // The workers note the times, and one that has waited for a CPU gets its messages in a burst.
      speed(below('messages delivered within a second', found.mostPerSecond, LIMIT.perSecond + 2)),
      below('messages delivered per second, on average', found.delivered / found.seconds, LIMIT.perSecond + 1),
      speed(
        atLeast('share of what the limit allows', (found.delivered / LIMIT.perSecond / found.seconds) * 100, 95, ' %'),
      ),
      speed(below('longest wait of a queue, except in the 10 s after a kill', found.longestWaitMs, 1_000, ' ms')),
    ];
  } catch (error) {
    progress(`logs and data are in ${cluster.keepDirectory()}`);
    throw error;
  } finally {
    await cluster.stop();
  }
});

import { parseArgs } from 'node:util';
import { below, note, progress, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { confirmTimesBesideChanges } from '../harness/load/confirm-times.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';

/**
 * Confirm times of a busy queue and of three others in alternating minutes: while the busy one moves between shards every three seconds, and
 * while it does not. With `--parts`, it gets three partitions and then one again instead.
 *
 *   npm run long -- beside-moves [--per-second 250 --phase-seconds 60 --pairs 2 --every 3 --parts]
 */
const { values } = parseArgs({
  options: {
    'per-second': { type: 'string', default: '250' },
    'phase-seconds': { type: 'string', default: '60' },
    pairs: { type: 'string', default: '2' },
    every: { type: 'string', default: '3' },
    parts: { type: 'boolean', default: false },
  },
});
const PERCENT_MAX = 10;

await runAcceptance('confirm times while a queue changes its shards', async () => {
  const cluster = await DevCluster.start({});
  try {
    const { without, beside, changes } = await confirmTimesBesideChanges(cluster, {
      perSecond: Number(values['per-second']),
      phaseMs: Number(values['phase-seconds']) * 1_000,
      pairs: Number(values.pairs),
      change: values.parts ? 'parts' : 'move',
      everyMs: Number(values.every) * 1_000,
      progress,
    });
    const share = (times: readonly number[], part: number): number => times[Math.floor(times.length * part)]!;
    const notes = (what: string, of: 'others' | 'longest') =>
      [0.5, 0.99].flatMap(part => [
        note(`${what}, ${part * 100} %, without changes, ms`, share(without[of], part)),
        note(`${what}, ${part * 100} %, with changes, ms`, share(beside[of], part)),
      ]);
    const [before, now] = [share(without.others, 0.99), share(beside.others, 0.99)];
    return [
      note('changes', changes),
      ...notes('longest confirm time of the queue in each period', 'longest'),
      ...notes('other queues', 'others'),
      speed(below('difference of the 99th percentiles of others', (now / before - 1) * 100, PERCENT_MAX, ' %')),
    ];
  } finally {
    await cluster.stop();
  }
});

import { parseArgs } from 'node:util';
import {
  below,
  type Criterion,
  fact,
  IS_BUSY_MACHINE,
  none,
  note,
  progress,
  runAcceptance,
  speed,
} from '../harness/load/acceptance.ts';
import { runGroupedJobs } from '../harness/load/grouped-jobs.ts';
import { shortGroupsMs } from '../harness/load/long-group.ts';
import { paceOf } from '../harness/load/paced-queue.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { MemoryWatch } from '../harness/process/process-resources.ts';

/**
 * Jobs of many groups come one after the other in each group, while a worker is killed every second and the queue's leader five times. Then
 * one long group next to many short ones, and the deliveries of queues with rate limits.
 *
 * npm run long -- groups [--messages 1000000 --groups 10000 --seconds 60]
 */
const { values } = parseArgs({
  options: {
    messages: { type: 'string', default: '1000000' },
    groups: { type: 'string', default: '10000' },
    seconds: { type: 'string', default: '60' },
  },
});
const [messages, groups, seconds] = [Number(values.messages), Number(values.groups), Number(values.seconds)];
const LONG_GROUP = messages / 10;
/** A second later than alone. */
const LATER_MAX = 1;
const RATE = 100;
const GROUP_RATE = 2;
const PACED_GROUPS = Math.min(1_000, groups);
/** The tolerated deviation from a rate. */
const TOLERANCE = 0.01;

await runAcceptance(`${messages} jobs of ${groups} groups`, async () => {
  const cluster = await DevCluster.start({ restartAfterMs: 1_000 });
  try {
    const memory = new MemoryWatch(cluster);
    const faults = await runGroupedJobs(cluster, { messages, groups, workers: 20, prefetch: 50, kills: 5, progress });
    const found = Object.entries(faults).map(([name, times]) => none(name, times));
    found.push(note('memory of a node, MiB', memory.stop()));
    await cluster.allServing();
    // This part measures only speed.
    if (!IS_BUSY_MACHINE) found.push(...(await besideLongGroup(cluster)));
    return [...found, ...(await rates(cluster))];
  } catch (error) {
    progress(`logs and data are in ${cluster.keepDirectory()}`);
    throw error;
  } finally {
    await cluster.stop();
  }
});

async function besideLongGroup(cluster: DevCluster): Promise<Criterion[]> {
  progress('short groups next to a long one');
  const alone = (await shortGroupsMs(cluster, 0)) / 1_000;
  const nextTo = (await shortGroupsMs(cluster, LONG_GROUP)) / 1_000;
  return [
    note('seconds of 1,000 groups with ten jobs', alone),
    below(`later next to a group of ${LONG_GROUP}`, nextTo - alone, LATER_MAX, ' s'),
  ];
}

async function rates(cluster: DevCluster): Promise<Criterion[]> {
  progress('rates');
  const found: Criterion[] = [];
  for (const consumers of [1, 50]) {
    const name = `${RATE} a second for ${consumers}`;
    const paced = { options: { rateLimit: RATE }, groups: 1, messages: RATE * (seconds + 10) };
    const { delivered } = await paceOf(cluster, { ...paced, name, consumers, seconds });
    found.push(asWanted(`${name}, in ${seconds} s`, delivered, RATE * seconds));
  }
  const paced = { options: { groupHeader: 'x-group', groupRateLimit: GROUP_RATE }, groups: PACED_GROUPS };
  const wanted = PACED_GROUPS * GROUP_RATE * seconds;
  const pace = await paceOf(cluster, {
    ...paced,
    name: 'paced groups',
    consumers: 50,
    messages: wanted + 10 * PACED_GROUPS * GROUP_RATE,
    seconds,
  });
  return [
    ...found,
    asWanted(`${GROUP_RATE} a second of each of ${PACED_GROUPS} groups, in ${seconds} s`, pace.delivered, wanted),
    below('most of one group', pace.mostOfGroup, GROUP_RATE * seconds + 2),
    note('least of one group', pace.leastOfGroup),
  ];
}

function asWanted(name: string, delivered: number, wanted: number): Criterion {
  return speed(fact(name, Math.abs(delivered - wanted) <= wanted * TOLERANCE, String(delivered)));
}

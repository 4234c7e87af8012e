import { parseArgs } from 'node:util';
import { fact, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { runMovedJobs } from '../harness/load/moves-jobs.ts';
import { noStalledWork } from '../harness/load/stalled-work.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { MemoryWatch } from '../harness/process/process-resources.ts';

/**
 * A queue with a backlog moves between shards while it is published to and consumed from. Half of its messages are in groups, some jobs fail
 * once, and some messages are published twice with the same id.
 *
 *   npm run long -- moves [--messages 20000 --moves 20 --per-second 2000 --consumers 100 --plain]
 *
 * `--plain`: without groups.
 */
const { values } = parseArgs({
  options: {
    messages: { type: 'string', default: '20000' },
    moves: { type: 'string', default: '20' },
    'per-second': { type: 'string', default: '2000' },
    consumers: { type: 'string', default: '100' },
    plain: { type: 'boolean', default: false },
  },
});
const [messages, moves] = [Number(values.messages), Number(values.moves)];

await runAcceptance(`a queue with ${messages} messages moves ${moves} times`, async () => {
  const cluster = await DevCluster.start({});
  try {
    const memory = new MemoryWatch(cluster);
    const options = { perSecond: Number(values['per-second']), consumers: Number(values.consumers) };
    const moved = await runMovedJobs(cluster, { messages, moves, ...options, hasGroups: !values.plain, progress });
    const { published, moveMs, longestConfirmMs } = moved;
    // Queues without groups are read ahead. When a job fails, its consumer returns unseen messages, which others get behind later ones.
    const { order, ...faults } = moved.faults;
    const ascending = moveMs.toSorted((a, b) => a - b);
    const found = [
      fact('all moves', moveMs.length === moves, String(moveMs.length)),
      note('messages', published),
      ...Object.entries(faults).map(([name, times]) => none(name, times)),
      (values.plain ? note : none)('messages without a group behind later ones', order),
      note('time of a move, median ms', ascending[moves >> 1]!),
      note('time of a move, max ms', ascending.at(-1)!),
      note('longest wait for a confirm, ms', longestConfirmMs),
      note('memory of a node, MiB', memory.stop()),
      noStalledWork(cluster),
    ];
    if (found.some(({ holds }) => !holds)) progress(`logs and data are in ${cluster.keepDirectory()}`);
    return found;
  } catch (error) {
    progress(`logs and data are in ${cluster.keepDirectory()}`);
    throw error;
  } finally {
    await cluster.stop();
  }
});

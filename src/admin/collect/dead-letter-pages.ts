import type { DeadLetterPosition, WaitingDeadLetterPage } from '../../broker/operators/waiting-dead-letter.ts';
import type { QueueHome } from '../../broker/records/topology-records.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { DeadLetterBox } from '../../queue/state/dead-letters.ts';
import type { PendingDeadLetter } from '../../queue/state/pending-dead-letter.ts';
import type { Received, ShardData } from './ask-leader.ts';
import { PAGE_MAX, readBlocks } from './message-blocks.ts';

interface WaitingDeadLetter {
  readonly box: DeadLetterBox;
  readonly letter: PendingDeadLetter;
}

/** Returns dead letters that are not sent yet. */
export async function deadLetterPage(
  { bodies, machine }: ShardData,
  { from, countMax, skip }: Received<'letters'>,
): Promise<WaitingDeadLetterPage> {
  const max = { ...PAGE_MAX, countMax: Math.min(countMax, PAGE_MAX.countMax) };
  const { letters, next } = deadLettersFrom(machine.deadLetterBoxes(), from, max);
  const references = letters.map(({ letter }) => machine.bodyOf(letter));
  const blocks = await readBlocks(bodies, references, skip, PAGE_MAX.bytesMax);
  const rows = letters.flatMap(({ box: { queue, config }, letter: { number, reason, timeMs, failure, length } }, i) => {
    const block = blocks[i];
    // The dead letter was sent meanwhile.
    if (block === undefined) return [];
    const { vhost, name, deadLetter, delays } = config;
    const source = { vhost, name, deadLetter, delays };
    return [{ queue, number, source, reason, timeMs: machine.dayTimes.dayMs(timeMs), failure, length, block }];
  });
  return { rows, next };
}

/** The homes of queues: the shards, and the memory of each running node. */
export function homesOf({ replicas }: ClusterNode): readonly QueueHome[] {
  const { members, shards } = replicas.metadata.machine;
  const volatile = members.list().flatMap(({ id: node }): QueueHome[] => {
    const incarnation = members.currentIncarnation(node);
    return incarnation === undefined ? [] : [{ kind: 'volatile', node, incarnation }];
  });
  return [...shards.groups.map(group => ({ kind: 'shard', group }) as const), ...volatile];
}

/** Ordered by queue, and then by the time of death. */
function deadLettersFrom(
  boxes: Iterable<DeadLetterBox>,
  from: DeadLetterPosition,
  { countMax, bytesMax }: typeof PAGE_MAX,
): { readonly letters: readonly WaitingDeadLetter[]; readonly next: DeadLetterPosition | undefined } {
  const letters: WaitingDeadLetter[] = [];
  let bytes = 0;
  const filled = [...boxes].filter(({ queue, size }) => size > 0 && queue >= from.queue);
  for (const box of filled.sort((a, b) => a.queue - b.queue)) {
    const { queue } = box;
    let letter = box.from(queue === from.queue ? from.number : 0);
    while (letter !== undefined) {
      const { number, length } = letter;
      if (letters.length === countMax || bytes >= bytesMax) return { letters, next: { queue, number } };
      letters.push({ box, letter });
      bytes += length;
      letter = box.from(number + 1);
    }
  }
  return { letters, next: undefined };
}

import type { StuckQueue } from '../../broker/operators/cluster-state.ts';
import { DEFAULT_EXCHANGE } from '../../broker/port/names.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { problemText } from '../../cluster/dead-letter-problem.ts';
import { mergeByKey } from '../../lib/maps.ts';

/** `missingQueue`: the queue that the dead letters are addressed to by its name, if it does not exist. */
type Stuck = StuckQueue & { readonly missingQueue?: string | undefined };

/** Dead letters of deleted queues that cannot be sent to one exchange. */
export type LeftDeadLetters = Omit<StuckQueue, 'queue'>;

/** Returns existing queues whose dead letters this node cannot send. */
export const stuckQueuesOf = (node: ClusterNode, max: number): readonly Stuck[] =>
  [...stuckOnNode(node, false)].slice(0, max);

/** Returns dead letters of deleted queues that this node cannot send. They are added up, because there may be thousands of these queues. */
export const leftDeadLettersOf = (node: ClusterNode, max: number): readonly LeftDeadLetters[] =>
  togetherLeft([...stuckOnNode(node, true)].map(({ queue: _, missingQueue: __, ...deadLetters }) => deadLetters)).slice(
    0,
    max,
  );

function* stuckOnNode(node: ClusterNode, areDeleted: boolean): Generator<Stuck> {
  for (const leader of node.shardLeaders()) {
    for (const { box, trouble, config, isDeleted } of leader.deadLetters.stuck()) {
      if (isDeleted !== areDeleted) continue;
      const { vhost, name: queue, deadLetter } = config;
      const { exchange, routingKey } = deadLetter!;
      const isMissing = trouble === 'no-route' && exchange === DEFAULT_EXCHANGE && routingKey !== undefined;
      const reason = problemText(trouble);
      yield { vhost, queue, exchange, deadLetters: box.size, reason, ...(isMissing && { missingQueue: routingKey }) };
    }
  }
}

/** Adds up the dead letters of each queue, or of deleted queues, with the same exchange and reason. */
export const togetherLeft = <DeadLetters extends LeftDeadLetters>(all: readonly DeadLetters[]): DeadLetters[] =>
  mergeByKey(
    all,
    deadLetters => JSON.stringify({ ...deadLetters, deadLetters: 0 }),
    (known, { deadLetters }) => ({ ...known, deadLetters: known.deadLetters + deadLetters }),
  );

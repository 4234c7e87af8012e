import {
  bytesOf,
  MEMORY_KINDS,
  type MemoryKind,
  type MemoryUse,
  type QueueMemory,
  recordBytesOf,
} from '../../queue/views/memory-view.ts';
import { formatCount } from './problem.ts';

export { bytesOf, MEMORY_KINDS, type MemoryKind, type MemoryUse, recordBytesOf };

/** The number of queues that a node names. */
const LARGEST_MAX = 5;
const MIB = 1024 * 1024;

/** The memory of one node that its queues take. */
export interface NodeMemory {
  readonly use: MemoryUse;
  /** The size up to which records grow, and the part of them that does not count towards the watermark. */
  readonly recordBytesMax: number;
  readonly spareBytes: number;
  /** The size of the records that this node has memory for. */
  readonly recordBudget: number;
  /** The largest first. The partitions of a queue count together. */
  readonly largest: readonly { readonly vhost: string; readonly name: string; readonly use: MemoryUse }[];
}

export const MEMORY_WORDS: Readonly<Record<MemoryKind, string>> = {
  messages: 'waiting messages',
  streams: 'stream messages',
  histories: 'history entries',
  states: 'job states',
  results: 'results',
  ids: 'deduplication ids',
};

const nothing = () => ({ messages: 0, streams: 0, histories: 0, states: 0, results: 0, ids: 0 });

export function nodeMemoryOf(queues: Iterable<QueueMemory>): Pick<NodeMemory, 'use' | 'largest'> {
  const use = nothing();
  const byName = new Map<string, { vhost: string; name: string; use: typeof use }>();
  for (const queue of queues) {
    const { vhost, name } = queue;
    const whole = byName.getOrInsertComputed(`${vhost.length} ${vhost}${name}`, () => ({
      vhost,
      name,
      use: nothing(),
    }));
    for (const kind of MEMORY_KINDS) {
      use[kind] += queue[kind];
      whole.use[kind] += queue[kind];
    }
  }
  return { use, largest: [...byName.values()].sort((a, b) => bytesOf(b.use) - bytesOf(a.use)).slice(0, LARGEST_MAX) };
}

export const mibText = (bytes: number): string => `${formatCount(Math.round(bytes / MIB))} MiB`;

/** The kinds with at least a MiB, the largest first. */
export const largeKinds = (use: MemoryUse): MemoryKind[] =>
  MEMORY_KINDS.filter(kind => use[kind] >= MIB).sort((a, b) => use[b] - use[a]);

/** Records hover around their budget, so they exceed it only from this factor on. */
const ABOVE_BUDGET = 1.1;

/** Says what a node must do that has found more records than it has memory for. Undefined if its records fit. */
export function surplusOfRecords({ use, recordBudget }: NodeMemory) {
  const bytes = recordBytesOf(use);
  if (bytes <= recordBudget * ABOVE_BUDGET) return undefined;
  return {
    text: `has found ${mibText(bytes)} of job states, results, history entries and ids, but its budget is ${mibText(recordBudget)}`,
    next: 'they do not shrink to the budget by themselves: restart the node with more memory, or set a lower track-max, history-max-length or cache-ttl in a policy, which deletes the oldest ones on all nodes; see docs/operate/capacity.md',
  };
}

export const memoryText = (use: MemoryUse): string =>
  largeKinds(use)
    .map(kind => `${mibText(use[kind])} for ${MEMORY_WORDS[kind]}`)
    .join(', ');

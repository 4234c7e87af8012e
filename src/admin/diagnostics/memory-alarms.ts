import type { MemberState } from '../../broker/operators/cluster-state.ts';
import {
  bytesOf,
  largeKinds,
  type MemoryKind,
  memoryText,
  mibText,
  surplusOfRecords,
} from '../../broker/operators/node-memory.ts';
import type { Problem } from '../../broker/operators/problem.ts';

/** A queue with less than this share of the watermark is no cause of an alarm. */
const NAMED_SHARE = 0.03;

const LOWER_TRACK =
  'set a lower track-max or track in a policy, unless the queue has both as arguments, which deletes its oldest job states and results';
const ADVICE: Readonly<Record<MemoryKind, string>> = {
  messages: 'consume its messages, or purge it, which deletes them',
  streams: 'set a lower max-age or max-length-bytes in a policy, which deletes its oldest messages',
  histories: 'set a lower history-max-length in a policy, which deletes its oldest history entries',
  states: LOWER_TRACK,
  results: LOWER_TRACK,
  ids: 'set a lower cache-size or cache-ttl in a policy, which deletes its oldest ids; later duplicates are then stored',
};

/** The memory alarm of a node. Its largest queues have their own problems, because not all users may see their names. */
export function* memoryAlarmOf({ name: node, facts }: MemberState): Generator<Problem> {
  const { memory, heapBytes = 0, bufferBytes = 0, memoryBytesMax = 0 } = facts ?? {};
  const isLarge = (bytes: number): boolean => bytes >= memoryBytesMax * NAMED_SHARE;
  const held = memory && [
    memoryText(memory.use),
    `${mibText(heapBytes + bufferBytes - bytesOf(memory.use))} for connections, buffers and the program`,
  ];
  const remedy = memory && !isLarge(bytesOf(memory.use)) ? 'close connections' : 'shrink its largest queues';
  yield {
    level: 'error',
    text: `node ${node} has little memory left${held ? `: it uses ${held.filter(Boolean).join(', ')}` : ''}`,
    next: `publishers are blocked until there is more: give the node more memory, or ${remedy}; see docs/operate/nodes.md`,
    about: { kind: 'node', name: node },
  };
  const surplus = memory && surplusOfRecords(memory);
  if (surplus !== undefined)
    yield {
      level: 'error',
      text: `node ${node} ${surplus.text}`,
      next: surplus.next,
      about: { kind: 'node', name: node },
    };
  for (const { vhost, name, use } of memory?.largest ?? []) {
    const [kind] = largeKinds(use);
    if (kind === undefined || !isLarge(bytesOf(use))) continue;
    yield {
      level: 'error',
      text: `${kind === 'streams' ? 'stream' : 'queue'} ${name} fills the memory of node ${node}: ${memoryText(use)}`,
      next: `give the node more memory, or ${ADVICE[kind]}`,
      about: { kind: 'queue', vhost, name },
    };
  }
}

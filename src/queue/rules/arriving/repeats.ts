import type { QueueId } from '../../../lib/ids.ts';
import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import type { ProducerSequence } from '../../../message/message-block.ts';
import type { KnownPublish } from '../../pages/known-publishes.ts';
import type { KnownRepeats, QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';

/** Identifies a message that may be sent again: by a producer sequence, or by the number of a dead letter. */
export type RepeatId = { readonly publish: ProducerSequence } | { readonly source: QueueId; readonly number: number };

export interface Recognition {
  /** The result of an earlier copy. Undefined: none is known. */
  readonly known: KnownPublish | undefined;
  /** The queues that have not had the message. */
  readonly newcomers: readonly QueueState[];
}

/** Finds out which of these queues have had the message. */
export function recogniseRepeat(state: ShardState, queues: readonly QueueState[], repeatId: RepeatId): Recognition {
  // The usual case, for each message of a gRPC client, needs no set and no map.
  if (queues.length === 1) {
    const known = find(tableOf(state, queues[0]!), repeatId);
    return { known, newcomers: known === undefined ? queues : [] };
  }
  let known: KnownPublish | undefined;
  const newcomers = new Set(queues);
  for (const [repeats, sharers] of tablesOf(state, queues)) {
    const became = find(repeats, repeatId);
    if (became === undefined) continue;
    if (known === undefined || known === 'taken') known = became;
    for (const queue of sharers) newcomers.delete(queue);
  }
  return { known, newcomers: [...newcomers] };
}

/** Keeps the memory of a publisher that repeats a publish, because not all of its queues have accepted it. */
export function useRepeat(state: ShardState, queues: readonly QueueState[], producerSequence: ProducerSequence): void {
  for (const [{ publishes }] of tablesOf(state, queues)) {
    // A checkpoint has no page for an unused table.
    if (!publishes.isUsed) continue;
    state.tracker.touch(publishes);
    publishes.use(producerSequence, state.applied);
  }
}

/** Records what the queues have decided about the message. */
export function rememberRepeat(
  state: ShardState,
  queues: readonly QueueState[],
  repeatId: RepeatId,
  became: 'taken' | 'refused',
): void {
  const isNew = state.version >= VERSIONS.lastingPublishers;
  const tables = queues.length === 1 ? [tableOf(state, queues[0]!)] : [...tablesOf(state, queues).keys()];
  for (const { letters, publishes } of tables) {
    state.tracker.touch('publish' in repeatId ? publishes : letters);
    if ('publish' in repeatId) publishes.add(repeatId.publish, became, state.applied, isNew);
    else letters.add(repeatId.source, repeatId.number);
  }
}

const tableOf = (state: ShardState, queue: QueueState): KnownRepeats => queue.repeats ?? state.repeats;

/** The tables that these queues use. For a message without queues, all tables. */
function tablesOf(state: ShardState, queues: readonly QueueState[]): Map<KnownRepeats, QueueState[]> {
  const tables = new Map<KnownRepeats, QueueState[]>();
  if (queues.length === 0) {
    tables.set(state.repeats, []);
    for (const { repeats } of state.movedHere) tables.set(repeats!, []);
  }
  for (const queue of queues) tables.getOrInsertComputed(tableOf(state, queue), () => []).push(queue);
  return tables;
}

function find({ letters, publishes }: KnownRepeats, repeatId: RepeatId): KnownPublish | undefined {
  if ('publish' in repeatId) return publishes.find(repeatId.publish);
  if (!letters.has(repeatId.source, repeatId.number)) return undefined;
  reached('shard.letter-known');
  return 'taken';
}

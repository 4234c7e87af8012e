import { VERSIONS } from '../../../lib/versions.ts';
import { ISOLATED, PROBE } from '../../commands/limits.ts';
import type { ChunkStorage } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { EARLIER_RULES } from '../earlier/earlier-rules.ts';
import { isFreeProbe, probeDelivered } from './circuit-breaker.ts';
import { isFreeForSuspect, isolate, mayIsolate, maySuspect, restoreHolders, suspectDelivered } from './isolation.ts';
import { consumerForProbe, type MayHave, probeMessage } from './probes.ts';

/**
 * The questions that other rules ask the circuit breaker and the isolation. The version of the machine chooses the answers here, so today's
 * rules compare no versions. The end of a delivery has its own entrance, in `settling/settlement.ts`.
 */
export interface FailureRules {
  /** Whether the circuit breaker keeps ready messages, or suspects, from all consumers. */
  holdsBack(queue: QueueState, areSuspects: boolean): boolean;
  consumerForProbe(
    state: ShardState,
    queue: QueueState,
    mayTake: (one: QueueConsumer) => boolean,
  ): QueueConsumer | undefined;
  /** The position of the next probe. Undefined: the consumer's next message. `isReady`: that would be a ready one. */
  probeMessage(state: ShardState, queue: QueueState, isReady: boolean, mayHave: MayHave): number | undefined;
  probeDelivered(state: ShardState, queue: QueueState, consumer: QueueConsumer, position: number): void;

  mayIsolate(state: ShardState, queue: QueueState, chunk: ReferenceChunk, i: number, wasOut: boolean): boolean;
  isolate(state: ShardState, queue: QueueState, chunk: ReferenceChunk, i: number): void;
  /** Whether workers that poll get suspects first. */
  isIsolating(queue: QueueState): boolean;
  isFreeForSuspect(consumer: QueueConsumer): boolean;
  suspectDelivered(state: ShardState, consumer: QueueConsumer, chunk: ReferenceChunk, i: number): void;
  restoreHolders(state: ShardState, queue: QueueState): void;
  /** Whether the graceful shutdown of the consumer spares its messages after this one. */
  bearsEndAlone(consumer: QueueConsumer, storage: ChunkStorage, i: number): boolean;

  /** The flags in the delivery count of a message that the consumer holds. */
  flagsOf(state: ShardState, consumer: QueueConsumer, storage: ChunkStorage, i: number): number;

  /** Only earlier rules have these. */
  beforeJoiningGroup?(state: ShardState, queue: QueueState, messageGroup: number): void;
  hasSuspectOut?(queue: QueueState): boolean;
}

const RULES: FailureRules = {
  holdsBack: ({ circuit }) => circuit?.isOpen === true,
  consumerForProbe: (_, queue, mayTake) => consumerForProbe(queue, mayTake),
  probeMessage: (state, queue, _, mayHave) => probeMessage(state, queue, mayHave),
  probeDelivered: (state, queue, _, position) => probeDelivered(state, queue, position),
  mayIsolate,
  isolate: (_, queue, chunk, i) => isolate(queue, chunk, i),
  isIsolating: ({ messages }) => messages.suspects > 0,
  isFreeForSuspect,
  suspectDelivered: (_, consumer, chunk, i) => suspectDelivered(consumer, chunk.storage!, i),
  restoreHolders: (_, queue) => restoreHolders(queue),
  // Without isolation, the other messages would reach the delivery limit together with a poison message.
  bearsEndAlone: (consumer, storage, i) => !maySuspect(consumer, storage, i),
  flagsOf: (state, consumer, storage, i) =>
    (consumer.suspects > 0 && storage.isSuspect(i) ? ISOLATED : 0) + (isFreeProbe(state, consumer) ? PROBE : 0),
};

export const failureRulesOf = ({ version }: ShardState): FailureRules =>
  version >= VERSIONS.v73 ? RULES : EARLIER_RULES;

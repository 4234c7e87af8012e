import { VERSIONS } from '../../../lib/versions.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { ReferenceState, WAS_DEFERRED } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { findConsumer, firstInOrder } from './canary.ts';
import { isHalfOpen } from './circuit-breaker.ts';
import { jitterOf } from './retry-pause.ts';

/** The choice of the consumer and the message for a probe. A good message must meet a sound consumer in the end, whatever the others are. */

/** The search for a probe ends after this number of messages (R21). */
const SEARCH_MAX = 65_536;

/** Whether the consumer may have a message that needs this release. */
export type MayHave = (need: string, isSuspect: boolean) => boolean;

/** Draws the consumer of a probe. In fixed turns, a good message could always meet the broken one. */
export function consumerForProbe(
  queue: QueueState,
  mayTake: (one: QueueConsumer) => boolean,
): QueueConsumer | undefined {
  const { isOpen, failures, probes } = queue.circuit!;
  const { consumers } = queue;
  if (consumers === undefined || (!isOpen && failures.size === 0)) return undefined;
  const drawn = isOpen ? [...consumers.values()].filter(one => one.canTake) : halfOpenAndSound(queue, mayTake);
  const at = Math.floor(jitterOf(probes) * drawn.length);
  return findConsumer(queue, [...drawn.slice(at), ...drawn.slice(0, at)], mayTake);
}

/** The half-open consumers, if one may take a probe, and a sound one. Otherwise, a broken one would get each retry of a quiet queue. */
function halfOpenAndSound(queue: QueueState, mayTake: (one: QueueConsumer) => boolean): QueueConsumer[] {
  const failed = Array.from(queue.circuit!.failures.keys(), serial => queue.consumers!.get(serial)!);
  const halfOpen = failed.filter(one => isHalfOpen(queue, one));
  if (findConsumer(queue, halfOpen, mayTake) === undefined) return [];
  const sound = firstInOrder(queue, one => !isHalfOpen(queue, one) && mayTake(one));
  return sound === undefined ? halfOpen : [...halfOpen, sound];
}

/**
 * The waiting message that was tried least. Of several, in turns the newest and the oldest, because invalid messages often stand together.
 * Of retries that workers have published, the oldest comes first. A deferred message may be one without the id of a retry, so it
 * comes between the new messages and those that were tried.
 */
export function probeMessage({ timeMs, version }: ShardState, queue: QueueState, mayHave: MayHave): number | undefined {
  const { messages, circuit } = queue;
  const deferredTries = version >= VERSIONS.v74 ? 0.5 : 1;
  const isNewest = circuit!.probes % 2 === 0;
  const chunks = [...messages.chunks!.values()].filter(one => one.alive > 0 && one.generation === messages.generation);
  let best: number | undefined;
  let least = Number.POSITIVE_INFINITY;
  let searched = 0;
  for (const chunk of isNewest ? chunks.reverse() : chunks) {
    if (searched >= SEARCH_MAX || least === 0) break;
    searched += chunk.alive;
    const storage = chunk.storage!;
    for (let step = 0; step < chunk.slots && least > 0; step++) {
      const i = isNewest ? chunk.slots - 1 - step : step;
      const retries = storage.retriesAt(i) || (storage.deferrals?.[i] === WAS_DEFERRED ? deferredTries : 0);
      const tries = storage.counts[i]! + retries;
      if (tries > least || (tries === least && !(isNewest && retries > 0))) continue;
      // Expired messages are still there if there is no room for dead letters.
      if ((storage.times?.[i] ?? NEVER) <= timeMs) continue;
      const state = storage.states[i]!;
      const waits =
        isOffered(state) || (state === ReferenceState.behind && circuit!.isOpen && mayPass(queue, chunk, i));
      if (!waits || !mayHave(storage.needAt(i), state === ReferenceState.suspect)) continue;
      best = chunk.positionAt(i);
      least = tries;
    }
  }
  return best;
}

const isOffered = (state: number | undefined): boolean =>
  state === ReferenceState.ready || state === ReferenceState.reserved || state === ReferenceState.suspect;

/**
 * Whether the message waits only because earlier ones of its group, which have been tried, are offered its free places. If these are invalid,
 * no other probe could close the circuit.
 */
function mayPass(queue: QueueState, chunk: ReferenceChunk, i: number): boolean {
  const { turns, messages, config } = queue;
  const turn = config.groupConcurrency === undefined ? undefined : turns!.turnWith(chunk, i);
  const position = chunk.positionAt(i);
  if (
    turn?.offered[0] === undefined ||
    position < turn.offered[0] ||
    queue.isFollower(position) ||
    !turns!.isOpen(turn, position)
  )
    return false;
  const first = messages.chunkOfHeld(turn.offered[0]);
  if (!isOffered(first.storage!.states[first.slotOf(turn.offered[0])])) return false;
  for (let [earlier, slot] = [chunk, i]; ;) {
    const previous = earlier.storage!.messageGroups!.previous.at(slot);
    earlier = messages.chunkOfHeld(previous);
    slot = earlier.slotOf(previous);
    if (earlier.storage!.counts[slot]! > 0) return true;
    // A delayed message takes no place in its group, so later ones pass it.
    if (!messages.isDelayed(previous)) return false;
  }
}

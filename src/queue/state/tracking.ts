import type { Digest } from '../../lib/digest.ts';
import type { QueueId } from '../../lib/ids.ts';
import type { IdWindowLimits } from '../commands/queue-config.ts';
import { NEVER } from '../commands/shard-time.ts';
import type { CancellationPage } from '../pages/cancellation-page.ts';
import type { PageTracker } from '../pages/checkpoint-pages.ts';
import { ReferenceState } from '../pages/chunk-storage.ts';
import { EndPage } from '../pages/end-page.ts';
import { NOT_FOUND } from '../pages/id-table.ts';
import type { ReferenceChunk } from '../pages/reference-chunks.ts';
import { IdWindow } from './id-window.ts';
import type { MessageList } from './message-list.ts';
import { QueuedIds } from './queued-ids.ts';

/** The ids by which clients ask a queue for the state of its messages. */
export class Tracking {
  /** If two messages have the same id, only the last one is found by it. */
  living: QueuedIds;
  /** The messages that hold keys (`rules/remembering/job-keys.ts`). */
  keys: QueuedIds;
  /** The ids of earlier messages that a later one has, too, by position. */
  readonly earlier = new Map<number, string>();
  /** How earlier messages have ended. */
  readonly ends: IdWindow<EndPage>;
  /** Failed attempts at messages that stayed in the queue. Undefined: there was none. */
  attempts: IdWindow<EndPage> | undefined = undefined;
  /** The marks of cancelled jobs. Undefined: there was none. */
  cancels: IdWindow<CancellationPage> | undefined = undefined;
  /** Shard time since which the queue records ids; `NEVER`: its settings do not ask for it. */
  sinceMs = NEVER;

  constructor(queue: QueueId, messages: MessageList, pages: readonly EndPage[] = []) {
    this.living = new QueuedIds(messages, 'tracked');
    this.keys = new QueuedIds(messages, 'keys');
    this.ends = new IdWindow(number => new EndPage(queue, number), pages);
    for (const chunk of messages.chunks?.values() ?? []) {
      for (let slot = 0; slot < chunk.slots; slot++) {
        const isGone = chunk.storage!.states[slot] === ReferenceState.gone;
        const id = isGone ? undefined : chunk.storage!.earlierIdOf(slot);
        if (id !== undefined) this.earlier.set(chunk.positionAt(slot), id.join());
      }
    }
  }

  /** The shard time since which all ends are known. */
  knownSinceMs(nowMs: number, limits: IdWindowLimits): number {
    return Math.max(this.sinceMs, nowMs - limits.ms, this.ends.knownSinceMs(nowMs, limits) ?? 0);
  }

  /** The pages of all records. */
  *pages(): IterableIterator<EndPage | CancellationPage> {
    yield* this.ends.pages();
    if (this.attempts !== undefined) yield* this.attempts.pages();
    if (this.cancels !== undefined) yield* this.cancels.pages();
  }

  clear(tracker: PageTracker): void {
    this.ends.clear(tracker);
    this.attempts?.clear(tracker);
    this.cancels?.clear(tracker);
  }

  /** Called when a message has been copied to the position `to`. */
  move(from: ReferenceChunk, slot: number, to: number): void {
    this.living.move(from, slot, to);
    this.keys.move(from, slot, to);
    const key = this.earlier.get(from.positionAt(slot));
    if (this.earlier.delete(from.positionAt(slot))) this.earlier.set(to, key!);
  }

  /** The positions of all messages with this id, in an order that does not depend on restarts. */
  positionsOf(id: Digest): number[] {
    const last = this.living.find(id);
    const found = last === NOT_FOUND ? [] : [last];
    const key = id.join();
    for (const [position, other] of this.earlier) if (other === key) found.push(position);
    return found.sort((a, b) => a - b);
  }
}

import type { CommandOf } from '../../commands/command-table.ts';
import type { ClientSession } from '../../state/client-sessions.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { heldSlot } from '../remembering/notes.ts';

/** Stores the attempts and delays of a job that the consumer holds. `isLastAttempt` and `pauseMsOf` then prefer them to the queue's. */
export function setOwnRetries(state: ShardState, session: ClientSession, command: CommandOf<'set-own-retries'>): void {
  const consumer = session.consumer(command.consumer);
  const held = consumer && heldSlot(consumer, command.number);
  if (held === undefined) return;
  state.tracker.touch(held.chunk);
  held.chunk.storage!.setOwnRetries(held.slot, command.retries);
  state.hash.mix(command.number ^ (command.retries.attempts ?? 0));
}

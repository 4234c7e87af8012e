import { releaseOf } from '../../../message/worker-release.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { reserveAgain, wake } from '../waiting/delayed-messages.ts';
import { updateOffersAt } from '../waiting/message-group-turns.ts';
import { releaseHolders } from './earlier-isolation.ts';

/** In version 72, the isolation has a deadline. Only logs of that version need this rule. */

/** Ends the isolation of a queue's suspects, which are then delivered like other messages. False: this `apply` has reached its limit. */
export function endIsolation(state: ShardState, queue: QueueState): boolean {
  const { messages } = queue;
  state.tracker.touch(queue);
  state.pending.touch(queue);
  releaseHolders(state, queue);
  for (; messages.suspects > 0 && state.expiriesLeft > 0; state.expiriesLeft--) {
    const position = messages.kept!.suspects.firstFor(releaseOf())!;
    wake(state, queue, position);
    updateOffersAt(state, queue, position);
    reserveAgain(state, queue, position);
  }
  queue.isolation = messages.suspects === 0 ? undefined : { untilMs: state.timeMs, holder: 0 };
  scheduleDeadline(state, queue);
  return queue.isolation === undefined;
}

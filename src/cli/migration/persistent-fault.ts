import { type Clock, pause } from '../../lib/clock.ts';
import type { AdminClient } from '../lib/admin-client.ts';
import type { Move } from './bridges.ts';
import { type MovingQueue, movingQueues } from './progress.ts';

const CHECK_MS = 1_000;

/** Checks the queues of a move until none has a fault. After a time limit, resolves with the first remaining fault. */
export async function persistentFault(
  client: AdminClient,
  move: Move,
  { clock, waitMs }: { readonly clock: Clock; readonly waitMs: number },
  faultOf: (queues: readonly MovingQueue[]) => string | undefined,
): Promise<string | undefined> {
  const untilMs = clock.monotonicMs() + waitMs;
  for (;;) {
    const fault = faultOf(await movingQueues(client, move));
    if (fault === undefined || clock.monotonicMs() > untilMs) return fault;
    await pause(clock, CHECK_MS);
  }
}

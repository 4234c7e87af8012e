import type { Decision } from '../../gateway/gateway.ts';

/** Each attempt uses the current topology. More than two are needed only if this node lags far behind. */
const TRIES_MAX = 5;

/**
 * Repeats a request if this node's topology was too old for the home to learn of the queue. The request then had no effect, and the queue
 * need not be deleted.
 */
export async function retryUntilKnown(ask: () => Promise<Decision | undefined>): Promise<Decision | undefined> {
  for (let tries = 1; ; tries++) {
    const outcome = await ask();
    if (outcome?.kind !== 'stale-topology' || tries === TRIES_MAX) return outcome;
  }
}

import { refuse } from '../values/checks.ts';
import type { Body } from '../values/outgoing.ts';

/** The maximum number of unconfirmed publishes of one `publishAll`. */
const AHEAD_MAX = 2_000;

/** Publishes without waiting for each confirm, up to a limit. Ends with the first error. */
export async function publishAll(
  bodies: Iterable<Body> | AsyncIterable<Body>,
  publish: (body: Body) => Promise<void>,
): Promise<number> {
  if (!(Symbol.iterator in Object(bodies) || Symbol.asyncIterator in Object(bodies)))
    refuse('bodies', 'an array, a generator or a stream', bodies);
  let count = 0;
  let ahead = 0;
  let error: unknown;
  let end: PromiseWithResolvers<void> | undefined;
  const ended = (): void => {
    ahead--;
    end?.resolve();
    end = undefined;
  };
  const failed = (reason: unknown): void => {
    error ??= reason;
    ended();
  };
  const nextEnd = (): Promise<void> => {
    end = Promise.withResolvers();
    return end.promise;
  };
  for await (const body of bodies) {
    count++;
    ahead++;
    publish(body).then(ended, failed);
    if (ahead >= AHEAD_MAX) await nextEnd();
    if (error !== undefined) break;
  }
  while (ahead > 0) await nextEnd();
  if (error !== undefined) throw error;
  return count;
}

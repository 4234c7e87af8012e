import { refuse } from '../values/checks.ts';

/** The maximum number of unconfirmed publishes of one `publishAll`. */
const AHEAD_MAX = 2_000;

/** Publishes without waiting for each confirm, up to a limit. Ends with the first error. */
export async function publishAll<Body>(
  bodies: Iterable<Body> | AsyncIterable<Body>,
  publish: (body: Body, index: number) => Promise<unknown>,
): Promise<number> {
  if (typeof bodies === 'string' || !(Symbol.iterator in Object(bodies) || Symbol.asyncIterator in Object(bodies)))
    refuse('the items', 'an array, a generator or a stream', bodies);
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
    ahead++;
    Promise.try(publish, body, count++).then(ended, failed);
    if (ahead >= AHEAD_MAX) await nextEnd();
    if (error !== undefined) break;
  }
  while (ahead > 0) await nextEnd();
  if (error !== undefined) throw error;
  return count;
}

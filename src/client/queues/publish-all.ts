import { refuse } from '../values/checks.ts';

/** The maximum number of unconfirmed publishes of one `publishAll`. */
const AHEAD_MAX = 2_000;

/** Called when the checks of an item are over, with the promise of `Broker.publish`, which is already rejected if the item is invalid. */
export type OnSend = (confirm: Promise<unknown>) => void;

/** Publishes without waiting for each confirm, up to a limit. Ends with the first error, and reads no item after an invalid one. */
export async function publishAll<Body>(
  bodies: Iterable<Body> | AsyncIterable<Body>,
  publish: (body: Body, index: number, onSend: OnSend) => Promise<unknown>,
): Promise<number> {
  if (typeof bodies === 'string' || !(Symbol.iterator in Object(bodies) || Symbol.asyncIterator in Object(bodies)))
    refuse('the items', 'an array, a generator or a stream', bodies);
  let count = 0;
  let ahead = 0;
  let error: unknown;
  let isChecking = false;
  let change: PromiseWithResolvers<void> | undefined;
  const changed = (): void => {
    change?.resolve();
    change = undefined;
  };
  const nextChange = (): Promise<void> => {
    change = Promise.withResolvers();
    return change.promise;
  };
  const noteError = (reason: unknown): void => {
    error ??= reason;
  };
  const onSend: OnSend = confirm => {
    // If the promise is already rejected, this runs before the loop continues.
    confirm.catch(noteError);
    isChecking = false;
    changed();
  };
  const ended = (): void => {
    ahead--;
    changed();
  };
  const failed = (reason: unknown): void => {
    noteError(reason);
    ended();
  };
  for await (const body of bodies) {
    ahead++;
    isChecking = true;
    const checked = nextChange();
    Promise.try(publish, body, count++, onSend).then(ended, failed);
    await checked;
    while (error === undefined && (isChecking || ahead >= AHEAD_MAX)) await nextChange();
    if (error !== undefined) break;
  }
  while (ahead > 0) await nextChange();
  if (error !== undefined) throw error;
  return count;
}

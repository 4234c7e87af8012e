/** Takes the steps, and calls `pause` after each. Resolves with the result. */
export async function runSteps<Result>(steps: Iterator<void, Result>, pause: Pause): Promise<Result> {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    const paused = pause();
    if (paused !== undefined) await paused;
  }
}

/** Called between two steps of long work. Returns undefined if the work may continue at once; otherwise it resolves when it may. */
export type Pause = () => Promise<void> | undefined;

/** Returns a `Pause` that gives the event loop to other work every `sliceMs` (R10). */
export function pauseEvery(
  sliceMs: number,
  { monotonicMs, nextTurn }: { readonly monotonicMs: () => number; readonly nextTurn: () => Promise<void> },
): Pause {
  let endMs = monotonicMs() + sliceMs;
  return () => {
    if (monotonicMs() < endMs) return undefined;
    return nextTurn().then(() => {
      endMs = monotonicMs() + sliceMs;
    });
  };
}

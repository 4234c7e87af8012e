/** Takes all steps at once, and returns the result. */
export function runToEnd<Result>(steps: Iterator<void, Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

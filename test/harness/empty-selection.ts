import type { Reporter } from 'vitest/node';

/** Fails a run that has skipped all its tests. Vitest itself passes if `--testNamePattern` matches no name. */
export const emptySelection: Reporter = {
  onTestRunEnd(modules) {
    const tests = modules.flatMap(module => [...module.children.allTests()]);
    if (tests.length === 0 || tests.some(test => test.result().state !== 'skipped')) return;
    console.error('No test has run.');
    process.exitCode = 1;
  },
};

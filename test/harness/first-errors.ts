import { appendFileSync } from 'node:fs';
import { relative } from 'node:path';
import type { Reporter } from 'vitest/node';

const MESSAGE_CHARACTERS_MAX = 1_200;

interface Failure {
  readonly message: string;
  readonly cause?: Failure | undefined;
}

/** A failed property has its seed in the message, and the failed assertion in the cause. */
const describe = ({ message, cause }: Failure): string =>
  `  ${String(message).slice(0, MESSAGE_CHARACTERS_MAX)}\n${cause ? describe(cause) : ''}`;

/**
 * Writes the first error of each failed test to `TEST_FAILURES_FILE`, which `npm test` prints at its end. The last error in Vitest's own
 * report is often that of a clean-up, which only follows from the first.
 */
export const firstErrors: Reporter = {
  onTestRunEnd(modules, unhandled) {
    const file = process.env.TEST_FAILURES_FILE;
    if (file === undefined) return;
    const write = (where: string, errors: readonly Failure[] = []): void => {
      if (errors.length > 0) appendFileSync(file, `${where}\n${describe(errors[0]!)}`);
    };
    for (const module of modules) {
      const path = relative(process.cwd(), module.moduleId);
      write(path, module.errors());
      for (const suite of module.children.allSuites()) write(`${path} > ${suite.fullName}`, suite.errors());
      for (const test of module.children.allTests('failed')) write(`${path} > ${test.fullName}`, test.result().errors);
    }
    write('outside of tests', unhandled);
  },
};

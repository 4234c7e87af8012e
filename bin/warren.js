#!/usr/bin/env node
// What an older Node.js cannot read must not be imported before it has been told so: this file is for all of them.
import { tooOld } from './too-old.js';

const program = new URL('../dist/cli/main.js', import.meta.url);

const UNBUILT = 'it is not built yet; run npm install and npm run build in its directory';

// An import of a module of Node.js would also load all of its optional parts.
const obstacle = tooOld() ?? (process.getBuiltinModule('node:fs').existsSync(program) ? undefined : UNBUILT);
if (obstacle === undefined) {
  // Only the build writes the cache. The default directory is one that every user of the machine could fill with code.
  const directory = `${import.meta.dirname}/../dist/compile-cache`;
  process.getBuiltinModule('node:module').enableCompileCache({ directory, portable: true, readOnly: true });
  // The system gives process 1 of a container only the signals that it asks for, and loading the program takes a while.
  if (process.pid === 1) {
    for (const signal of ['SIGTERM', 'SIGINT']) {
      process.once(signal, () => {
        if (process.listenerCount(signal) === 0) process.exit(0);
      });
    }
  }
  await import(program.href);
} else {
  process.stderr.write(`warren: ${obstacle}\n`);
  process.exitCode = 1;
}

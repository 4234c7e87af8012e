#!/usr/bin/env node
// What an older Node.js cannot read must not be imported before it has been told so: this file is for all of them.
import { existsSync } from 'node:fs';
import { tooOld } from './too-old.js';

const program = new URL('../dist/cli/main.js', import.meta.url);

const UNBUILT = 'it is not built yet; run npm install and npm run build in its directory';

const obstacle = tooOld() ?? (existsSync(program) ? undefined : UNBUILT);
if (obstacle === undefined) {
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

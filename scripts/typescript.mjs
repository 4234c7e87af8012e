// Lets Node.js 20 import TypeScript: a load hook takes the types away file by file. Paths and stack traces stay those of the sources.
import { register } from 'node:module';
import { isMainThread } from 'node:worker_threads';

// Threads inherit `--import`, but run compiled code. Each registration would start another loader thread.
if (isMainThread) {
  register('./typescript-hook.mjs', import.meta.url);
  process.setSourceMapsEnabled(true);
}

// Lets Node.js import TypeScript: a load hook takes the types away file by file. Paths and stack traces stay those of the sources.
import module from 'node:module';
import { isMainThread } from 'node:worker_threads';

// Threads inherit `--import`, but run compiled code. Each registration would start another loader thread.
if (isMainThread) {
  // Node.js 26 warns of `register`, and takes the types away itself. Node.js 20 has no `registerHooks`.
  if (Number.parseInt(process.versions.node, 10) >= 26)
    module.registerHooks({ load: (await import('./typescript-hook.mjs')).loadReplaced });
  else module.register('./typescript-hook.mjs', import.meta.url);
  process.setSourceMapsEnabled(true);
}

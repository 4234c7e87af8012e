import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { fileURLToPath } from 'node:url';

// Preloaded into tests that run with a mutant: the variable has the paths of source files, each with the file to load instead.
const replaced: Readonly<Record<string, string>> = JSON.parse(process.env.REPLACED_SOURCES!);

registerHooks({
  load(url, context, nextLoad) {
    const other = url.startsWith('file:') ? replaced[fileURLToPath(url)] : undefined;
    if (other === undefined) return nextLoad(url, context);
    return { format: 'module-typescript', shortCircuit: true, source: readFileSync(other, 'utf8') };
  },
});

import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { makePackages } from './make-packages.ts';
import { RefusedRuntime } from './node-runtime.ts';

/**
 * Packs what is in this directory into `release/`, whatever its number. `--node` names a Node.js to pack, once for each processor.
 *
 *   npm run package [-- --node ARCHIVE_OR_PROGRAM]
 */
const { values } = parseArgs({ options: { node: { type: 'string', multiple: true } } });
try {
  console.log(makePackages(join(import.meta.dirname, '../../release'), { named: values.node }));
} catch (error) {
  if (!(error instanceof RefusedRuntime)) throw error;
  console.error(`package: ${error.message}`);
  process.exitCode = 1;
}

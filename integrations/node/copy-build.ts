import { cpSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';

// The last step of `npm run build`: gives this package the built files of the client.
const root = join(import.meta.dirname, '../..');
/** `warren/testing` needs the server, so only the package `warren` has it. */
const filter = (path: string): boolean => !basename(path).startsWith('testing');

rmSync(join(import.meta.dirname, 'dist'), { recursive: true, force: true });
for (const part of ['dist/client', 'dist/commonjs', 'LICENSE'])
  cpSync(join(root, part), join(import.meta.dirname, part), { recursive: true, filter });

import { join } from 'node:path';
import { makePackages } from './make-packages.ts';

/** Packs what is in this directory into `release/`, whatever its number: `npm run package`. */
console.log(makePackages(join(import.meta.dirname, '../../release')));

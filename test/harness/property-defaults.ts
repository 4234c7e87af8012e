import * as fc from 'fast-check';
import { FIRST_SEED, runs } from './runs.ts';

// A failed property prints its seed, and `SEED` repeats it.
fc.configureGlobal({ numRuns: runs(100), seed: FIRST_SEED });

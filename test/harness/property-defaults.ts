import fc from 'fast-check';
import { runs } from './runs.ts';

// A failed property prints its seed, and `SEED` repeats it.
fc.configureGlobal({ numRuns: runs(100), ...(process.env.SEED && { seed: Number(process.env.SEED) }) });

import { join } from 'node:path';
import { WORKER_PROGRAMS } from '../../test/clients/worker-programs.ts';

/** Installs BullMQ if it is missing, and returns the folder whose `node_modules` has it. */
export const bullMqFolder = (): string =>
  WORKER_PROGRAMS.find(({ name }) => name === 'BullMQ')!
    .command(join(import.meta.dirname, '../../node_modules/.cache'))
    .at(-1)!;

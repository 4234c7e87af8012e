import { CLIENTS } from './client-rows.ts';
import { FAULTS } from './fault-rows.ts';
import { LOAD } from './load-rows.ts';
import { OPERATING } from './operating-rows.ts';
import type { Row } from './row.ts';
import { SIMULATED } from './simulated-rows.ts';

/** The table of the soak, by its sections. */
export const SECTIONS: Readonly<Record<string, readonly Row[]>> = {
  simulations: SIMULATED,
  faults: FAULTS,
  load: LOAD,
  clients: CLIENTS,
  operating: OPERATING,
};

export const ROWS: readonly Row[] = Object.values(SECTIONS).flat();

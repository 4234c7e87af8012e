import type { ConsumerRow } from '../../../src/http-api/clients.ts';
import type { Column } from './table.tsx';

/** The outcomes of all messages of a consumer so far. */
export const OUTCOME_COLUMNS: readonly Column<Partial<ConsumerRow>>[] = [
  { title: 'Done', width: 76, from: 350, isNumber: true, value: ({ messages_succeeded: succeeded }) => succeeded },
  { title: 'Failed', width: 76, from: 300, isNumber: true, value: ({ messages_failed: failed }) => failed },
];

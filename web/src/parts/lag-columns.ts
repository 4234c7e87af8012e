import type { ConsumerRow } from '../../../src/http-api/clients.ts';
import type { Column } from './table.tsx';

type Reader = Pick<ConsumerRow, 'offset_lag'>;

/** The column with the lag, if one of these consumers reads a stream. */
export const lagColumns = (rows: readonly Reader[]): readonly Column<Reader>[] =>
  rows.some(({ offset_lag: lag }) => lag !== undefined)
    ? [{ title: 'Lag', width: 100, isNumber: true, value: ({ offset_lag: lag }) => lag }]
    : [];

import { useState } from 'preact/hooks';
import type { ConsumerRow, HolderRow } from '../../../../src/http-api/clients.ts';
import type { QueueDetails } from '../../lib/counts.ts';
import { href } from '../../lib/route.ts';
import { isAdministrator, useUser } from '../../lib/user.ts';
import { lagColumns } from '../../parts/lag-columns.ts';
import { OUTCOME_COLUMNS } from '../../parts/outcome-columns.ts';
import { HeldFor, Mark } from '../../parts/small.tsx';
import { type Column, listed, Table } from '../../parts/table.tsx';
import { CloseConnection } from '../connection/close.tsx';
import { useJobWords } from './job-figures.tsx';

const HEIGHT_MAX = 320;

/** A client that uses `basic.get` has no consumer. */
type Taker = HolderRow & Partial<ConsumerRow>;

/** Whether a client has a mode that is worth a column. */
const hasMode = (row: Taker): boolean =>
  row.consumer_tag === undefined || row.active === false || row.exclusive === true || row.ack_required === false;

const nameOf = ({ channel_details: { name, user_provided_name: own } }: Taker): string => own ?? name;

const columnsFor = (
  takers: readonly Taker[],
  close: ((taker: Taker) => void) | undefined,
): readonly Column<Taker>[] => [
  {
    title: 'Client',
    widthMin: 190,
    cell: row => (
      <a href={href(['connections', row.channel_details.connection_name])} title={row.channel_details.name}>
        {nameOf(row)}
      </a>
    ),
  },
  ...lagColumns(takers),
  { title: 'Unacked', width: 76, isNumber: true, value: ({ messages_unacknowledged: held }) => held },
  { title: 'Oldest', width: 100, from: 420, isNumber: true, cell: row => <HeldFor of={row} /> },
  {
    title: 'Prefetch',
    width: 72,
    from: 560,
    isNumber: true,
    cell: ({ consumer_tag: tag, prefetch_count: prefetch }) => (tag === undefined ? '–' : prefetch || '∞'),
  },
  ...OUTCOME_COLUMNS,
  { title: 'Tag', width: 150, from: 800, value: ({ consumer_tag: tag }) => tag },
  ...(takers.some(hasMode) ? [MODE] : []),
  ...(close === undefined
    ? []
    : [
        {
          title: '',
          width: 80,
          cell: (row: Taker) => (
            <button type="button" class="quiet" aria-label={`Close ${nameOf(row)}`} onClick={() => close(row)}>
              Close…
            </button>
          ),
        },
      ]),
];

const MODE: Column<Taker> = {
  title: 'Mode',
  width: 100,
  from: 500,
  cell: row => (
    <>
      {row.consumer_tag === undefined && <Mark>basic.get</Mark>}
      {row.active === false && <Mark>inactive</Mark>}
      {row.exclusive && <Mark>exclusive</Mark>}
      {row.ack_required === false && <Mark kind="warning">auto-ack</Mark>}
    </>
  ),
};

const sinceMs = ({ unacknowledged_since: since }: Taker): number =>
  since === undefined ? Number.POSITIVE_INFINITY : Date.parse(since);

/** The client that has held a message longest comes first, then those with the most failures. */
function worstFirst(one: Taker, other: Taker): number {
  const [a, b] = [sinceMs(one), sinceMs(other)];
  return a === b ? (other.messages_failed ?? 0) - (one.messages_failed ?? 0) : a - b;
}

export function Consumers({ of: queue }: { readonly of: QueueDetails }) {
  const [closing, setClosing] = useState<Taker | undefined>();
  const mayClose = isAdministrator(useUser());
  const takers: readonly Taker[] = [...queue.consumer_details, ...queue.getter_details].sort(worstFirst);
  const columns = useJobWords('title', columnsFor(takers, mayClose ? setClosing : undefined));
  return (
    <section class="panel">
      <h2>Consumers</h2>
      <Table
        label="Consumers"
        columns={columns}
        rows={listed(takers)}
        keyOf={row => `${row.channel_details.name} ${row.consumer_tag ?? ''}`}
        heightMax={HEIGHT_MAX}
        empty={
          <p>{queue.state === 'down' ? 'Unknown while the queue is unavailable.' : 'This queue has no consumers.'}</p>
        }
      />
      {closing !== undefined && (
        <CloseConnection
          name={closing.channel_details.connection_name}
          client={nameOf(closing)}
          onDone={() => {}}
          onClose={() => setClosing(undefined)}
        />
      )}
    </section>
  );
}

import type { ConnectionRow } from '../../../src/http-api/clients.ts';
import { at } from '../lib/api.ts';
import { ago, nodeName, plural } from '../lib/format.ts';
import { href } from '../lib/route.ts';
import { clientName, measured } from '../lib/rows.ts';
import { ColumnChoice } from '../parts/column-choice.tsx';
import { CsvButton, everyRow } from '../parts/csv-button.tsx';
import { Filter, NothingFound, useListQuery } from '../parts/filter.tsx';
import { useServerRows } from '../parts/server-rows.ts';
import { Bytes, Heading, Mark, Outdated, Page, Waiting } from '../parts/small.tsx';
import { type Column, Table } from '../parts/table.tsx';
import { useChosenVhost, VhostChoice } from '../parts/vhosts.tsx';

const COLUMNS: readonly Column<ConnectionRow>[] = [
  {
    title: 'Client',
    sort: 'user_provided_name',
    widthMin: 240,
    value: clientName,
    cell: row => (
      <a href={href(['connections', row.name])} title={row.name}>
        {clientName(row)} {row.user_provided_name && <small>{row.peer_host}</small>}
      </a>
    ),
  },
  { title: 'User', sort: 'user', width: 120, from: 560, value: ({ user }) => user },
  {
    title: 'Protocol',
    sort: 'protocol',
    width: 130,
    from: 700,
    value: ({ protocol, ssl }) => `${protocol}${ssl ? ' TLS' : ''}`,
    cell: ({ protocol, ssl }) => (
      <>
        {protocol} {ssl && <Mark>TLS</Mark>}
      </>
    ),
  },
  { title: 'Node', sort: 'node', width: 110, from: 900, value: ({ node }) => nodeName(node) },
  { title: 'Channels', sort: 'channels', width: 86, isNumber: true, value: ({ channels }) => channels },
  {
    title: 'In/s',
    unit: 'bytes',
    sort: 'recv_oct_details.rate',
    width: 90,
    isNumber: true,
    from: 480,
    value: row => measured(row.recv_oct_details),
    cell: row => <Bytes of={measured(row.recv_oct_details)} />,
  },
  {
    title: 'Out/s',
    unit: 'bytes',
    sort: 'send_oct_details.rate',
    width: 90,
    isNumber: true,
    from: 480,
    value: row => measured(row.send_oct_details),
    cell: row => <Bytes of={measured(row.send_oct_details)} />,
  },
  {
    title: 'Connected',
    sort: 'connected_at',
    width: 130,
    isNumber: true,
    from: 800,
    value: ({ connected_at: at }) => new Date(at),
    cell: ({ connected_at: at }) => ago(at),
  },
  { title: 'Address', sort: 'name', width: 260, isExtra: true, value: ({ name }) => name },
  { title: 'Virtual host', sort: 'vhost', width: 110, isExtra: true, value: ({ vhost }) => vhost },
];

export function ConnectionsPage() {
  const vhost = useChosenVhost();
  const { name, order, setOrder } = useListQuery({ sort: 'user_provided_name', isReverse: false });
  const path = vhost === '' ? 'connections' : at('vhosts/:vhost/connections', vhost);
  const rows = useServerRows(path, { name, order });
  return (
    <Page isFull>
      <Heading title="Connections" note={rows.count === undefined ? '' : plural(rows.count, 'connection')}>
        <VhostChoice />
        <Filter label="Filter by name or address" />
        <CsvButton name="connections" columns={COLUMNS} rows={() => everyRow(path, { name, order })} />
        <ColumnChoice label="Connections" columns={COLUMNS} />
      </Heading>
      {rows.count === undefined ? <Waiting error={rows.error} /> : <Outdated error={rows.error} />}
      <Table
        label="Connections"
        columns={COLUMNS}
        rows={rows}
        keyOf={row => row.name}
        order={order}
        onOrder={setOrder}
        empty={name === '' ? <p>No client is connected.</p> : <NothingFound what="client" filter={name} />}
      />
    </Page>
  );
}

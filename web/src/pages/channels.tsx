import type { ChannelRow } from '../../../src/http-api/clients.ts';
import { at } from '../lib/api.ts';
import { plural } from '../lib/format.ts';
import { href } from '../lib/route.ts';
import { rateOf } from '../lib/rows.ts';
import { ColumnChoice } from '../parts/column-choice.tsx';
import { CsvButton, everyRow } from '../parts/csv-button.tsx';
import { Filter, NothingFound, useListQuery } from '../parts/filter.tsx';
import { useServerRows } from '../parts/server-rows.ts';
import { Heading, HeldFor, Outdated, Page, Rate, Waiting } from '../parts/small.tsx';
import { type Column, Table } from '../parts/table.tsx';
import { useChosenVhost, VhostChoice } from '../parts/vhosts.tsx';

const BY_CLIENT = 'connection_details.user_provided_name';

const CLIENT: Column<ChannelRow> = {
  title: 'Client',
  sort: BY_CLIENT,
  widthMin: 230,
  value: ({ connection_details: { name, user_provided_name: own } }) => own ?? name,
  cell: ({ name, number, connection_details: { name: connection, peer_host: host, user_provided_name: own } }) => (
    <a href={href(['connections', connection])} title={name}>
      {own === undefined ? (
        name
      ) : (
        <>
          {own}{' '}
          <small>
            {host} ({number})
          </small>
        </>
      )}
    </a>
  ),
};

const COLUMNS: readonly Column<ChannelRow>[] = [
  {
    title: 'Queues',
    widthMin: 140,
    from: 560,
    value: ({ queues = [] }) => queues.join(', '),
    cell: ({ vhost, queues = [] }) =>
      queues.map((name, i) => (
        <span key={name} title={queues.join(', ')}>
          {i > 0 && ', '}
          <a href={href(['queues', vhost, name])}>{name}</a>
        </span>
      )),
  },
  { title: 'User', sort: 'user', width: 100, from: 1_000, value: ({ user }) => user },
  {
    title: 'Consumers',
    sort: 'consumer_count',
    width: 96,
    isNumber: true,
    from: 760,
    value: row => row.consumer_count,
  },
  {
    title: 'Prefetch',
    sort: 'prefetch_count',
    width: 80,
    isNumber: true,
    from: 860,
    value: row => row.prefetch_count,
    cell: row => row.prefetch_count || '∞',
  },
  {
    title: 'Unacked',
    sort: 'messages_unacknowledged',
    width: 80,
    isNumber: true,
    value: row => row.messages_unacknowledged,
  },
  {
    title: 'Oldest',
    sort: 'unacknowledged_since',
    isLeastFirst: true,
    width: 100,
    isNumber: true,
    from: 480,
    value: ({ unacknowledged_since: since }) => since && new Date(since),
    cell: row => <HeldFor of={row} />,
  },
  {
    title: 'Unconfirmed',
    sort: 'messages_unconfirmed',
    width: 104,
    isNumber: true,
    from: 960,
    value: row => row.messages_unconfirmed,
  },
  {
    title: 'In/s',
    sort: 'message_stats.publish_details.rate',
    width: 68,
    isNumber: true,
    from: 700,
    value: row => rateOf(row.message_stats, 'publish'),
    cell: row => <Rate of={rateOf(row.message_stats, 'publish')} />,
  },
  {
    title: 'Out/s',
    sort: 'message_stats.deliver_get_details.rate',
    width: 68,
    isNumber: true,
    from: 700,
    value: row => rateOf(row.message_stats, 'deliver_get'),
    cell: row => <Rate of={rateOf(row.message_stats, 'deliver_get')} />,
  },
];

const ALL: readonly Column<ChannelRow>[] = [
  CLIENT,
  ...COLUMNS,
  { title: 'Channel', sort: 'name', width: 260, isExtra: true, value: ({ name }) => name },
];

/** Columns for the page of a client, which names the client in its heading. */
export const CHANNEL_COLUMNS: readonly Column<ChannelRow>[] = [
  { title: 'Channel', width: 76, isNumber: true, value: ({ number }) => number },
  ...COLUMNS,
];

export function ChannelsPage() {
  const vhost = useChosenVhost();
  const { name, order, setOrder } = useListQuery({ sort: BY_CLIENT, isReverse: false });
  const path = vhost === '' ? 'channels' : at('vhosts/:vhost/channels', vhost);
  const rows = useServerRows(path, { name, order });
  return (
    <Page isFull>
      <Heading title="Channels" note={rows.count === undefined ? '' : plural(rows.count, 'channel')}>
        <VhostChoice />
        <Filter label="Filter by name or address" />
        <CsvButton name="channels" columns={ALL} rows={() => everyRow(path, { name, order })} />
        <ColumnChoice label="Channels" columns={ALL} />
      </Heading>
      {rows.count === undefined ? <Waiting error={rows.error} /> : <Outdated error={rows.error} />}
      <Table
        label="Channels"
        columns={ALL}
        rows={rows}
        keyOf={row => row.name}
        order={order}
        onOrder={setOrder}
        empty={name === '' ? <p>No client has opened a channel.</p> : <NothingFound what="channel" filter={name} />}
      />
    </Page>
  );
}

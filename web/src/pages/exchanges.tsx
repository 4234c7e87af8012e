import { useState } from 'preact/hooks';
import type { ExchangeRow } from '../../../src/http-api/topology.ts';
import { useMayDeclare } from '../lib/access.ts';
import { at, putNew } from '../lib/api.ts';
import { plural } from '../lib/format.ts';
import { go } from '../lib/route.ts';
import { rateOf } from '../lib/rows.ts';
import { exchangeHref, exchangeTitle } from '../parts/bindings.tsx';
import { ColumnChoice } from '../parts/column-choice.tsx';
import { CsvButton, everyRow } from '../parts/csv-button.tsx';
import { FormDialog } from '../parts/dialog.tsx';
import { AreaField, ChoiceField, NameField, objectOf, TextField, Tick } from '../parts/fields.tsx';
import { Filter, NothingFound, useListQuery } from '../parts/filter.tsx';
import { say } from '../parts/notices.tsx';
import { useServerRows } from '../parts/server-rows.ts';
import { Heading, Mark, Outdated, Page, Rate, Waiting } from '../parts/small.tsx';
import { type Column, Table } from '../parts/table.tsx';
import { useChosenVhost, usePickedVhost, useVhosts, VhostChoice } from '../parts/vhosts.tsx';
import { PolicyMarks } from './policies/marks.tsx';

/** The field with the number of messages that reached no queue. */
export const LOST = 'message_stats.drop_unroutable';

const columnsFor = (hasVhosts: boolean): readonly Column<ExchangeRow>[] => [
  {
    title: 'Name',
    sort: 'name',
    widthMin: 240,
    value: ({ name }) => exchangeTitle(name),
    cell: ({ vhost, name }) => (
      <a href={exchangeHref(vhost, name)} title={name}>
        {exchangeTitle(name)}
      </a>
    ),
  },
  ...(hasVhosts
    ? [{ title: 'Virtual host', sort: 'vhost', width: 110, from: 320, value: ({ vhost }: ExchangeRow) => vhost }]
    : []),
  { title: 'Type', sort: 'type', width: 150, from: 330, value: ({ type }) => type },
  {
    title: 'In/s',
    sort: 'message_stats.publish_in_details.rate',
    width: 76,
    isNumber: true,
    value: ({ message_stats: stats }) => rateOf(stats, 'publish_in'),
    cell: ({ message_stats: stats }) => <Rate of={rateOf(stats, 'publish_in')} />,
  },
  {
    title: 'Out/s',
    sort: 'message_stats.publish_out_details.rate',
    width: 76,
    isNumber: true,
    from: 480,
    value: ({ message_stats: stats }) => rateOf(stats, 'publish_out'),
    cell: ({ message_stats: stats }) => <Rate of={rateOf(stats, 'publish_out')} />,
  },
  {
    title: 'Unroutable',
    sort: LOST,
    width: 104,
    isNumber: true,
    from: 420,
    value: ({ message_stats: stats }) => Number(stats?.drop_unroutable ?? 0),
  },
  {
    title: 'Features',
    width: 260,
    from: 640,
    cell: ({ durable, internal, auto_delete: autoDelete, arguments: given, ...row }) => (
      <>
        {!durable && <Mark>transient</Mark>}
        {internal && <Mark>internal</Mark>}
        {autoDelete && <Mark>auto-delete</Mark>}
        {'alternate-exchange' in given && <Mark>alternate: {String(given['alternate-exchange'])}</Mark>}
        <PolicyMarks of={row} />
      </>
    ),
  },
  { title: 'Policy', sort: 'policy', width: 120, isExtra: true, value: ({ policy }) => policy },
  {
    title: 'Arguments',
    width: 200,
    isExtra: true,
    value: ({ arguments: given }) => (Object.keys(given).length === 0 ? '' : JSON.stringify(given)),
  },
];

export function ExchangesPage() {
  const vhost = useChosenVhost();
  const vhosts = useVhosts();
  const { name, order, setOrder } = useListQuery({ sort: 'name', isReverse: false });
  const mayDeclare = useMayDeclare();
  const [isDeclaring, setDeclaring] = useState(false);
  const path = vhost === '' ? 'exchanges' : at('exchanges/:vhost', vhost);
  const rows = useServerRows(path, { name, order });
  const columns = columnsFor(vhosts.length > 1 && vhost === '');
  return (
    <Page isFull>
      <Heading title="Exchanges" note={rows.count === undefined ? '' : plural(rows.count, 'exchange')}>
        <VhostChoice />
        <Filter label="Filter by name" />
        <CsvButton name="exchanges" columns={columns} rows={() => everyRow(path, { name, order })} />
        <ColumnChoice label="Exchanges" columns={columns} />
        {mayDeclare && (
          <button type="button" class="primary" onClick={() => setDeclaring(true)}>
            New exchange
          </button>
        )}
      </Heading>
      {rows.count === undefined ? <Waiting error={rows.error} /> : <Outdated error={rows.error} />}
      <Table
        label="Exchanges"
        columns={columns}
        rows={rows}
        keyOf={row => `${row.vhost} ${row.name}`}
        order={order}
        onOrder={setOrder}
        empty={<NothingFound what="exchange" filter={name} />}
      />
      {isDeclaring && <DeclareExchange onClose={() => setDeclaring(false)} onDone={rows.reload} />}
    </Page>
  );
}

const TYPES = [
  ['topic', 'topic: by patterns of the routing key'],
  ['direct', 'direct: by the same routing key'],
  ['fanout', 'fanout: to all bindings'],
  ['headers', 'headers: by headers'],
  ['x-consistent-hash', 'x-consistent-hash: the same key always to the same queue'],
  ['x-modulus-hash', 'x-modulus-hash: spread by key'],
  ['x-random', 'x-random: to one at random'],
  ['x-delayed-message', 'x-delayed-message: after a delay'],
] as const;

function DeclareExchange({ onClose, onDone }: { readonly onClose: () => void; readonly onDone: () => void }) {
  const chosen = useChosenVhost();
  const vhosts = useVhosts();
  const [vhost, setVhost] = usePickedVhost(chosen);
  const [name, setName] = useState('');
  const [type, setType] = useState('topic');
  const [alternate, setAlternate] = useState('');
  const [isInternal, setInternal] = useState(false);
  const [more, setMore] = useState('');
  const run = async (): Promise<void> => {
    await putNew(`an exchange called ${name}`, at('exchanges/:vhost/:exchange', vhost, name), {
      type,
      durable: true,
      internal: isInternal,
      arguments: {
        ...(alternate === '' ? {} : { 'alternate-exchange': alternate }),
        ...(type === 'x-delayed-message' ? { 'x-delayed-type': 'direct' } : {}),
        ...objectOf(more, 'More arguments'),
      },
    });
    onDone();
    say(`Created ${name}.`);
    go(['exchanges', vhost, name]);
  };
  return (
    <FormDialog title="New exchange" action="Create" run={run} onClose={onClose}>
      {vhosts.length > 1 && (
        <ChoiceField label="Virtual host" value={vhost} onChange={setVhost} options={vhosts.map(one => [one, one])} />
      )}
      <NameField label="Name" value={name} onChange={setName} isRequired hasFocus />
      <ChoiceField label="Type" value={type} onChange={setType} options={TYPES} />
      <TextField
        label="Alternate exchange"
        hint="Receives messages that match no binding."
        value={alternate}
        onChange={setAlternate}
        placeholder="none"
      />
      <Tick label="Internal: only other exchanges send to it" isOn={isInternal} onChange={setInternal} />
      <AreaField label="More arguments" rows={2} value={more} onChange={setMore} hint="A JSON object" />
    </FormDialog>
  );
}

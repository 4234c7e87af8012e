import { useState } from 'preact/hooks';
import { useMayDeclare } from '../lib/access.ts';
import { at } from '../lib/api.ts';
import { amountOf, availableIn, type QueueRow } from '../lib/counts.ts';
import { count, nodeName, plural } from '../lib/format.ts';
import { href, refine, useRoute } from '../lib/route.ts';
import { measured, rateOf } from '../lib/rows.ts';
import { ColumnChoice } from '../parts/column-choice.tsx';
import { CsvButton, everyRow } from '../parts/csv-button.tsx';
import { Filter, NothingFound, useListQuery } from '../parts/filter.tsx';
import { useServerRows } from '../parts/server-rows.ts';
import { Bytes, For, Heading, Mark, Outdated, Page, Rate, Waiting } from '../parts/small.tsx';
import { type Column, Table } from '../parts/table.tsx';
import { isForMany, Tasks } from '../parts/tasks.tsx';
import { IfAllAnswer } from '../parts/uncounted.tsx';
import { useChosenVhost, useVhosts, VhostChoice } from '../parts/vhosts.tsx';
import { LimitLink } from './policies/limit-link.tsx';
import { PolicyMarks } from './policies/marks.tsx';
import { BulkActions } from './queues/bulk.tsx';
import { DeclareQueue } from './queues/declare.tsx';
import { keyOf, useQueueSelection } from './queues/selection.ts';

const COLUMNS = [
  'vhost,name,type,state,durable,exclusive,arguments,policy,additive_policies,consumers,messages,messages_ready,messages_behind,messages_unacknowledged',
  'message_stats.publish_details,message_stats.deliver_get_details,messages_details,waiting_since',
  'messages_resting,messages_on_hold,has_dead_letters,message_bytes,node',
].join();

/** The conditions that the node compares with each row, and their texts. */
const ONLY = [
  ['', 'All queues'],
  ['messages>0', 'With messages'],
  ['messages_ready>0,consumers=0', 'Messages, but no consumer'],
  ['consumers=0', 'Without consumers'],
  ['messages_unacknowledged>0', 'With unacknowledged messages'],
  ['message_stats.dropped>0', 'With dropped messages'],
  ['messages_resting>0', 'With delayed messages'],
  ['messages_dlx>0', 'With unsent dead letters'],
  ['has_dead_letters=true', 'Dead-letter queues with messages'],
  ['type=stream', 'Streams'],
  ['type!=stream', 'Without streams'],
  ['state=down', 'Unavailable'],
] as const;

const columnsFor = (hasVhosts: boolean): readonly Column<QueueRow>[] => [
  {
    title: 'Name',
    sort: 'name',
    widthMin: 300,
    value: ({ name }) => name,
    cell: row => (
      <>
        <a href={href(['queues', row.vhost, row.name])} title={row.name}>
          {row.name}
        </a>{' '}
        <About of={row} />
      </>
    ),
  },
  ...(hasVhosts
    ? [{ title: 'Virtual host', sort: 'vhost', width: 110, from: 600, value: ({ vhost }: QueueRow) => vhost }]
    : []),
  { title: 'Ready', sort: 'messages_ready', width: 80, isNumber: true, value: row => amountOf(row, 'messages_ready') },
  {
    title: 'Unacked',
    sort: 'messages_unacknowledged',
    width: 80,
    isNumber: true,
    from: 320,
    value: row => amountOf(row, 'messages_unacknowledged'),
  },
  {
    title: 'Growth/s',
    sort: 'messages_details.rate',
    width: 80,
    isNumber: true,
    from: 720,
    value: ({ messages_details: growth }) => growth && measured(growth),
    cell: ({ messages_details: growth }) => <Rate of={growth && measured(growth)} />,
  },
  {
    title: 'Oldest',
    sort: 'waiting_since',
    isLeastFirst: true,
    width: 88,
    isNumber: true,
    from: 640,
    value: ({ waiting_since: since }) => since && new Date(since),
    cell: ({ waiting_since: since }) => <For since={since} />,
  },
  {
    title: 'In/s',
    sort: 'message_stats.publish_details.rate',
    width: 68,
    isNumber: true,
    from: 760,
    value: ({ message_stats: stats }) => rateOf(stats, 'publish'),
    cell: ({ message_stats: stats }) => <Rate of={rateOf(stats, 'publish')} />,
  },
  {
    title: 'Out/s',
    sort: 'message_stats.deliver_get_details.rate',
    width: 68,
    isNumber: true,
    from: 760,
    value: ({ message_stats: stats }) => rateOf(stats, 'deliver_get'),
    cell: ({ message_stats: stats }) => <Rate of={rateOf(stats, 'deliver_get')} />,
  },
  {
    title: 'Consumers',
    sort: 'consumers',
    width: 104,
    isNumber: true,
    from: 560,
    value: row => amountOf(row, 'consumers'),
  },
  { title: 'Type', sort: 'type', width: 80, isExtra: true, value: ({ type }) => type },
  {
    title: 'Size',
    unit: 'bytes',
    sort: 'message_bytes',
    width: 80,
    isNumber: true,
    isExtra: true,
    value: row => amountOf(row, 'message_bytes'),
    cell: row => <Bytes of={amountOf(row, 'message_bytes')} />,
  },
  { title: 'Policy', sort: 'policy', width: 120, isExtra: true, value: ({ policy }) => policy },
  { title: 'Leader', sort: 'node', width: 110, isExtra: true, value: ({ node }) => node && nodeName(node) },
  {
    title: 'Arguments',
    width: 200,
    isExtra: true,
    value: ({ arguments: given }) => (Object.keys(given).length === 0 ? '' : JSON.stringify(given)),
  },
];

/** Labels for properties that few queues have. */
function About({ of: row }: { readonly of: QueueRow }) {
  const { type, state, durable, exclusive, messages_resting: resting = 0, messages_on_hold: onHold = 0 } = row;
  return (
    <>
      {state === 'down' && <Mark kind="bad">unavailable</Mark>}
      {state === 'paused' && <Mark kind="warning">paused</Mark>}
      {row.circuit_open_since !== undefined && <Mark kind="warning">circuit open</Mark>}
      {row.has_dead_letters && <Mark kind="bad">dead letters</Mark>}
      {type === 'stream' && <Mark>stream</Mark>}
      {row.messages_behind !== undefined && <Mark>{count(availableIn(row))} available</Mark>}
      {onHold > 0 && <Mark kind="bad">{count(onHold)} on hold</Mark>}
      {resting > onHold && <Mark>{count(resting - onHold)} delayed</Mark>}
      {!durable && <Mark>transient</Mark>}
      {exclusive && <Mark>exclusive</Mark>}
      <PolicyMarks of={row} />
    </>
  );
}

export function QueuesPage() {
  const vhost = useChosenVhost();
  const vhosts = useVhosts();
  const { name, order, setOrder } = useListQuery({ sort: 'name', isReverse: false });
  const { query } = useRoute();
  const where = query.only ?? '';
  const mayDeclare = useMayDeclare();
  const [isDeclaring, setDeclaring] = useState(false);
  const path = vhost === '' ? 'queues' : at('queues/:vhost', vhost);
  const listQuery = { name, where, columns: COLUMNS, order };
  const rows = useServerRows(path, listQuery);
  const columns = columnsFor(vhosts.length > 1 && vhost === '');
  const selection = useQueueSelection(path, { name, where }, rows);
  return (
    <Page isFull>
      <Heading title="Queues" note={noteOf(rows.count, rows.total)}>
        <VhostChoice />
        <select aria-label="Which queues" value={where} onChange={event => refine({ only: event.currentTarget.value })}>
          {ONLY.map(([condition, title]) => (
            <option key={condition} value={condition}>
              {title}
            </option>
          ))}
        </select>
        <Filter label="Filter by name" />
        {where === '' && <LimitLink filter={name} vhost={vhost || rows.at(0)?.vhost} />}
        <CsvButton name="queues" columns={columns} rows={() => everyRow(path, listQuery)} />
        <ColumnChoice label="Queues" columns={columns} />
        {mayDeclare && (
          <button type="button" class="primary" onClick={() => setDeclaring(true)}>
            New queue
          </button>
        )}
      </Heading>
      {rows.count === undefined ? <Waiting error={rows.error} /> : <Outdated error={rows.error} />}
      <Table
        label="Queues"
        columns={columns}
        rows={rows}
        keyOf={keyOf}
        order={order}
        onOrder={setOrder}
        selection={mayDeclare ? selection : undefined}
        empty={
          where !== '' ? (
            <IfAllAnswer>
              <p>No queue {name !== '' && `with “${name}” in its name `}matches this selection.</p>
            </IfAllAnswer>
          ) : name !== '' ? (
            <NothingFound what="queue" filter={name} />
          ) : (
            <p>
              There are no queues yet. Applications declare their queues when they start, or you can create one with{' '}
              <b>New queue</b>.
            </p>
          )
        }
      />
      {/* Below the table, so that its rows stay where they are. */}
      {selection.size > 0 && <BulkActions selection={selection} onDone={rows.reload} />}
      <Tasks isShown={isForMany} />
      {isDeclaring && <DeclareQueue onClose={() => setDeclaring(false)} onDone={rows.reload} />}
    </Page>
  );
}

const noteOf = (found: number | undefined, total: number | undefined): string => {
  if (found === undefined || total === undefined) return '';
  return found === total ? plural(total, 'queue') : `${count(found)} of ${plural(total, 'queue')}`;
};

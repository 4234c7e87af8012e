import { QUEUED_JOB_STATES, type QueuedJobState } from '../../../src/http-api/job-states.ts';
import { at } from '../lib/api.ts';
import { amountOf, isSome, type WorkQueue } from '../lib/counts.ts';
import { capitalized, count, plural } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { href } from '../lib/route.ts';
import { isNarrow } from '../lib/screen.ts';
import { Filter, NothingFound, useListQuery } from '../parts/filter.tsx';
import { useServerRows } from '../parts/server-rows.ts';
import { Count, For, Heading, Mark, Outdated, Page, Waiting } from '../parts/small.tsx';
import { type Column, listed, Table } from '../parts/table.tsx';
import { useChosenVhost, useVhosts, VhostChoice } from '../parts/vhosts.tsx';
import { AttemptBars } from './jobs/attempts.tsx';
import { tabOf } from './jobs/work-queue.ts';

/** The number of queues in the "Jobs" panel of the overview page. */
const PANEL_ROWS = 6;
/** How often the "Jobs" panel is refreshed. The interval is long, because each refresh makes the broker count and sort all queues. */
const PANEL_EVERY_MS = 10_000;

/** The order in which a narrow table hides the column of each job state: the column with the highest number is hidden first. */
const FROM: Readonly<Record<QueuedJobState, number>> = { failed: 0, retrying: 1, waiting: 2, running: 3, scheduled: 6 };

const keyOf = ({ vhost, name }: WorkQueue): string => `${vhost} ${name}`;

function Jobs({ of: row, state }: { readonly of: WorkQueue; readonly state: QueuedJobState }) {
  const jobs = amountOf(row, state);
  if (!isSome(jobs)) return <Count of={jobs} />;
  return (
    <a class={`jobs is-${state}`} href={tabOf(row, state)} aria-label={`${count(jobs)} ${state} in ${row.name}`}>
      {count(jobs)}
    </a>
  );
}

const columnsFor = (hasVhosts: boolean): readonly Column<WorkQueue>[] => [
  {
    title: 'Queue',
    sort: 'name',
    widthMin: isNarrow() ? 120 : 200,
    cell: ({ vhost, name, state, waiting, workers }) => (
      <>
        <a class="name" href={href(['jobs', vhost, name])} title={name}>
          {name}
        </a>{' '}
        {state === 'down' && <Mark kind="bad">unavailable</Mark>}
        {state === 'paused' && <Mark kind="warning">paused</Mark>}
        {state === 'running' && Boolean(waiting) && workers === 0 && <Mark kind="warning">no worker</Mark>}
      </>
    ),
  },
  ...(hasVhosts
    ? [{ title: 'Virtual host', sort: 'vhost', width: 110, from: 4, value: (row: WorkQueue) => row.vhost }]
    : []),
  ...QUEUED_JOB_STATES.map(state => ({
    title: capitalized(state),
    sort: state,
    width: isNarrow() ? 60 : 88,
    isNumber: true,
    from: FROM[state],
    cell: (row: WorkQueue) => <Jobs of={row} state={state} />,
  })),
  {
    title: 'Oldest job',
    sort: 'waiting_since',
    isLeastFirst: true,
    width: 100,
    isNumber: true,
    from: 7,
    cell: ({ waiting_since: since }) => <For since={since === undefined ? since : new Date(since).toISOString()} />,
  },
  { title: 'Workers', sort: 'workers', width: 76, isNumber: true, from: 8, value: row => amountOf(row, 'workers') },
  {
    title: 'Attempts in 24 h',
    width: 200,
    from: 5,
    cell: ({ vhost, name, state, attempts }) =>
      attempts === undefined ? (
        <span class="nothing">{state === 'down' ? '–' : 'none'}</span>
      ) : (
        <a href={href(['queues', vhost, name])} aria-label={`Charts of ${name}`}>
          <AttemptBars of={attempts} />
        </a>
      ),
  },
];

/** The page "Jobs": a table of the queues that hold jobs. By default, queues with failures come first. */
export function JobsPage() {
  const vhost = useChosenVhost();
  const vhosts = useVhosts();
  const { name, order, setOrder } = useListQuery({ sort: 'rank', isReverse: false });
  const path = vhost === '' ? 'warren/work-queues' : at('warren/work-queues/:vhost', vhost);
  const rows = useServerRows(path, { name, order });
  return (
    <Page isFull>
      <Heading title="Jobs" note={rows.count === undefined ? '' : plural(rows.count, 'queue')}>
        <VhostChoice />
        <Filter label="Filter by name" />
      </Heading>
      {rows.count === undefined ? <Waiting error={rows.error} /> : <Outdated error={rows.error} />}
      <Table
        label="Jobs"
        columns={columnsFor(vhosts.length > 1 && vhost === '')}
        rows={rows}
        keyOf={keyOf}
        order={order}
        onOrder={setOrder}
        empty={
          name !== '' ? (
            <NothingFound what="queue" filter={name} />
          ) : (
            <p>
              No queue holds work yet. A queue appears here when an application declares it, or when you create one
              under <a href={href(['queues'])}>Queues</a>.
            </p>
          )
        }
      />
    </Page>
  );
}

/** The "Jobs" panel of the overview page, with the first rows of `JobsPage`. Renders nothing if there are no such queues. */
export function JobsPanel() {
  const { data } = usePolled(`warren/work-queues?page=1&page_size=${PANEL_ROWS}&sort=rank`, PANEL_EVERY_MS);
  const hasVhosts = useVhosts().length > 1;
  if (data === undefined || data.total_count === 0) return null;
  return (
    <section class="panel">
      <h2>
        Jobs
        {data.total_count > PANEL_ROWS && (
          <a class="more" href={href(['jobs'])}>
            All {plural(data.total_count, 'queue')}
          </a>
        )}
      </h2>
      <Table
        label="Jobs"
        columns={columnsFor(hasVhosts)}
        rows={listed(data.items)}
        keyOf={keyOf}
        empty=""
        heightMax={400}
      />
    </section>
  );
}

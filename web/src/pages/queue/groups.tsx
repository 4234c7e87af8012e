import type { GroupRow } from '../../../../src/http-api/queues.ts';
import { at } from '../../lib/api.ts';
import { duration, plural } from '../../lib/format.ts';
import { usePolled } from '../../lib/polled.ts';
import { href } from '../../lib/route.ts';
import { Count, Waiting } from '../../parts/small.tsx';
import { type Column, listed, Table } from '../../parts/table.tsx';
import { useJobWords } from './job-figures.tsx';

const HEIGHT_MAX = 320;

const COLUMNS: readonly Column<GroupRow>[] = [
  { title: 'Group', cell: ({ name }) => <span title={name}>{name}</span> },
  { title: 'Messages', width: 96, isNumber: true, cell: ({ messages }) => <Count of={messages} /> },
  { title: 'Unacked', width: 120, isNumber: true, cell: ({ out }) => <Count of={out} /> },
  { title: 'Waiting for', width: 130, cell: ({ ready_ms: ms }) => (ms === undefined ? '' : duration(ms)) },
  { title: 'First message', cell: row => <First of={row} /> },
];

/** The reason for which the other messages of the group wait for the first one. */
function First({ of: row }: { readonly of: GroupRow }) {
  const { first, held_ms: heldMs = 0, waits_ms: waitsMs = 0, connection_name: connection } = row;
  if (first === 'ready') return <>ready</>;
  if (first === 'failed') return <>failed, and on hold</>;
  if (first === 'resting') return <>delayed for another {duration(waitsMs)}</>;
  if (first === 'paced') return <>rate-limited for another {duration(waitsMs)}</>;
  const holder = row.client_name || row.consumer_tag || connection || 'the cluster';
  return (
    <>
      held for {duration(heldMs)} by{' '}
      {connection === undefined ? (
        holder
      ) : (
        <a href={href(['connections', connection])} title={connection}>
          {holder}
        </a>
      )}
    </>
  );
}

/** The groups with most messages, and the clients that hold their first one. */
export function LongestGroups({ vhost, name }: { readonly vhost: string; readonly name: string }) {
  const columns = useJobWords('title', COLUMNS);
  const { data, error } = usePolled(at('warren/queues/:vhost/:queue/groups', vhost, name));
  return (
    <section class="panel">
      <h2>Longest groups {data !== undefined && <small>of {plural(data.group_count, 'group')}</small>}</h2>
      {data === undefined ? (
        <Waiting error={error} />
      ) : (
        <Table
          label="Longest groups"
          columns={columns}
          rows={listed(data.groups)}
          keyOf={group => group.name}
          heightMax={HEIGHT_MAX}
          empty={<p>No group has messages.</p>}
        />
      )}
    </section>
  );
}

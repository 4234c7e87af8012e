import { useState } from 'preact/hooks';
import type { LeaseRow } from '../../../../src/http-api/queues.ts';
import { api, at } from '../../lib/api.ts';
import { plural } from '../../lib/format.ts';
import { usePolled } from '../../lib/polled.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { say } from '../../parts/notices.tsx';
import { Count } from '../../parts/small.tsx';
import { type Column, listed, Table } from '../../parts/table.tsx';

interface LeasesProps {
  readonly vhost: string;
  readonly name: string;
  readonly mayChange: boolean;
}

const HEIGHT_MAX = 320;

const COLUMNS: readonly Column<LeaseRow>[] = [
  { title: 'Worker', cell: ({ worker }) => worker },
  { title: 'Jobs', width: 72, isNumber: true, cell: ({ messages }) => <Count of={messages} /> },
  { title: 'Job ids', from: 560, cell: ({ job_ids: ids }) => ids.join(', ') },
];

/** The running jobs that workers have kept after the loss of a connection. Queues without such jobs have no panel. */
export function Leases({ vhost, name, mayChange }: LeasesProps) {
  const path = at('warren/queues/:vhost/:queue/leases', vhost, name);
  const { data = [], reload } = usePolled(path);
  const [chosen, setChosen] = useState<LeaseRow | undefined>();
  if (data.length === 0 && chosen === undefined) return null;
  const total = data[0]?.total ?? 0;
  const button: Column<LeaseRow> = {
    title: '',
    width: 120,
    cell: row => (
      <button type="button" disabled={row.released} onClick={() => setChosen(row)}>
        {row.released ? 'Released' : 'Release…'}
      </button>
    ),
  };
  return (
    <section class="panel">
      <h2>Leased jobs</h2>
      <Table
        label="Leased jobs"
        columns={mayChange ? [...COLUMNS, button] : COLUMNS}
        rows={listed(data)}
        keyOf={({ lease }) => `${lease}`}
        heightMax={HEIGHT_MAX}
        empty={<p>No job is leased.</p>}
      />
      {total > data.length && <p class="note">{`Only ${data.length} of ${total} leases are listed.`}</p>}
      {chosen !== undefined && (
        <FormDialog
          title={`Take ${plural(chosen.messages, 'job')} from ${chosen.worker}?`}
          action="Release"
          isDangerous
          run={async () => {
            await api('DELETE', `${path}/${chosen.lease}`);
            say('The jobs return to the queue within 5 seconds.');
            reload();
          }}
          onClose={() => setChosen(undefined)}
        >
          <p>The worker has lost a connection, and may still run these jobs. They run again, and lose no attempt.</p>
        </FormDialog>
      )}
    </section>
  );
}

import { useState } from 'preact/hooks';
import type { ReleaseRow } from '../../../../src/http-api/queues.ts';
import { api, at } from '../../lib/api.ts';
import { plural } from '../../lib/format.ts';
import { usePolled } from '../../lib/polled.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { complain, say } from '../../parts/notices.tsx';
import { Count } from '../../parts/small.tsx';
import { type Column, listed, Table } from '../../parts/table.tsx';

interface ReleasesProps {
  readonly vhost: string;
  readonly name: string;
  readonly mayChange: boolean;
}

const HEIGHT_MAX = 320;

const COLUMNS: readonly Column<ReleaseRow>[] = [
  { title: 'Release', cell: ({ release }) => release || 'none' },
  { title: 'Workers', width: 96, from: 560, isNumber: true, cell: ({ workers }) => <Count of={workers} /> },
  { title: 'Waiting', width: 84, from: 430, isNumber: true, cell: ({ waiting }) => <Count of={waiting} /> },
];

const CANARY_SHARES: readonly Column<ReleaseRow>[] = [
  { title: 'Canary', width: 80, from: 510, isNumber: true, cell: ({ share }) => share !== undefined && `${share} %` },
  { title: 'Done', width: 96, from: 760, isNumber: true, cell: ({ done }) => <Count of={done} /> },
  { title: 'Failed', width: 96, from: 760, isNumber: true, cell: ({ failed }) => <Count of={failed} /> },
];

/** The releases of the workers, and the messages that need one. Queues without releases have no such panel. */
export function Releases({ vhost, name, mayChange }: ReleasesProps) {
  const path = at('warren/queues/:vhost/:queue/releases', vhost, name);
  const { data = [], reload } = usePolled(path);
  const [forgotten, setForgotten] = useState<ReleaseRow | undefined>();
  if (data.every(({ release }) => release === '')) return null;
  const hasCanary = data.some(({ share }) => share !== undefined);
  const ownPath = (release: string): string => `${path}/${at(':release', release)}`;
  const change = async (release: string, messages: 'all' | 'none'): Promise<void> => {
    try {
      await api('PUT', ownPath(release), { messages });
      say(`Release ${release} gets ${messages === 'all' ? 'all messages that it can take' : 'no more messages'}.`);
    } catch (error) {
      complain(error);
    }
    reload();
  };
  const button: Column<ReleaseRow> = {
    title: '',
    width: 260,
    cell: row => {
      const { release, waiting, share } = row;
      return (
        <>
          {waiting > 0 && (
            <button type="button" onClick={() => setForgotten(row)}>
              Deliver to all workers…
            </button>
          )}
          {share !== undefined && share < 100 && (
            <button type="button" onClick={() => void change(release, 'all')}>
              All messages
            </button>
          )}
          {share !== undefined && share > 0 && (
            <button type="button" onClick={() => void change(release, 'none')}>
              No messages
            </button>
          )}
        </>
      );
    },
  };
  return (
    <section class="panel">
      <h2>Worker releases</h2>
      <Table
        label="Worker releases"
        columns={[...COLUMNS, ...(hasCanary ? CANARY_SHARES : []), ...(mayChange ? [button] : [])]}
        rows={listed(data)}
        keyOf={({ release }) => release}
        heightMax={HEIGHT_MAX}
        empty={<p>No worker has a release.</p>}
      />
      {forgotten !== undefined && (
        <FormDialog
          title={`Deliver ${plural(forgotten.waiting, 'message')} to workers of any release?`}
          action="Deliver to all workers"
          isDangerous
          run={async () => {
            await api('DELETE', ownPath(forgotten.release));
            say(`All workers get the messages that need release ${forgotten.release}.`);
            reload();
          }}
          onClose={() => setForgotten(undefined)}
        >
          <p>
            The messages need release {forgotten.release}. Workers of earlier releases may fail them, and this cannot be
            undone.
          </p>
        </FormDialog>
      )}
    </section>
  );
}

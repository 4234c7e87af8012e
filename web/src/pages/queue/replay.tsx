import { useEffect, useState } from 'preact/hooks';
import type { Path } from '../../../../src/http-api/paths.ts';
import type { QueueRow } from '../../../../src/http-api/queues.ts';
import { api, at } from '../../lib/api.ts';
import { count, dateTime, plural } from '../../lib/format.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { TextField } from '../../parts/fields.tsx';
import { searchText } from '../../parts/searches.ts';
import { startTask } from '../../parts/tasks.tsx';
import { useQueueNames } from './queue-names.ts';
import type { Kept } from './search-fields.ts';

interface ReplayProps {
  readonly queue: QueueRow;
  readonly kept: Kept;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

/** The number of matching messages, counted while the dialog is open. */
function useCount(
  path: Path<'warren/queues/:vhost/:queue/replay'>,
  kept: Kept,
): { readonly found: number; readonly isAll: boolean } {
  const [counted, setCounted] = useState({ found: 0, isAll: false });
  useEffect(() => {
    const abort = new AbortController();
    const countAll = async (): Promise<void> => {
      let [found, after] = [0, undefined as number | undefined];
      do {
        const order = { ...kept, dry_run: true, after };
        const part = await api('POST', path, order, abort.signal);
        if ('id' in part) throw new Error('The node has started the replay.');
        found += part.messages;
        after = part.next;
        setCounted({ found, isAll: after === undefined });
      } while (after !== undefined);
    };
    // The replay reports the same error.
    countAll().catch(() => {});
    return () => abort.abort();
  }, [path]);
  return counted;
}

/** Starts a task that replays messages. It continues if the web UI is closed: see `Tasks`. */
export function ReplayMessages({ queue, kept, onClose, onDone }: ReplayProps) {
  const { vhost, name, type } = queue;
  const path = at('warren/queues/:vhost/:queue/replay', vhost, name);
  const isStream = type === 'stream';
  const [to, setTo] = useState('');
  const [rate, setRate] = useState('');
  const names = useQueueNames(vhost, to).filter(one => !isStream || one !== name);
  const { found, isAll } = useCount(path, kept);
  const run = async (): Promise<void> => {
    const order = { to: to === '' ? undefined : to, rate: rate === '' ? undefined : Number(rate) };
    await startTask(path, { ...kept, ...order });
    onDone();
  };
  const { offsets, since, until, states, without_polls: _, ...search } = kept;
  const times = [since && `since ${dateTime(since)}`, until && `until ${dateTime(until)}`];
  const are = states && `state ${states.join(' or ')}`;
  const which = [searchText(search), are, ...times].filter(Boolean).join(', ');
  return (
    <FormDialog
      title={`Replay ${isAll ? plural(found, 'message') : 'messages'}  of ${name}`}
      action={isAll ? `Replay ${count(found)}` : 'Replay all'}
      isReady={!isStream || to !== ''}
      run={run}
      onClose={onClose}
    >
      {which !== '' && (
        <dl class="source">
          <dt>Matching</dt>
          <dd>{which}</dd>
        </dl>
      )}
      {!isAll && <p role="status">{count(found)} found so far…</p>}
      <p>Copies of the messages are published in order, each with the header x-replayed-from.</p>
      <TextField
        label="To queue"
        value={to}
        onChange={setTo}
        suggestions={names}
        placeholder={isStream ? '' : name}
        isRequired={isStream}
        hasFocus
      />
      <TextField
        label="Rate limit (messages/s)"
        type="number"
        min={1}
        value={rate}
        onChange={setRate}
        placeholder="no limit"
      />
    </FormDialog>
  );
}

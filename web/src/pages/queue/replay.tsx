import { useEffect, useState } from 'preact/hooks';
import {
  addedCounts,
  type Counts,
  leftTexts,
  RISKY_STATES,
  replayWarnings,
  riskyCount,
  statesText,
} from '../../../../src/http-api/dry-runs.ts';
import type { Message } from '../../../../src/http-api/messages.ts';
import type { Path } from '../../../../src/http-api/paths.ts';
import type { QueueRow } from '../../../../src/http-api/queues.ts';

import { api, at, textOf } from '../../lib/api.ts';
import { count, dateTime, plural } from '../../lib/format.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { TextField, Tick } from '../../parts/fields.tsx';
import { searchText } from '../../parts/searches.ts';
import { Warnings } from '../../parts/small.tsx';
import { startTask } from '../../parts/tasks.tsx';
import { EXAMPLES, Examples } from './dry-run.tsx';
import { useQueueNames } from './queue-names.ts';
import type { Kept } from './search-fields.ts';

interface ReplayProps {
  readonly queue: QueueRow;
  readonly kept: Kept;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

/** The matching messages, counted while the dialog is open. */
function useCounts(path: Path<'warren/queues/:vhost/:queue/replay'>, kept: Kept) {
  const [counted, setCounted] = useState<{ counts: Counts; isAll: boolean; problem?: string }>({
    counts: { messages: 0 },
    isAll: false,
  });
  useEffect(() => {
    const abort = new AbortController();
    const countAll = async (): Promise<void> => {
      let [counts, after] = [counted.counts, undefined as number | undefined];
      do {
        const order = { ...kept, dry_run: true, details: true, after, all_states: true, shown: counts.shown };
        const part = await api('POST', path, order, abort.signal);
        if ('id' in part) throw new Error('The node has started the replay.');
        counts = addedCounts(counts, part);
        after = part.next;
        setCounted({ counts, isAll: after === undefined });
      } while (after !== undefined);
    };
    countAll().catch(error => setCounted(before => ({ ...before, problem: textOf(error) })));
    return () => abort.abort();
  }, [path]);
  return counted;
}

/** Fetches the first few messages in the queue's history that match the filter `kept`, as examples of what would be replayed. */
function useFirst({ vhost, name }: QueueRow, kept: Kept): readonly Message[] {
  const [first, setFirst] = useState<readonly Message[]>([]);
  useEffect(() => {
    const abort = new AbortController();
    api('POST', at('warren/queues/:vhost/:queue/history', vhost, name), { ...kept, count: 5 * EXAMPLES }, abort.signal)
      .then(({ messages }) => setFirst(messages))
      // Ignore the error: the dialog's dry run uses the same filter, and shows the error to the user.
      .catch(() => {});
    return () => abort.abort();
  }, []);
  return first;
}

/** Starts a task that replays messages. It continues if the web UI is closed: see `Tasks`. */
export function ReplayMessages({ queue, kept, onClose, onDone }: ReplayProps) {
  const { vhost, name, type } = queue;
  const path = at('warren/queues/:vhost/:queue/replay', vhost, name);
  const isStream = type === 'stream';
  const [to, setTo] = useState('');
  const [rate, setRate] = useState('');
  const names = useQueueNames(vhost, to).filter(one => !isStream || one !== name);
  const { counts, isAll, problem } = useCounts(path, kept);
  // A user who has searched for one of these states has asked for such jobs.
  const [areRiskyWanted, setRiskyWanted] = useState(RISKY_STATES.some(state => kept.states?.includes(state)));
  const risky = riskyCount(counts);
  const found = counts.messages - (areRiskyWanted ? 0 : risky);
  const examples = useFirst(queue, kept)
    .filter(({ job }) => areRiskyWanted || !RISKY_STATES.some(state => state === job?.state))
    .map(({ position, job_id: id, job_name: name }) => ({ position, ...(id && { id }), ...(name && { name }) }));
  const run = async (): Promise<void> => {
    const order = { to: to === '' ? undefined : to, rate: rate === '' ? undefined : Number(rate) };
    // The node skips these jobs by default, but not if the search names their states.
    const choice = areRiskyWanted || isStream ? { all_states: true } : { without_states: RISKY_STATES };
    await startTask(path, { ...kept, ...order, ...choice, shown: counts.shown });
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
      isReady={(!isStream || to !== '') && (found > 0 || !isAll)}
      run={run}
      onClose={onClose}
    >
      <dl class="source">
        <dt>Matching</dt>
        <dd>{which || (offsets === undefined ? 'all past messages' : 'the selection')}</dd>
        {statesText(counts) !== '' && (
          <>
            <dt>By state</dt>
            <dd>{statesText(counts)}</dd>
          </>
        )}
        <Examples of={examples} total={found} />
      </dl>
      {!isAll && <p role="status">{problem ?? `${count(found)} found so far…`}</p>}
      <Warnings of={[...replayWarnings(counts), ...leftTexts('replay', counts)]} />
      {risky > 0 && (
        <Tick
          label={`Also replay ${risky === 1 ? 'this job' : `these ${count(risky)} jobs`}`}
          isOn={areRiskyWanted}
          onChange={setRiskyWanted}
        />
      )}
      {isAll && found > 0 && !isStream && counts.states === undefined && (queue.messages ?? 0) > 0 && (
        <p class="warning">
          The queue still has {plural(queue.messages!, 'message')}. Without x-track, it cannot leave them out, so they
          may run twice.
        </p>
      )}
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

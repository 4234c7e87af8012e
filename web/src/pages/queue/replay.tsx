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
import type { Shown } from '../../../../src/http-api/services.ts';
import { api, at } from '../../lib/api.ts';
import { amountOf, isSome, type QueueRow } from '../../lib/counts.ts';
import { count, dateTime, plural } from '../../lib/format.ts';
import { BoundedDialog, useLook } from '../../parts/bounded.tsx';
import { TextField, Tick } from '../../parts/fields.tsx';
import { searchText } from '../../parts/searches.ts';
import { Warnings } from '../../parts/small.tsx';
import { ended, startTask } from '../../parts/tasks.tsx';
import { EXAMPLES, Examples } from './dry-run.tsx';
import { useQueueNames } from './queue-names.ts';
import type { Kept } from './search-fields.ts';

interface ReplayProps {
  readonly queue: QueueRow;
  readonly kept: Kept;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

/** Counts the matching messages in all states, so that the dialog can offer those that a replay leaves out by default. */
const useCounts = (path: Path<'warren/queues/:vhost/:queue/replay'>, kept: Kept) =>
  useLook<Counts & Shown>([path, kept], async (signal, tell) => {
    let counts: Counts = { messages: 0 };
    for (let after: number | undefined; ;) {
      const order = { ...kept, dry_run: true, details: true, all_states: true, after, shown: counts.shown };
      const part = await api('POST', path, order, signal);
      if ('id' in part) throw new Error('The node has started the replay.');
      const sum = { ...addedCounts(counts, part), shown: counts.shown ?? part.shown };
      if (part.next === undefined) return sum;
      tell(sum);
      [counts, after] = [sum, part.next];
    }
  });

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
  const look = useCounts(path, kept);
  const counts: Counts = look.answer ?? look.soFar ?? { messages: 0 };
  const isAll = look.answer !== undefined;
  // A user who has searched for one of these states has asked for such jobs.
  const [areRiskyWanted, setRiskyWanted] = useState(RISKY_STATES.some(state => kept.states?.includes(state)));
  const risky = riskyCount(counts);
  const found = counts.messages - (areRiskyWanted ? 0 : risky);
  const examples = useFirst(queue, kept)
    .filter(({ job }) => areRiskyWanted || !RISKY_STATES.some(state => state === job?.state))
    .map(({ position, job_id: id, job_name: name }) => ({ position, ...(id && { id }), ...(name && { name }) }));
  const run = async ({ shown }: Shown): Promise<void> => {
    const order = { to: to === '' ? undefined : to, rate: rate === '' ? undefined : Number(rate), shown };
    const states = areRiskyWanted ? { all_states: true } : risky > 0 && { without_states: RISKY_STATES };
    void ended(await startTask(path, { ...kept, ...order, ...states })).then(onDone);
  };
  const { offsets, since, until, states, without_polls: _, ...search } = kept;
  const times = [since && `since ${dateTime(since)}`, until && `until ${dateTime(until)}`];
  const are = states && `state ${states.join(' or ')}`;
  const which = [searchText(search), are, ...times].filter(Boolean).join(', ');
  return (
    <BoundedDialog
      title={`Replay ${isAll ? plural(found, 'message') : 'messages'}  of ${name}`}
      action={isAll ? `Replay ${count(found)}` : 'Replay all'}
      isReady={(!isStream || to !== '') && found > 0}
      look={look}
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
      {!isAll && look.problem === undefined && <p role="status">{count(found)} found so far…</p>}
      <Warnings of={[...replayWarnings(counts), ...leftTexts('replay', counts)]} />
      {risky > 0 && (
        <Tick
          label={`Also replay ${risky === 1 ? 'this job' : `these ${count(risky)} jobs`}`}
          isOn={areRiskyWanted}
          onChange={setRiskyWanted}
        />
      )}
      {isAll && found > 0 && !isStream && counts.states === undefined && isSome(amountOf(queue, 'messages')) && (
        <p class="warning">
          The queue still has {plural(amountOf(queue, 'messages'), 'message')}. Without x-track, it cannot leave them
          out, so they may run twice.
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
    </BoundedDialog>
  );
}

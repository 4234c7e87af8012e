import { useState } from 'preact/hooks';
import { doubtTexts } from '../../../../src/http-api/doubts.ts';
import type { Message } from '../../../../src/http-api/messages.ts';
import type { PathTo } from '../../../../src/http-api/paths.ts';
import type { QueueRow } from '../../../../src/http-api/queues.ts';
import type { Task } from '../../../../src/http-api/services.ts';
import { at } from '../../lib/api.ts';
import { count, plural } from '../../lib/format.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { TextField, Tick } from '../../parts/fields.tsx';
import { searchText } from '../../parts/searches.ts';
import { Warnings } from '../../parts/small.tsx';
import { reported, startTask } from '../../parts/tasks.tsx';
import { HOW_MANY } from './actions.tsx';
import { useQueueNames } from './queue-names.ts';
import { type Counted, useCounted, useExpired, type Wanted } from './wanted.ts';

interface TaskProps {
  readonly queue: Pick<QueueRow, 'vhost' | 'name' | 'messages_ready'>;
  readonly wanted?: Wanted;
  readonly onClose: () => void;
  /** Called with the positions of the messages that have left the queue; undefined if they are unknown. */
  readonly onDone: (gone: readonly Message['position'][] | undefined) => void;
}

/** The messages in a title. */
function wantedText({ chosen, search }: Wanted, { found, isAll }: Counted): string {
  if (chosen !== undefined) return plural(found, 'selected message');
  if (!isAll) return 'all matching messages';
  return `${search === undefined && found > 1 ? 'all ' : ''}${plural(found, 'message')}`;
}

/** The queue and the search, below the title. */
const Source = ({ queue, wanted: { search } }: { readonly queue: string; readonly wanted: Wanted }) => (
  <dl class="source">
    <dt>From</dt>
    <dd>{queue}</dd>
    {search !== undefined && (
      <>
        <dt>Matching</dt>
        <dd>{searchText(search)}</dd>
      </>
    )}
  </dl>
);

const howMany = ({ found, isAll }: Counted): string => (isAll ? count(found) : 'all');

/** The number of matching messages, as far as it is known. */
const Progress = ({ of: { found, left, isAll } }: { readonly of: Counted }) =>
  isAll ? null : (
    <p role="status">
      {count(found)} match so far, {count(left)} messages are not searched yet…
    </p>
  );

/** Messages with known positions are read directly; otherwise the task searches the queue. */
const orderOf = ({ search }: Wanted, { positions }: Counted): object =>
  positions === undefined ? { ...search } : { positions: positions.map(String) };

/** Starts a task, and returns the positions of the messages that have left the queue. */
async function run(
  { onDone }: Pick<TaskProps, 'onDone'>,
  path: PathTo<'POST', Task>,
  order: object,
  { positions }: Counted,
  did: string,
): Promise<void> {
  const task = await startTask(path, order);
  const goneIn = (done = 0): readonly Message['position'][] | undefined => {
    if (done === 0) return [];
    return done === positions?.length ? positions : undefined;
  };
  void reported(task, did).then(end => end && onDone(goneIn(end.done)));
}

export function RedriveMessages({ queue, wanted = {}, onClose, onDone }: TaskProps) {
  const { vhost, name } = queue;
  const [to, setTo] = useState('');
  const [number, setNumber] = useState('');
  const [rate, setRate] = useState('');
  const [isPatient, setPatient] = useState(true);
  const counted = useCounted(queue, wanted);
  const expired = useExpired(queue, wanted);
  const names = useQueueNames(vhost, to).filter(one => one !== name);
  const given = (text: string): number | undefined => (text === '' ? undefined : Number(text));
  const isPart = number !== '' && !(counted.isAll && Number(number) >= counted.found);
  const send = async (): Promise<void> => {
    const which = isPart ? { ...counted, positions: undefined } : counted;
    const how = { to: to === '' ? undefined : to, count: given(number), rate: given(rate) };
    const order = { ...orderOf(wanted, which), ...how, without_expiration: expired === 'own' && isPatient };
    await run({ onDone }, at('queues/:vhost/:queue/redrive', vhost, name), order, which, 'Sent back');
  };
  const isEverything = wanted.chosen === undefined && wanted.search === undefined;
  return (
    <FormDialog
      title={`Send back ${isPart ? plural(Number(number), 'message') : wantedText(wanted, counted)}`}
      action={`Send ${isPart ? count(Number(number)) : `${isEverything ? 'all ' : ''}${howMany(counted)}`} back`}
      isReady={counted.found > 0 || !counted.isAll}
      run={send}
      onClose={onClose}
    >
      <Source queue={name} wanted={wanted} />
      <Progress of={counted} />
      <Warnings of={doubtTexts(counted.doubts, 'included')} />
      <p>Messages are restored as published; their retry count starts again.</p>
      {expired === 'own' && (
        <Tick label="Remove the expiration of expired messages" isOn={isPatient} onChange={setPatient} />
      )}
      {expired === 'queue' && (
        <p class="warning">
          Some messages expired by the TTL of their queue. They expire again unless a consumer takes them in time.
        </p>
      )}
      <TextField
        label="To queue"
        value={to}
        onChange={setTo}
        suggestions={names}
        placeholder="the queue in which each first failed"
        hasFocus
      />
      {wanted.chosen === undefined && !(counted.isAll && counted.found <= 1) && (
        <div class="pair">
          <TextField
            {...HOW_MANY}
            value={number}
            onChange={setNumber}
            placeholder={counted.isAll ? `all ${count(counted.found)}` : 'all'}
          />
          <TextField
            label="Rate limit (messages/s)"
            type="number"
            min={1}
            value={rate}
            onChange={setRate}
            placeholder="no limit"
          />
        </div>
      )}
    </FormDialog>
  );
}

export function DeleteMessages({ queue, wanted = {}, onClose, onDone }: TaskProps) {
  const { vhost, name } = queue;
  const counted = useCounted(queue, wanted, true);
  const path = at('warren/queues/:vhost/:queue/delete-messages', vhost, name);
  return (
    <FormDialog
      title={`Delete ${wantedText(wanted, counted)}?`}
      action={`Delete ${howMany(counted)}`}
      isDangerous
      isReady={counted.isAll && counted.found > 0}
      run={() => run({ onDone }, path, orderOf(wanted, counted), counted, 'Deleted')}
      onClose={onClose}
    >
      <Source queue={name} wanted={wanted} />
      <Progress of={counted} />
      <Warnings of={doubtTexts(counted.doubts, 'left')} />
      <p>This cannot be undone.</p>
    </FormDialog>
  );
}

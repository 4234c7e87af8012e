import { useState } from 'preact/hooks';
import type { NameInVhost } from '../../../../src/http-api/common.ts';
import type { Message } from '../../../../src/http-api/messages.ts';
import type { PathTo } from '../../../../src/http-api/paths.ts';
import type { Task } from '../../../../src/http-api/services.ts';
import { at } from '../../lib/api.ts';
import { count, plural } from '../../lib/format.ts';
import { BoundedDialog } from '../../parts/bounded.tsx';
import { TextField, Tick } from '../../parts/fields.tsx';
import { searchText } from '../../parts/searches.ts';
import { reported, startTask } from '../../parts/tasks.tsx';
import { HOW_MANY } from './actions.tsx';
import { boundOf, type DryRun, DryRunResult, EVERYTHING, positionsOf, useDryRun } from './dry-run.tsx';
import { useQueueNames } from './queue-names.ts';
import { choiceOf, findsParts, useExpired, type Wanted, wholeMatches } from './wanted.ts';

export interface TaskProps {
  readonly queue: NameInVhost;
  readonly wanted?: Wanted;
  readonly onClose: () => void;
  /** Called when the bulk operation has ended, with the queue positions of the affected messages, or undefined if they are unknown. */
  readonly onDone: (gone: readonly Message['position'][] | undefined) => void;
}

/** Describes the affected messages for a dialog's title, such as "3 selected jobs". */
function wantedText(wanted: Wanted, { counts: { messages }, isAll }: DryRun): string {
  const { chosen, search } = wanted;
  const noun = wanted.noun ?? 'message';
  if (chosen !== undefined) return plural(chosen.length, `selected ${noun}`);
  if (!isAll) return `all ${search === undefined ? '' : 'matching '}${noun}s`;
  return `${search === undefined && messages > 1 ? 'all ' : ''}${plural(messages, noun)}`;
}

const matchingText = ({ search, example }: Wanted): string | undefined => search && searchText(search, example);

const howMany = ({ chosen }: Wanted, { counts, isAll }: DryRun): string =>
  isAll ? count(counts.messages) : chosen === undefined ? 'all' : count(chosen.length);

/**
 * Starts a bulk operation on the messages at `positions`, which come from the dry run. Without `positions`, the operation applies to the
 * user's selection or search (`wanted`).
 */
async function run(
  { wanted = {}, onDone }: Pick<TaskProps, 'wanted' | 'onDone'>,
  path: PathTo<'POST', Task>,
  positions: readonly string[] | undefined,
  did: string,
  how: object = {},
): Promise<void> {
  const task = await startTask(path, { ...(positions ? { positions } : choiceOf(wanted)), ...how });
  const goneIn = (done: number | undefined): readonly Message['position'][] | undefined => {
    if (done === 0) return [];
    return done !== undefined && done === positions?.length ? positions : undefined;
  };
  void reported(task, did, wanted.noun).then(end => onDone(goneIn(end?.done)));
}

export function RedriveMessages({ queue, wanted = {}, onClose, onDone }: TaskProps) {
  const { vhost, name } = queue;
  const [to, setTo] = useState('');
  const [number, setNumber] = useState('');
  const [rate, setRate] = useState('');
  const [isPatient, setPatient] = useState(true);
  const expired = useExpired(queue, wanted);
  const names = useQueueNames(vhost, to).filter(one => one !== name);
  const dry = useDryRun(queue, 'redrive', { ...choiceOf(wanted), to: to === '' ? undefined : to });
  const { messages: found } = dry.counts;
  const given = (text: string): number | undefined => (text === '' ? undefined : Number(text));
  const isPart = number !== '' && !(dry.isAll && Number(number) >= found);
  const send = async (): Promise<void> => {
    const path = at('queues/:vhost/:queue/redrive', vhost, name);
    await run({ wanted, onDone }, path, isPart ? undefined : positionsOf(dry), 'Sent back', {
      to: to === '' ? undefined : to,
      ...boundOf(dry, given(number)),
      rate: given(rate),
      without_expiration: expired === 'own' && isPatient,
    });
  };
  const matching = found + Object.values(dry.counts.stays ?? {}).reduce((sum, staying) => sum + staying, 0);
  const isSome = dry.isAll && found > 0 && matching > found;
  const some = `${count(found)} of ${plural(matching, wanted.noun ?? 'message')}`;
  const isEverything = wanted.chosen === undefined && wanted.search === undefined && dry.isAll && !isSome;
  return (
    <BoundedDialog
      title={`Send back ${isPart ? plural(Number(number), wanted.noun ?? 'message') : isSome ? some : wantedText(wanted, dry)}`}
      action={`Send ${isPart ? count(Number(number)) : `${isEverything ? 'all ' : ''}${howMany(wanted, dry)}`} back`}
      look={dry.look}
      isReady={dry.counts.messages > 0}
      run={send}
      onClose={onClose}
    >
      <DryRunResult of={dry} from={name} matching={matchingText(wanted)} />
      <p>{wanted.noun ? 'Jobs' : 'Messages'} are restored as published; their retry count starts again.</p>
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
      {wanted.chosen === undefined && !(dry.isAll && found <= 1) && (
        <div class="pair">
          <TextField
            {...HOW_MANY}
            value={number}
            onChange={setNumber}
            placeholder={dry.isAll ? `all ${count(found)}` : 'all'}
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
    </BoundedDialog>
  );
}

export function DeleteMessages({ queue, wanted: sought = {}, onClose, onDone }: TaskProps) {
  const { vhost, name } = queue;
  const isAll = sought.chosen === undefined && Object.keys(sought.search ?? {}).length === 0;
  const wanted = wholeMatches(sought);
  const taken = isAll ? { ...wanted, search: EVERYTHING } : wanted;
  const dry = useDryRun(queue, 'delete', choiceOf(taken));
  const path = at('warren/queues/:vhost/:queue/delete-messages', vhost, name);
  return (
    <BoundedDialog
      title={`Delete ${wantedText(wanted, dry)}?`}
      action={`Delete ${howMany(wanted, dry)}`}
      isDangerous
      look={dry.look}
      isReady={dry.counts.messages > 0}
      run={() => run({ wanted: taken, onDone }, path, positionsOf(dry), 'Deleted', boundOf(dry))}
      onClose={onClose}
    >
      <DryRunResult of={dry} from={name} matching={matchingText(wanted)} />
      {findsParts(sought) && (
        <p>A deletion takes only exact matches of an id, a name or a header. To delete other results, tick them.</p>
      )}
      <p>This cannot be undone.</p>
    </BoundedDialog>
  );
}

export function RetryMessages({ queue, wanted = {}, onClose, onDone }: TaskProps) {
  const { vhost, name } = queue;
  const dry = useDryRun(queue, 'retry', choiceOf(wanted));
  const path = at('warren/queues/:vhost/:queue/retry', vhost, name);
  return (
    <BoundedDialog
      title={`Retry ${wantedText(wanted, dry)} now`}
      action={`Retry ${howMany(wanted, dry)} now`}
      look={dry.look}
      isReady={dry.counts.messages > 0}
      run={() => run({ wanted, onDone }, path, positionsOf(dry), 'Retried', boundOf(dry))}
      onClose={onClose}
    >
      <DryRunResult of={dry} from={name} matching={matchingText(wanted)} />
      <p>The delay ends now. The next attempt counts like any other.</p>
    </BoundedDialog>
  );
}

/** The dialog component for each bulk operation. */
export const TASK_DIALOGS = { retry: RetryMessages, send: RedriveMessages, delete: DeleteMessages };
export type TaskKind = keyof typeof TASK_DIALOGS;

/** The label of the button that opens each bulk operation's dialog. */
export const TASK_TITLES: Readonly<Record<TaskKind, string>> = {
  retry: 'Retry now…',
  send: 'Send back…',
  delete: 'Delete…',
};

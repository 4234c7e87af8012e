import { useState } from 'preact/hooks';
import { api, at } from '../../lib/api.ts';
import type { QueueRow } from '../../lib/counts.ts';
import { plural } from '../../lib/format.ts';
import { go } from '../../lib/route.ts';
import { BoundedDialog } from '../../parts/bounded.tsx';
import { TextField } from '../../parts/fields.tsx';
import { complain, say } from '../../parts/notices.tsx';
import { ended, startTask } from '../../parts/tasks.tsx';
import { boundOf, DryRunResult, useDryRun } from './dry-run.tsx';
import { useQueueNames } from './queue-names.ts';
import { Clearing, isInUse, useClearing } from './use.tsx';

export interface ActionProps {
  readonly queue: QueueRow;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

export function PurgeQueue({ queue: { vhost, name }, onClose, onDone }: ActionProps) {
  const look = useClearing('purge', [{ vhost, name }]);
  const path = at('queues/:vhost/:queue/contents', vhost, name);
  return (
    <BoundedDialog
      title={`Purge ${name}?`}
      action={`Delete ${look.answer ? plural(look.answer.messages, 'message') : 'messages'}`}
      isDangerous
      look={look}
      run={async ({ parts: [part] }, bound) => {
        const purged = await api('DELETE', `${path}?counted=true&${bound(part!).query}`);
        onDone();
        say(`Purged ${name}. Deleted ${plural(purged!.messages, 'message')}.`);
      }}
      onClose={onClose}
    >
      <p>
        The messages of <b>{name}</b> are deleted, except unacknowledged ones and those that arrive from now on. This
        cannot be undone.
      </p>
      <Clearing of={look} />
    </BoundedDialog>
  );
}

/** Pauses or resumes the deliveries of a queue at once. */
export function PauseButton({
  queue,
  onDone,
}: Pick<ActionProps, 'onDone'> & { readonly queue: Pick<QueueRow, 'vhost' | 'name' | 'state'> }) {
  const isPaused = queue.state === 'paused';
  const run = async (): Promise<void> => {
    const path = isPaused
      ? at('queues/:vhost/:queue/resume', queue.vhost, queue.name)
      : at('queues/:vhost/:queue/pause', queue.vhost, queue.name);
    try {
      await api('PUT', path);
      say(isPaused ? `Resumed ${queue.name}.` : `Paused ${queue.name}: it accepts messages, but delivers none.`);
    } catch (error) {
      complain(error);
    }
    onDone();
  };
  return (
    <button type="button" onClick={() => void run()}>
      {isPaused ? 'Resume' : 'Pause'}
    </button>
  );
}

export function DeleteQueue({ queue: { vhost, name }, onClose }: Omit<ActionProps, 'onDone'>) {
  const look = useClearing('delete', [{ vhost, name }]);
  const [typed, setTyped] = useState('');
  const needsName = look.answer !== undefined && isInUse(look.answer);
  return (
    <BoundedDialog
      title={`Delete ${name}?`}
      action="Delete the queue"
      isDangerous
      isWhole
      isReady={!needsName || typed.trim() === name.trim()}
      look={look}
      run={async ({ parts: [part] }, bound) => {
        await api('DELETE', `${at('queues/:vhost/:queue', vhost, name)}?${bound(part!).query}`);
        say(`Deleted ${name}.`);
        go(['queues']);
      }}
      onClose={onClose}
    >
      <p>
        <b>{name}</b> is deleted with its bindings. This cannot be undone.
      </p>
      <Clearing of={look} />
      {needsName && <TextField label={`Type ${name} to continue`} value={typed} onChange={setTyped} hasFocus />}
    </BoundedDialog>
  );
}

export const HOW_MANY = { label: 'How many', type: 'number', min: 1 } as const;

/** Starts a task that moves messages. It continues if the web UI is closed: see `Tasks`. */
export function MoveMessages({ queue: { vhost, name }, onClose, onDone }: ActionProps) {
  const [to, setTo] = useState('');
  const [number, setNumber] = useState('');
  const names = useQueueNames(vhost, to).filter(one => one !== name);
  const dry = useDryRun({ vhost, name }, 'move', to === '' ? undefined : { to });
  const { messages: found } = dry.counts;
  const all = `all ${dry.isAll ? plural(found, 'message') : 'messages'}`;
  const run = async (): Promise<void> => {
    const bound = boundOf(dry, number === '' ? undefined : Number(number));
    const task = await startTask(at('warren/queues/:vhost/:queue/move', vhost, name), { to, ...bound, wait: false });
    void ended(task).then(onDone);
  };
  return (
    <BoundedDialog
      title={`Move messages from ${name}`}
      action={number === '' ? `Move ${all}` : `Move ${number}`}
      isReady={found > 0}
      look={dry.look}
      run={run}
      onClose={onClose}
    >
      <TextField label="To queue" value={to} onChange={setTo} suggestions={names} isRequired hasFocus />
      <TextField
        {...HOW_MANY}
        value={number}
        onChange={setNumber}
        placeholder={dry.isAll ? `all ${found}` : 'all'}
        hint="From the head of the queue, unchanged. A message leaves this queue when it is stored in the other."
      />
      {to !== '' && dry.look.problem === undefined && <DryRunResult of={dry} from={name} />}
    </BoundedDialog>
  );
}

import { useState } from 'preact/hooks';
import type { Task } from '../../../../src/http-api/services.ts';
import { api, at } from '../../lib/api.ts';
import { count, plural } from '../../lib/format.ts';
import { href } from '../../lib/route.ts';
import { mayWritePolicies, useUser } from '../../lib/user.ts';
import { BoundedDialog } from '../../parts/bounded.tsx';
import { FormDialog } from '../../parts/dialog.tsx';
import { TextField } from '../../parts/fields.tsx';
import { complain, say } from '../../parts/notices.tsx';
import { reported, startTask } from '../../parts/tasks.tsx';
import { patternOfNames } from '../policies/limit-link.tsx';
import { Clearing, type ClearingKind, clearingPath, useClearing } from '../queue/use.tsx';
import type { QueueName, QueueSelection } from './selection.ts';

const NAMED_MAX = 8;
/** For this many queues or more, the user must type their number to confirm. */
const TYPED_FROM = 10;

const ACTIONS = {
  purge: {
    title: 'Purge',
    done: 'Purged',
    text: 'Their messages are deleted, except unacknowledged ones and those that arrive from now on. This cannot be undone.',
  },
  delete: {
    title: 'Delete',
    done: 'Deleted',
    text: 'The queues are deleted with their messages and bindings. A queue that grows from now on stays. This cannot be undone.',
  },
} as const;

interface BulkProps {
  readonly selection: QueueSelection;
  readonly onDone: () => void;
}

export function BulkActions({ selection, onDone }: BulkProps) {
  const [action, setAction] = useState<ClearingKind | 'rate' | undefined>();
  return (
    <div class="bulk" role="toolbar" aria-label="Selected queues">
      <b>{plural(selection.size, 'queue')} selected</b>
      <LimitSelected queues={selection.queues} />
      <button type="button" onClick={() => void pauseAll(selection.queues, 'pause').then(onDone)}>
        Pause
      </button>
      <button type="button" onClick={() => void pauseAll(selection.queues, 'resume').then(onDone)}>
        Resume
      </button>
      <button type="button" onClick={() => setAction('rate')}>
        Rate limit…
      </button>
      <button type="button" onClick={() => setAction('purge')}>
        Purge…
      </button>
      <button type="button" onClick={() => setAction('delete')}>
        Delete…
      </button>
      <button type="button" class="quiet" onClick={selection.clear}>
        Clear selection
      </button>
      {action === 'rate' && (
        <RateDialog queues={selection.queues} onDone={onDone} onClose={() => setAction(undefined)} />
      )}
      {action !== undefined && action !== 'rate' && (
        <BulkDialog action={action} selection={selection} onDone={onDone} onClose={() => setAction(undefined)} />
      )}
    </div>
  );
}

/** The number of queues that are changed at the same time. */
const TOGETHER = 20;
/** A pattern with more names would be too long for an address. */
const LIMITED_MAX = 100;

/** Changes each queue, and says how many were changed, also if one of them fails. */
async function changeAll(
  queues: readonly QueueName[],
  did: string,
  change: (queue: QueueName) => Promise<unknown>,
): Promise<void> {
  let done = 0;
  const run = async (queue: QueueName): Promise<void> => {
    await change(queue);
    done++;
  };
  try {
    for (let at = 0; at < queues.length; at += TOGETHER) await Promise.all(queues.slice(at, at + TOGETHER).map(run));
  } finally {
    if (done > 0) say(`${did} ${plural(done, 'queue')}.`);
  }
}

const pauseAll = (queues: readonly QueueName[], how: 'pause' | 'resume'): Promise<void> =>
  changeAll(queues, how === 'pause' ? 'Paused' : 'Resumed', ({ vhost, name }) =>
    api('PUT', `${at('queues/:vhost/:queue', vhost, name)}/${how}`),
  ).catch(complain);

/** Opens a new policy that limits exactly these queues. */
function LimitSelected({ queues }: { readonly queues: readonly QueueName[] }) {
  const mayWrite = mayWritePolicies(useUser());
  const [first, ...others] = new Set(queues.map(({ vhost }) => vhost));
  if (!mayWrite || first === undefined || others.length > 0 || queues.length > LIMITED_MAX) return null;
  const limit = patternOfNames(queues.map(({ name }) => name));
  return (
    <a class="button" href={href(['policies'], { limit, limit_in: first })}>
      Limit length…
    </a>
  );
}

interface RateProps {
  readonly queues: readonly QueueName[];
  readonly onDone: () => void;
  readonly onClose: () => void;
}

function RateDialog({ queues, onDone, onClose }: RateProps) {
  const [rate, setRate] = useState('');
  const run = async (): Promise<void> => {
    const set = ({ vhost, name }: QueueName) =>
      rate === ''
        ? api('DELETE', at('queues/:vhost/:queue/rate', vhost, name))
        : api('PUT', at('queues/:vhost/:queue/rate', vhost, name), { rate: Number(rate) });
    await changeAll(queues, 'Set the rate limit of', set).finally(onDone);
  };
  return (
    <FormDialog
      title={`Rate limit of ${plural(queues.length, 'queue')}`}
      action="Set the limit"
      run={run}
      onClose={onClose}
    >
      <TextField
        label="Messages per second, for each queue"
        type="number"
        value={rate}
        onChange={setRate}
        placeholder="from its arguments and policies"
        hasFocus
      />
    </FormDialog>
  );
}

function BulkDialog({
  action,
  selection,
  onDone,
  onClose,
}: BulkProps & { readonly action: ClearingKind; readonly onClose: () => void }) {
  const { title, text, done } = ACTIONS[action];
  /** The queues at the time at which the dialog opened. */
  const [queues] = useState(selection.queues);
  const [typed, setTyped] = useState('');
  const look = useClearing(action, queues);
  const number = String(queues.length);
  const isMany = queues.length >= TYPED_FROM;
  return (
    <BoundedDialog
      title={`${title} ${plural(queues.length, 'queue')}?`}
      action={`${title} ${plural(queues.length, 'queue')}`}
      isDangerous
      isReady={!isMany || typed === number}
      look={look}
      run={async ({ parts }, bound) => {
        const tasks: Task[] = [];
        for (const part of parts)
          tasks.push(await startTask(clearingPath(action, part.vhost), { queues: part.queues, ...bound(part).field }));
        selection.clear();
        void Promise.all(tasks.map(task => reported(task, done, 'queue'))).then(onDone, complain);
      }}
      onClose={onClose}
    >
      <p>{text}</p>
      <ul class="names">
        {queues.slice(0, NAMED_MAX).map(({ vhost, name }) => (
          <li key={`${vhost} ${name}`}>
            {name} {vhost !== '/' && <small>{vhost}</small>}
          </li>
        ))}
        {queues.length > NAMED_MAX && <li class="more">and {count(queues.length - NAMED_MAX)} more</li>}
      </ul>
      <Clearing of={look} />
      {isMany && <TextField label={`Type ${number} to continue`} value={typed} onChange={setTyped} hasFocus />}
    </BoundedDialog>
  );
}

import { useEffect, useState } from 'preact/hooks';
import { filterTexts } from '../../../src/http-api/dry-runs.ts';
import type { PathTo } from '../../../src/http-api/paths.ts';
import type { Task, TaskSearch } from '../../../src/http-api/services.ts';
import { useAccess } from '../lib/access.ts';
import { ApiError, api, at, textOf } from '../lib/api.ts';
import { now } from '../lib/clock.ts';
import { ago, capitalized, count, dateTime, nodeName, plural } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { href } from '../lib/route.ts';
import { useUser } from '../lib/user.ts';
import { complain, say } from './notices.tsx';
import { searchText } from './searches.ts';

const EVERY_MS = 1_000;
/** The time for which the latest task is shown after its end. */
const LATEST_MS = 10 * 60_000;
/** The time for which the web UI waits for a task, and the interval between its requests. */
const SOON_MS = 3_000;
const LOOK_MS = 150;
const IDLE_EVERY_MS = 5_000;
/** The time without an answer after which the result of a task counts as unknown. A failover takes less. */
const SILENT_MS = 15_000;

/** The lists of tasks on the page, which are refreshed when a task begins. */
const lists = new Set<() => void>();

export async function startTask(path: PathTo<'POST', Task>, order: object): Promise<Task> {
  const task = await api('POST', path, order);
  if (!('id' in task)) throw new Error('The node has started no bulk operation.');
  for (const look of lists) look();
  return task;
}

const isOver = ({ ended_at: endedAt }: Task): boolean => endedAt !== undefined;

/** Waits for the end of a task, while the web UI is open. If the node cannot tell for a while, says so, and returns undefined. */
export async function ended({ id }: Task): Promise<Task | undefined> {
  const beganMs = Date.now();
  for (let heardMs = beganMs; ;) {
    await new Promise(resolve => setTimeout(resolve, Date.now() - beganMs < SOON_MS ? LOOK_MS : EVERY_MS));
    try {
      const task = await api('GET', at('warren/jobs/:id', id));
      heardMs = Date.now();
      if (isOver(task)) return task;
    } catch (error) {
      const isGone = error instanceof ApiError && error.status === 404;
      if (!isGone && Date.now() - heardMs < SILENT_MS) continue;
      complain(new Error(`The operation has started, but its result is unknown. ${capitalized(textOf(error))}`));
      return undefined;
    }
  }
}

/** Like `ended`, and shows the result. A short task is deleted afterwards, because no other user can have seen it. */
export async function reported(started: Task, did: string, what = 'message'): Promise<Task | undefined> {
  const beganMs = Date.now();
  const task = await ended(started);
  if (task === undefined) return undefined;
  tell(task, did, what);
  // A task that cannot be deleted stays in the list, where the user can dismiss it.
  if (Date.now() - beganMs < SOON_MS && isClean(task) && task.notes === undefined)
    await api('DELETE', at('warren/jobs/:id', task.id)).catch(() => {});
  for (const look of lists) look();
  return task;
}

const isClean = ({ reason, remarks }: Task): boolean => reason === undefined && remarks.length === 0;

function tell(task: Task, did: string, what: string): void {
  const { done = 0, reason, remarks, notes = [] } = task;
  if (done > 0 || isClean(task))
    say(`${did} ${done === 0 ? `no ${what}` : plural(done, what)}.${notes.map(note => ` ${note}.`).join('')}`);
  if (!isClean(task)) complain(new Error(`${[reason, ...remarks].filter(Boolean).join('; ')}.`));
}

async function end(task: Task, reload: () => void): Promise<void> {
  try {
    await api('DELETE', at('warren/jobs/:id', task.id));
    if (!isOver(task)) say('Stopping the operation. Its changes so far are not undone.');
    reload();
  } catch (error) {
    complain(error);
  }
}

/** A task for many queues has the name of the first one. */
export const isForMany = ({ kind }: Task): boolean => kind === 'delete-queues' || kind === 'purge-queues';

interface TasksProps {
  readonly of?: { readonly vhost: string; readonly name: string };
  readonly isShown?: (task: Task) => boolean;
}

/** The tasks of one queue or of all, with buttons that stop them. */
export function Tasks({ of, isShown = () => true }: TasksProps) {
  const { data: all = [], reload } = usePolled('warren/jobs', IDLE_EVERY_MS);
  useEffect(() => {
    lists.add(reload);
    return () => void lists.delete(reload);
  }, [reload]);
  const isOfQueue = ({ vhost, queue, to }: Task): boolean =>
    of === undefined || (vhost === of.vhost && (queue === of.name || to === of.name));
  const tasks = all.filter(task => isOfQueue(task) && isShown(task));
  // Running tasks are requested more often.
  usePolled(tasks.some(task => !isOver(task)) ? 'warren/jobs' : undefined, EVERY_MS);
  const [areAllShown, setAll] = useState(false);
  if (tasks.length === 0) return null;
  const [latest] = tasks.filter(task => isOver(task) && now() - task.ended_at! < LATEST_MS);
  const shown = areAllShown ? tasks : tasks.filter(task => !isOver(task) || task === latest);
  if (shown.length === 0) return null;
  return (
    <section class="panel" aria-label="Bulk operations">
      <h2>Bulk operations</h2>
      <table class="plain stacks">
        <tbody>
          {shown.map(task => (
            <TaskRow key={task.id} task={task} reload={reload} />
          ))}
        </tbody>
      </table>
      {shown.length < tasks.length && (
        <button type="button" class="quiet" onClick={() => setAll(true)}>
          Show {tasks.length - shown.length} finished
        </button>
      )}
    </section>
  );
}

/** The messages of a task as text. Empty: all. */
const wantedText = (
  { chosen, before, after, job_state, where_any, also, ...search }: TaskSearch,
  kind: string,
): string =>
  [
    chosen && `${count(chosen)} selected`,
    searchText(search),
    ...filterTexts({ job_state, where_any, also }, dateTime, kind === 'delete'),
    after && `failed after ${dateTime(after)}`,
    before && `failed before ${dateTime(before)}`,
  ]
    .filter(Boolean)
    .join(', ');

/** The work of a task, in the words of the button that starts it, before the name of the queue. */
const KINDS: Readonly<Record<string, string>> = {
  redrive: 'Send back from',
  move: 'Move from',
  delete: 'Delete messages from',
  retry: 'Retry jobs of',
  replay: 'Replay from',
  'delete-queues': 'Delete queues',
  'purge-queues': 'Purge queues',
};

function progressText(task: Task): string {
  const { done, total, search, state } = task;
  if (isOver(task)) {
    // The number of matching messages is unknown before the end.
    return done
      ? `${count(done)} of ${count(state === 'done' ? done : total)}`
      : `No ${isForMany(task) ? 'queues' : 'messages'}`;
  }
  const most = `${wantedText({ ...search, chosen: 0 }, task.kind) && 'at most '}${count(total)}`;
  // The progress is unknown while no node runs the task.
  return `${done === undefined ? '…' : count(done)} of ${most}`;
}

function TaskRow({ task, reload }: { readonly task: Task; readonly reload: () => void }) {
  const { id, kind, vhost, queue, to, search, user, state, reason, node, done = 0, total, remarks } = task;
  const most = state === 'done' ? done : total;
  const wanted = wantedText(search, kind);
  // A user who may take messages of the queue may also stop its tasks.
  const isOwn = useUser().name === user;
  const mayStop = useAccess(vhost, queue).read || isOwn;
  const link = (name: string) => <a href={href(['queues', vhost, name])}>{name}</a>;
  return (
    <tr>
      <td>
        {KINDS[kind] ?? kind} {link(queue)} {to !== undefined && <>→ {link(to)}</>}
        {isForMany(task) && total > 1 && `and ${count(total - 1)} more`}
        {wanted !== '' && <div>{wanted}</div>}
        <div>
          <small>
            {id}, by {user}, {ago(task.started_at)}
          </small>
        </div>
      </td>
      <td>
        <meter min={0} max={Math.max(1, most)} value={done} aria-label={`Progress of ${id}`} /> {progressText(task)}
      </td>
      <td>
        {state} {node !== undefined && <small>on {nodeName(node)}</small>}
        {[reason, ...remarks, ...(task.notes ?? [])].filter(Boolean).map(text => (
          <div key={text}>
            <small>{text}</small>
          </div>
        ))}
      </td>
      <td class="number">
        {mayStop && (
          <button type="button" class="quiet" onClick={() => void end(task, reload)}>
            {isOver(task) ? 'Dismiss' : 'Stop'}
          </button>
        )}
      </td>
    </tr>
  );
}

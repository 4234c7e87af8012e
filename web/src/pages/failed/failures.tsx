import { useEffect, useRef, useState } from 'preact/hooks';
import type { NameInVhost } from '../../../../src/http-api/common.ts';
import { useAccess } from '../../lib/access.ts';
import { type Amount, amountOf, type QueueRow, UNKNOWN } from '../../lib/counts.ts';
import { count, dateTime } from '../../lib/format.ts';
import { href } from '../../lib/route.ts';
import { useTurn } from '../../parts/old-list.tsx';
import { DIED } from '../../parts/searches.ts';
import { ActionsTitle, Outdated, Waiting } from '../../parts/small.tsx';
import { TASK_DIALOGS, TASK_TITLES, type TaskKind } from '../queue/message-tasks.tsx';
import type { Wanted } from '../queue/wanted.ts';
import { type ReasonGroup, useFailureGroups } from './failure-groups.ts';

/** A queue with at least this many messages is scanned again after `LATER_MS` instead of `SOON_MS`. */
const FEW = 50_000;
const SOON_MS = 5_000;
const LATER_MS = 60_000;

type Queue = Pick<QueueRow, 'vhost' | 'name' | 'messages'>;

/** Loads the failed messages of a queue, grouped by failure reason. Loads the groups again when the queue's message count changes. */
export function useReasons(queue: Queue, areRetrying = false) {
  const { vhost, name } = queue;
  const messages = amountOf(queue, 'messages');
  /** `turn` counts the searches of the queue. `seen` is its number of messages at the last one. */
  const [{ turn, seen }, setTurn] = useState<{ readonly turn: number; readonly seen: Amount }>({
    turn: 0,
    seen: messages,
  });
  const { groups, looked, isLooking, error } = useFailureGroups(vhost, name, turn, areRetrying);
  const now = useRef<Amount>(messages);
  now.current = messages;
  const again = (): void => setTurn(before => ({ turn: before.turn + 1, seen: now.current }));
  const isOutdated = messages !== seen || error !== undefined;
  // `messages` is deliberately not a dependency: it may change so often that it would keep restarting the timer.
  useEffect(() => {
    if (isLooking || !isOutdated) return;
    const timer = setTimeout(again, looked < FEW ? SOON_MS : LATER_MS);
    return () => clearTimeout(timer);
  }, [isLooking, isOutdated]);
  return { groups, looked, isLooking, error, again };
}

interface FailuresProps {
  readonly queue: Queue;
  /** The number of the user's actions elsewhere on the page. */
  readonly turn?: number;
  readonly onMoved: () => void;
}

/** Shows the failed messages of a queue, grouped by failure reason, with buttons that redrive or delete a whole group. */
export function Failures({ queue, turn = 0, onMoved }: FailuresProps) {
  const { vhost, name } = queue;
  const messages = amountOf(queue, 'messages');
  const { groups, looked, isLooking, error, again } = useReasons(queue);
  useTurn(turn, again);
  const mayRead = useAccess(vhost, name).read;
  const mayPublish = useAccess(vhost, 'amq.default').write;
  const done = (): void => {
    again();
    onMoved();
  };
  const offered = mayRead ? (mayPublish ? (['send', 'delete'] as const) : (['delete'] as const)) : [];
  const placeOf = ({ failure, failed_in }: ReasonGroup): string =>
    href(['queues', vhost, name], { tab: 'messages', failure, failed_in, exact: 'true' });
  if (groups === undefined) return <Waiting error={error} />;
  return (
    <section aria-label={`Failures in ${name}`}>
      <h2>
        <a href={href(['queues', vhost, name], { tab: 'messages' })}>{name}</a>
      </h2>
      <Outdated error={error} />
      {messages !== UNKNOWN && looked < messages && (
        <p role="status">
          {isLooking
            ? `${count(looked)} of ${count(messages)} messages searched…`
            : `Reasons of the first ${count(looked)} messages:`}
        </p>
      )}
      <ReasonTable queue={queue} groups={groups} offered={offered} placeOf={placeOf} onDone={done} />
    </section>
  );
}

interface TableProps {
  readonly queue: NameInVhost;
  readonly groups: readonly ReasonGroup[];
  /** The bulk operations that the user may start on a group. Each operation gets a button. */
  readonly offered: readonly TaskKind[];
  /** Returns the URL of the page that lists the messages of a group. */
  readonly placeOf: (group: ReasonGroup) => string;
  /** True if the table is on a queue's "Jobs" page, where all groups come from one queue and one tab ("Failed" or "Retrying"). */
  readonly isOfJobs?: boolean;
  /** Whether a group also lists reasons that each occur once. They mostly differ in ids. */
  readonly hasSingleReasons?: boolean;
  readonly onDone: () => void;
}

/** The table of failure reasons. The table, not the row, owns the dialog of an operation, so the dialog stays open if its row vanishes. */
export function ReasonTable({ groups, hasSingleReasons = true, onDone, ...props }: TableProps) {
  const [opened, setOpened] = useState<{ readonly kind: TaskKind; readonly wanted: Wanted } | undefined>();
  const { queue, isOfJobs } = props;
  const open = (kind: TaskKind, { failure, failed_in, retried, example }: ReasonGroup): void => {
    const search = { failure, failed_in, exact: true, ...(retried && { job_state: 'retrying' as const }) };
    setOpened({ kind, wanted: { search, example, ...(isOfJobs && { noun: 'job' }) } });
  };
  const Dialog = opened && TASK_DIALOGS[opened.kind];
  return (
    <>
      <table class="plain stacks reasons" aria-label={`Reasons in ${queue.name}`}>
        <thead>
          <tr>
            <th class="number">{isOfJobs ? 'Jobs' : 'Messages'}</th>
            <th>Reason</th>
            <th>First</th>
            <th>Last</th>
            <ActionsTitle />
          </tr>
        </thead>
        <tbody>
          {groups
            .flatMap(group => {
              const parts = hasSingleReasons || isRepeated(group) ? partsOf(group) : [];
              return [{ group, isPart: false, hasParts: parts.length > 0 }, ...parts];
            })
            .map(({ group, isPart, hasParts }) => (
              <Group
                key={`${group.failed_in} ${group.failure} ${group.retried}`}
                {...props}
                group={group}
                isPart={isPart}
                hasParts={hasParts}
                onOpen={kind => open(kind, group)}
              />
            ))}
        </tbody>
      </table>
      {Dialog && <Dialog queue={queue} wanted={opened.wanted} onDone={onDone} onClose={() => setOpened(undefined)} />}
    </>
  );
}

/** Whether all messages of the group have the very same failure reason, and not just reasons that differ in numbers. */
const isUniform = ({ example, reasons = [], messages, failure }: ReasonGroup): boolean =>
  example === undefined || !failure.includes('#') || messages === 1 || reasons[0]?.messages === messages;

/** Whether several messages of a group have the very same reason. Its number is then no id, but a status code or the like. */
export const isRepeated = ({ reasons = [] }: ReasonGroup): boolean => reasons.some(({ messages }) => messages > 1);

/** Returns the sub-rows of a group: one for each of its most frequent failure reasons. Empty if all its messages have the same reason. */
export function partsOf(group: ReasonGroup): readonly Pick<GroupProps, 'group' | 'isPart' | 'hasParts'>[] {
  const { failed_in, retried, reasons = [] } = group;
  return isUniform(group)
    ? []
    : reasons.map(one => ({ group: { failed_in, retried, ...one }, isPart: true, hasParts: false }));
}

interface GroupProps extends Pick<TableProps, 'offered' | 'placeOf' | 'isOfJobs'> {
  readonly group: ReasonGroup;
  /** Whether the row is an exact reason of the group above it. */
  readonly isPart: boolean;
  /** Whether the rows below it have the exact reasons. */
  readonly hasParts: boolean;
  readonly onOpen: (kind: TaskKind) => void;
}

const timeText = (time: number | undefined): string => (time === undefined ? '' : dateTime(time));

function Group({ group, isPart, hasParts, offered, placeOf, isOfJobs = false, onOpen }: GroupProps) {
  const { failure, example = failure, failed_in: failedIn, messages, first, last, retried } = group;
  const word = DIED[failure];
  // Whether the row gets a link and buttons. The catch-all group "Other reasons" (empty `failed_in`) gets none. Messages that wait for a
  // retry get them only on a "Jobs" page.
  const isWhole = (isOfJobs || !retried) && failedIn !== '';
  const said = hasParts ? failure.replaceAll('#', '…') : example;
  const reason = word === undefined ? said || 'no reason given' : `${word} ${failedIn}`;
  return (
    <tr class={isPart ? 'exact-reason' : ''}>
      <td class="number">{count(messages)}</td>
      <td>
        {failedIn === '' && 'Other reasons'}
        {failedIn !== '' && (isWhole && failure !== '' ? <a href={placeOf(group)}>{reason}</a> : reason)}
        {!isUniform(group) && !hasParts && <small> and similar</small>}
        {failedIn !== '' && word === undefined && !isPart && !isOfJobs && <small> in {failedIn}</small>}
        {retried && !isOfJobs && <small>, will be retried</small>}
      </td>
      <td data-title={first && 'First'}>{timeText(first)}</td>
      <td data-title={last && 'Last'}>{timeText(last)}</td>
      <td class="number">
        {isWhole &&
          offered.map(kind => (
            <button key={kind} type="button" class="quiet" onClick={() => onOpen(kind)}>
              {TASK_TITLES[kind]}
            </button>
          ))}
      </td>
    </tr>
  );
}

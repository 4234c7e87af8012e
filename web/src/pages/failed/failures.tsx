import { useEffect, useRef, useState } from 'preact/hooks';
import type { FailureGroup } from '../../../../src/http-api/messages.ts';
import type { QueueRow } from '../../../../src/http-api/queues.ts';
import { useAccess } from '../../lib/access.ts';
import { count, dateTime } from '../../lib/format.ts';
import { href } from '../../lib/route.ts';
import { DIED } from '../../parts/searches.ts';
import { ActionsTitle, Outdated, Waiting } from '../../parts/small.tsx';
import { DeleteMessages, RedriveMessages } from '../queue/message-tasks.tsx';
import { useFailureGroups } from './failure-groups.ts';

/** After a change, queues with more messages are searched later. */
const FEW = 50_000;
const SOON_MS = 5_000;
const LATER_MS = 60_000;

export interface FailuresProps {
  readonly queue: Pick<QueueRow, 'vhost' | 'name' | 'messages' | 'messages_ready'>;
  readonly onMoved: () => void;
}

/** Groups of failed messages by reason, with buttons that send back or delete a whole group. */
export function Failures({ queue, onMoved }: FailuresProps) {
  const { vhost, name, messages = 0 } = queue;
  /** `turn` counts the searches of the queue. `seen` is its number of messages at the last one. */
  const [{ turn, seen }, setTurn] = useState({ turn: 0, seen: messages });
  const { groups, looked, isLooking, error } = useFailureGroups(vhost, name, turn);
  const now = useRef(messages);
  now.current = messages;
  const again = (): void => setTurn(before => ({ turn: before.turn + 1, seen: now.current }));
  const isOutdated = messages !== seen || error !== undefined;
  // `messages` is no dependency, because it may change more often than the queue is searched.
  useEffect(() => {
    if (isLooking || !isOutdated) return;
    const timer = setTimeout(again, looked < FEW ? SOON_MS : LATER_MS);
    return () => clearTimeout(timer);
  }, [isLooking, isOutdated]);
  const mayRead = useAccess(vhost, name).read;
  const mayPublish = useAccess(vhost, 'amq.default').write;
  const done = (): void => {
    again();
    onMoved();
  };
  if (groups === undefined) return <Waiting error={error} />;
  return (
    <section aria-label={`Failures in ${name}`}>
      <h2>
        <a href={href(['queues', vhost, name], { tab: 'messages' })}>{name}</a>
      </h2>
      <Outdated error={error} />
      {looked < messages && (
        <p role="status">
          {isLooking
            ? `${count(looked)} of ${count(messages)} messages searched…`
            : `Reasons of the first ${count(looked)} messages:`}
        </p>
      )}
      <table class="plain stacks" aria-label={`Reasons in ${name}`}>
        <thead>
          <tr>
            <th class="number">Messages</th>
            <th>Reason</th>
            <th>First</th>
            <th>Last</th>
            <ActionsTitle />
          </tr>
        </thead>
        <tbody>
          {groups.flatMap(rowsOf).map(({ group, isPart }) => (
            <Group
              key={`${group.failed_in} ${group.failure} ${group.retried}`}
              queue={queue}
              group={group}
              isPart={isPart}
              mayMove={mayRead && mayPublish}
              mayDelete={mayRead}
              onDone={done}
            />
          ))}
        </tbody>
      </table>
    </section>
  );
}

/** A group, and its commonest exact reasons. */
function rowsOf(group: FailureGroup): readonly Pick<GroupProps, 'group' | 'isPart'>[] {
  const { failed_in, retried, reasons = [] } = group;
  return [{ group, isPart: false }, ...reasons.map(one => ({ group: { failed_in, retried, ...one }, isPart: true }))];
}

interface GroupProps extends Pick<FailuresProps, 'queue'> {
  readonly group: FailureGroup;
  /** Whether the row is an exact reason of the group above it. */
  readonly isPart: boolean;
  readonly mayMove: boolean;
  readonly mayDelete: boolean;
  readonly onDone: () => void;
}

const timeText = (time: number | undefined): string => (time === undefined ? '' : dateTime(time));

function Group({ queue, group, isPart, mayMove, mayDelete, onDone }: GroupProps) {
  const [opened, setOpened] = useState<'send' | 'delete' | undefined>();
  const { failure, failed_in: failedIn, messages, first, last, retried } = group;
  const dialog = {
    queue,
    wanted: { search: { failure, failed_in: failedIn, exact: true } },
    onDone,
    onClose: () => setOpened(undefined),
  };
  const word = DIED[failure];
  // Messages that will be retried stay in their queue. Without `failed_in`, a group has different reasons.
  const isWhole = !retried && failedIn !== '';
  const reason = word === undefined ? failure || 'no reason given' : `${word} ${failedIn}`;
  const messagesOfGroup = href(['queues', queue.vhost, queue.name], {
    tab: 'messages',
    failure,
    failed_in: failedIn,
    exact: 'true',
  });
  return (
    <tr class={isPart ? 'exact-reason' : ''}>
      <td class="number">{count(messages)}</td>
      <td>
        {failedIn === '' && 'Other reasons'}
        {failedIn !== '' && (isWhole && failure !== '' ? <a href={messagesOfGroup}>{reason}</a> : reason)}
        {failedIn !== '' && word === undefined && !isPart && <small> in {failedIn}</small>}
        {retried && <small>, will be retried</small>}
      </td>
      <td data-title={first && 'First'}>{timeText(first)}</td>
      <td data-title={last && 'Last'}>{timeText(last)}</td>
      <td class="number">
        {isWhole && mayMove && (
          <button type="button" class="quiet" onClick={() => setOpened('send')}>
            Send back…
          </button>
        )}
        {isWhole && mayDelete && (
          <button type="button" class="quiet" onClick={() => setOpened('delete')}>
            Delete…
          </button>
        )}
        {opened === 'send' && <RedriveMessages {...dialog} />}
        {opened === 'delete' && <DeleteMessages {...dialog} />}
      </td>
    </tr>
  );
}

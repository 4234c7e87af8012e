import { useEffect, useState } from 'preact/hooks';
import { useAccess } from '../../lib/access.ts';
import { api, at } from '../../lib/api.ts';
import { amountOf, type QueueRow, UNKNOWN } from '../../lib/counts.ts';
import { count } from '../../lib/format.ts';
import { usePolled } from '../../lib/polled.ts';
import { href } from '../../lib/route.ts';
import { isNarrow } from '../../lib/screen.ts';
import { Tick } from '../../parts/fields.tsx';
import { OldList, useListAge, useTurn } from '../../parts/old-list.tsx';
import { Waiting } from '../../parts/small.tsx';
import { useFoundMessages } from './found-messages.ts';
import { FoundStatus, MoreButton } from './found-status.tsx';
import { KeptHeadings, MessageRow } from './message-row.tsx';
import { ReplayMessages } from './replay.tsx';
import { SearchForm, StateField, TimeFields, useDraft } from './search.tsx';
import { type Kept, keptOf, SOUGHT_IN_HISTORY } from './search-fields.ts';
import { cameQuery, TimeLine } from './time-line.tsx';

interface HistoryProps {
  readonly queue: QueueRow;
  /** The number of the user's actions on the page. */
  readonly turn: number;
  readonly mayReplay: boolean;
  readonly onReplay: () => void;
}

/** All messages of the retention period, also acknowledged ones. */
export function History({ queue, turn, mayReplay, onReplay }: HistoryProps) {
  const { vhost, name } = queue;
  const path = at('warren/queues/:vhost/:queue/history', vhost, name);
  const mayEdit = useAccess(vhost, name).read;
  const draft = useDraft(SOUGHT_IN_HISTORY, () => look());
  // A stream has no polls of chords, and no states.
  const isStream = queue.type === 'stream';
  const kept = keptOf(draft.fields, isStream);
  const [chosen, setChosen] = useState<ReadonlySet<number>>(new Set());
  const [isReplaying, setReplaying] = useState(false);
  const { data: came } = usePolled(`${path}?${cameQuery(kept)}`);
  const { found, load, stop } = useFoundMessages<Kept>((sought, after, wanted, signal) =>
    api('POST', path, { ...sought, after, count: wanted, newest_first: true }, signal),
  );
  const { messages, error } = found;
  const age = useListAge({
    polled: queue,
    mark: String(queue.history?.messages ?? amountOf(queue, 'messages')),
    isHeld: () => true,
    renew: () => look(),
  });
  const look = (): void => {
    age.loaded();
    setChosen(new Set());
    void load(kept);
  };
  useTurn(turn, () => {
    age.acted();
    look();
  });
  const choose = (offset: number, isChosen: boolean): void => {
    const others = [...chosen].filter(one => one !== offset);
    setChosen(new Set(isChosen ? [...others, offset] : others));
  };
  useEffect(() => {
    look();
    return stop;
  }, [path, JSON.stringify(kept)]);

  // The queue has no history.
  if (error?.status === 400 && came === undefined) {
    return (
      <p class="empty">
        {error.message.replace(/^queue/, 'Queue')}. <a href={href(['policies'])}>Make a policy</a>
      </p>
    );
  }
  const { where, key, text, states } = kept;
  const typed = keptOf(draft.typed, isStream);
  const isFound = JSON.stringify(typed) === JSON.stringify(kept);
  const replay = (): void => {
    if (!isFound && chosen.size === 0) draft.submit();
    setReplaying(true);
  };
  const isSearch = [where, key, text, states].some(part => part !== undefined);
  return (
    <section class="panel">
      <h2>
        Past messages
        <button type="button" class="quiet" onClick={look}>
          Refresh
        </button>
      </h2>
      <p class="note">All stored messages, newest first, whether they were consumed or not.</p>
      <TimeLine came={came} kept={kept} onChoose={draft.submit} />
      <SearchForm draft={draft} isShort={isNarrow()}>
        <TimeFields {...draft} />
        {!isStream && <StateField {...draft} />}
        {!isStream && (
          <Tick
            label="Chord polls"
            isOn={draft.typed.polls === 'true'}
            onChange={isOn => draft.submit({ polls: isOn ? 'true' : '' })}
          />
        )}
      </SearchForm>
      <FoundStatus
        of={found}
        total={came?.parts.reduce((sum, part) => sum + part.count, 0) ?? UNKNOWN}
        isSearch={isSearch}
        onStop={stop}
      />
      {mayReplay && messages !== undefined && messages.length > 0 && (
        <p>
          <button type="button" onClick={replay}>
            {chosen.size > 0
              ? `Replay ${count(chosen.size)} selected…`
              : found.isAll && isFound
                ? `Replay all ${count(messages.length)}…`
                : `Replay all${isSearch || !isFound ? ' that match' : ''}…`}
          </button>
        </p>
      )}
      {error !== undefined && <Waiting error={error} />}
      <div class="messages">
        {messages !== undefined && messages.length > 0 && <KeptHeadings />}
        {messages?.map(message => (
          <div class="kept" key={message.position}>
            <Tick
              label=""
              name={`Choose ${message.position}`}
              isOn={chosen.has(Number(message.position))}
              onChange={isOn => choose(Number(message.position), isOn)}
            />
            <MessageRow place={path} message={message} isKept mayEdit={mayEdit} />
          </div>
        ))}
      </div>
      <MoreButton of={found} onClick={() => void load(kept, found.next)} />
      {age.isOld && <OldList onRefresh={look} />}
      {isReplaying && (
        <ReplayMessages
          queue={queue}
          kept={chosen.size === 0 ? typed : { offsets: [...chosen] }}
          onClose={() => setReplaying(false)}
          onDone={onReplay}
        />
      )}
    </section>
  );
}

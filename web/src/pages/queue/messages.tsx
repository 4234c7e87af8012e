import { useEffect, useRef, useState } from 'preact/hooks';
import type { Message, MessagePage } from '../../../../src/http-api/messages.ts';
import { useAccess } from '../../lib/access.ts';
import { api, at } from '../../lib/api.ts';
import { amountOf, type QueueRow } from '../../lib/counts.ts';
import { plural } from '../../lib/format.ts';
import { refine, useRoute } from '../../lib/route.ts';
import { isNarrow } from '../../lib/screen.ts';
import { Tick } from '../../parts/fields.tsx';
import { OldList, useListAge, useTurn } from '../../parts/old-list.tsx';
import type { Search } from '../../parts/searches.ts';
import { Waiting } from '../../parts/small.tsx';
import type { Place } from './found.ts';
import { useFoundMessages } from './found-messages.ts';
import { FoundStatus, MoreButton } from './found-status.tsx';
import { MessageRow } from './message-row.tsx';
import { DeleteMessages, RedriveMessages } from './message-tasks.tsx';
import { DeathFields, SearchForm, useDraft } from './search.tsx';
import { SOUGHT_IN_QUEUE, searchOf } from './search-fields.ts';
import { isFree, type Wanted } from './wanted.ts';

interface MessagesProps {
  readonly queue: Pick<QueueRow, 'vhost' | 'name' | 'messages' | 'messages_ready' | 'message_bytes'>;
  /** The number of the user's actions elsewhere on the page. */
  readonly turn?: number;
  readonly mayMove: boolean;
  /** Whether the user may take messages out of the queue. */
  readonly mayDelete: boolean;
  readonly onMoved: () => void;
}

/** The states of jobs in the address, and those of their messages. */
const STATES: ReadonlyMap<string, Message['state']> = new Map([
  ['waiting', 'ready'],
  ['running', 'unacked'],
  ['delayed', 'resting'],
]);

/** The messages in the queue. Reading them here does not change their deliveries. */
export function Messages(props: MessagesProps) {
  const again = useRef(() => {});
  const draft = useDraft(SOUGHT_IN_QUEUE, () => again.current());
  const search = searchOf(draft.fields);
  const { only = '' } = useRoute().query;
  const state = STATES.get(only);
  return (
    <section class="panel">
      <h2>
        {state !== undefined ? `Only ${only} jobs` : search === undefined ? 'From the head of the queue' : 'Found'}
        {state !== undefined && (
          <button type="button" class="quiet" onClick={() => refine({ only: '' })}>
            Show all
          </button>
        )}
        <button type="button" class="quiet" onClick={() => again.current()}>
          Refresh
        </button>
      </h2>
      <p class="note">Viewing messages does not remove or mark them.</p>
      <SearchForm draft={draft} isShort={isNarrow()}>
        <DeathFields {...draft} />
      </SearchForm>
      <FoundMessages {...props} search={search} typed={searchOf(draft.typed)} state={state} again={again} />
    </section>
  );
}

interface FoundProps extends MessagesProps {
  /** Undefined: all messages. */
  readonly search: Search | undefined;
  /** The search in the input fields, which the actions use even if the user has not started it. */
  readonly typed: Search | undefined;
  /** Only messages in this state are shown. Bulk operations have no such filter, so messages must be selected. */
  readonly state?: Message['state'] | undefined;
  /** Repeats the search. */
  readonly again?: { current: () => void };
  /** Called when a page is full or the search is complete. */
  readonly onLooked?: () => void;
}

/** The matching messages of a queue, with actions for them. */
export function FoundMessages({
  queue,
  turn = 0,
  search: sought,
  typed,
  state,
  mayMove,
  mayDelete,
  onMoved,
  again,
  onLooked,
}: FoundProps) {
  const search = state === undefined ? sought : { ...sought, state };
  const { vhost, name } = queue;
  const mayEdit = useAccess(vhost, name).read;
  const { found, load, stop, drop } = useFoundMessages<Search>((...page) => pageOf(queue, ...page));
  const { messages, error } = found;
  const [chosen, setChosen] = useState<ReadonlySet<Message['position']>>(new Set());
  const age = useListAge({
    polled: queue,
    mark: JSON.stringify([queue.messages, queue.messages_ready, queue.message_bytes]),
    // Only an empty list is loaded again by itself: the user may be reading any other.
    isHeld: () => search !== undefined || Boolean(messages?.length),
    isLive: error !== undefined,
    renew: () => look(),
  });
  const look = (): void => {
    age.loaded();
    setChosen(new Set());
    void load(search).then(onLooked);
  };
  useTurn(turn, () => {
    age.acted();
    look();
  });
  if (again !== undefined) again.current = look;
  useEffect(() => {
    look();
    return stop;
  }, [vhost, name, JSON.stringify(search)]);
  const isShown = useRef(true);
  useEffect(
    () => () => {
      isShown.current = false;
    },
    [],
  );
  const choose = (position: Message['position'], isChosen: boolean): void => {
    const others = [...chosen].filter(one => one !== position);
    setChosen(new Set(isChosen ? [...others, position] : others));
  };
  const free = messages?.filter(isFree) ?? [];
  const picked = free.filter(({ position }) => chosen.has(position));
  const done = (gone: readonly Message['position'][] | undefined): void => {
    // The task may end after the user has left the page.
    if (!isShown.current) return;
    age.acted();
    if (gone === undefined) look();
    else {
      // Messages that were not moved stay selected.
      setChosen(before => new Set([...before].filter(position => !gone.includes(position))));
      drop(gone);
    }
    onMoved();
  };
  const matching: Wanted =
    state !== undefined ? {} : JSON.stringify(typed) === JSON.stringify(search) ? { search, found } : { search: typed };
  return (
    <>
      {search !== undefined && error === undefined && (
        <FoundStatus of={found} total={amountOf(queue, 'messages')} isSearch onStop={stop} />
      )}
      {free.length > 0 && mayDelete && (
        <WantedActions
          queue={queue}
          wanted={picked.length > 0 ? { chosen: picked } : matching}
          mayMove={mayMove}
          onChooseAll={() => setChosen(new Set(chosen.size > 0 ? [] : free.map(({ position }) => position)))}
          onOpen={stop}
          onDone={done}
        />
      )}
      {(messages === undefined || error !== undefined) && <Waiting error={error} />}
      {search === undefined && messages?.length === 0 && error === undefined && found.next === undefined && (
        <p class="empty">The queue is empty.</p>
      )}
      <div class="messages">
        {messages?.map(message => (
          <div class="kept" key={message.position}>
            {mayDelete && (
              <Tick
                label=""
                name={`Choose ${message.position}`}
                isOn={chosen.has(message.position)}
                isDisabled={!isFree(message)}
                onChange={isOn => choose(message.position, isOn)}
              />
            )}
            <MessageRow
              place={at('warren/queues/:vhost/:queue/messages', vhost, name)}
              message={message}
              mayEdit={mayEdit}
              onGone={mayDelete && isFree(message) ? () => done([message.position]) : undefined}
            >
              {mayMove && mayDelete && isFree(message) && message.died !== undefined && (
                <SendThis queue={queue} message={message} onDone={done} />
              )}
            </MessageRow>
          </div>
        ))}
      </div>
      <MoreButton of={found} onClick={() => void load(search, found.next)} />
      {age.isOld && <OldList onRefresh={look} />}
    </>
  );
}

export interface SendThisProps extends Pick<WantedProps, 'queue' | 'onDone'> {
  readonly message: Message;
}

/** Sends one message back without selecting it. */
export function SendThis({ message, ...props }: SendThisProps) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button type="button" class="quiet" onClick={() => setOpen(true)}>
        Send this back…
      </button>
      {isOpen && <RedriveMessages {...props} wanted={{ chosen: [message] }} onClose={() => setOpen(false)} />}
    </>
  );
}

interface WantedProps {
  readonly queue: MessagesProps['queue'];
  readonly wanted: Wanted;
  readonly mayMove: boolean;
  readonly onChooseAll: () => void;
  /** Called when a dialog opens. The dialog continues the search. */
  readonly onOpen: () => void;
  readonly onDone: (gone: readonly Message['position'][] | undefined) => void;
}

/** Actions for the selected messages, or for all matching ones. */
function WantedActions({ queue, wanted, mayMove, onChooseAll, onOpen, onDone }: WantedProps) {
  const [opened, setOpened] = useState<'send' | 'delete' | undefined>();
  const { chosen, search, found } = wanted;
  const dialog = { queue, wanted, onDone, onClose: () => setOpened(undefined) };
  const isAnyWanted = chosen !== undefined || search !== undefined;
  const open = (what: 'send' | 'delete'): void => {
    onOpen();
    setOpened(what);
  };
  const known = found?.isAll ? found.messages?.filter(isFree).length : undefined;
  const all = known === undefined ? 'All matching messages' : plural(known, 'matching message');
  return (
    <div class={isAnyWanted ? 'bulk' : ''} role="toolbar" aria-label="Selected messages">
      <b>{chosen !== undefined ? `${plural(chosen.length, 'message')} selected` : search && all}</b>
      {isAnyWanted && mayMove && (
        <button type="button" onClick={() => open('send')}>
          Send back…
        </button>
      )}
      {isAnyWanted && (
        <button type="button" onClick={() => open('delete')}>
          Delete…
        </button>
      )}
      <button type="button" class="quiet" onClick={onChooseAll}>
        {chosen === undefined ? 'Select all messages shown' : 'Clear selection'}
      </button>
      {opened === 'send' && <RedriveMessages {...dialog} />}
      {opened === 'delete' && <DeleteMessages {...dialog} />}
    </div>
  );
}

function pageOf(
  { vhost, name }: MessagesProps['queue'],
  search: Search | undefined,
  after: Place | undefined,
  wanted: number,
  signal: AbortSignal,
): Promise<MessagePage> {
  if (search !== undefined) {
    return api(
      'POST',
      at('warren/queues/:vhost/:queue/find', vhost, name),
      { ...search, after, count: wanted },
      signal,
    );
  }
  const from = after === undefined ? '' : `&after=${encodeURIComponent(after)}`;
  const path = `${at('warren/queues/:vhost/:queue/messages', vhost, name)}?count=${wanted}${from}` as const;
  return api('GET', path, undefined, signal);
}

import { useEffect, useRef, useState } from 'preact/hooks';
import type { FoundMessage, FoundPage, Message, SearchStage } from '../../../src/http-api/messages.ts';
import { useAccess } from '../lib/access.ts';
import { api, at } from '../lib/api.ts';
import { count, dateTime } from '../lib/format.ts';
import { href, refine, useRoute } from '../lib/route.ts';
import { Heading, Page, Waiting } from '../parts/small.tsx';
import { useChosenVhost, useVhosts, VhostChoice } from '../parts/vhosts.tsx';
import { jobAddress } from './job/address.ts';
import { MessageStates } from './message-states.tsx';
import type { Found } from './queue/found.ts';
import { useFoundMessages } from './queue/found-messages.ts';
import { MoreButton, Unsearched } from './queue/found-status.tsx';
import { MessageRow } from './queue/message-row.tsx';
import { SendThis } from './queue/messages.tsx';
import { isFree } from './queue/wanted.ts';

/** The state of a message is requested in this many virtual hosts. */
const VHOSTS_ASKED_MAX = 10;

const SEARCHING: Readonly<Record<SearchStage, string>> = {
  failed: 'failed messages',
  queue: 'queues',
  delayed: 'delayed messages',
  past: 'past messages',
};

const TITLES: Readonly<Record<SearchStage, string>> = {
  failed: 'Dead-lettered to',
  queue: 'In queue',
  delayed: 'Delayed by exchange',
  past: 'Past messages of',
};

/** A search in all messages that the user can see. */
export function SearchPage() {
  const text = useRoute().query.text ?? '';
  const vhost = useChosenVhost();
  const vhosts = useVhosts();
  const [typed, setTyped] = useState(text);
  const [turn, setTurn] = useState(0);
  useEffect(() => setTyped(text), [text]);
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => {
    if (text === '') field.current?.focus();
  }, []);
  const find = (event: Event): void => {
    event.preventDefault();
    if (typed.trim() === text) setTurn(turn + 1);
    else refine({ text: typed.trim() });
  };
  return (
    <Page>
      <Heading title="Find a message">
        <VhostChoice />
      </Heading>
      <section class="panel">
        <form class="find" aria-label="Find a message" onSubmit={find}>
          <input
            ref={field}
            type="search"
            aria-label="Part of a job name, id, header, routing key or body"
            placeholder="Part of a job name, id, header, routing key or body"
            spellcheck={false}
            autocapitalize="off"
            value={typed}
            onInput={event => setTyped(event.currentTarget.value)}
          />
          <button type="submit">Find</button>
        </form>
        {text === '' ? (
          <p class="note">Searches failed messages, queues, delayed messages, streams and histories, in this order.</p>
        ) : (
          <>
            {(vhost === '' ? vhosts : [vhost]).slice(0, VHOSTS_ASKED_MAX).map(name => (
              <MessageStates key={name} id={text} vhost={name} />
            ))}
            <FoundEverywhere key={`${vhost} ${text} ${turn}`} text={text} vhost={vhost} />
          </>
        )}
      </section>
    </Page>
  );
}

function FoundEverywhere({ text, vhost }: { readonly text: string; readonly vhost: string }) {
  const [step, setStep] = useState<Omit<FoundPage, 'messages'> | undefined>();
  const path = vhost === '' ? 'warren/find' : at('warren/find/:vhost', vhost);
  const { found, load, stop } = useFoundMessages<string, FoundMessage>(async (sought, after, wanted, signal) => {
    const search = { where: { '': sought }, match: 'part', after, count: wanted };
    const answer = await api('POST', path, search, signal);
    setStep(answer);
    return answer;
  });
  useEffect(() => {
    void load(text);
    return stop;
  }, []);
  const { messages = [], error, silent, isAll, isLooking } = found;
  return (
    <>
      <p role="status">
        {(error === undefined || messages.length > 0) && progressText(found, step)}{' '}
        {isLooking && (
          <button type="button" class="quiet" onClick={stop}>
            Stop
          </button>
        )}
      </p>
      {error !== undefined && <Waiting error={error} />}
      <Unsearched of={found} />
      {isAll && messages.length === 0 && silent === 0 && (
        <p class="empty">
          No message contains “{text}”. Consumed messages can be found only in queues with a history, and in streams.
        </p>
      )}
      {placesOf(messages).map(place => (
        <FoundInPlace key={place.name.join(' ')} of={place} text={text} />
      ))}
      <MoreButton of={found} onClick={() => void load(text, found.next)} />
    </>
  );
}

function progressText(
  { messages = [], looked, isAll, isLooking }: Found,
  step: Omit<FoundPage, 'messages'> | undefined,
) {
  if (isAll) return `${count(messages.length)} found among ${count(looked)}.`;
  const { searching, searching_since: since } = step ?? {};
  const now = searching === undefined ? '' : ` Now searching ${SEARCHING[searching]}`;
  const time = since === undefined ? '' : ` since ${dateTime(since)}`;
  if (isLooking) return `${count(messages.length)} found so far, ${count(looked)} searched.${now}${time}${now && '…'}`;
  return `${messages.length === 0 ? 'None' : `The first ${count(messages.length)}`}; more messages are not searched yet.`;
}

interface FoundPlace {
  /** The kind of place, the virtual host, and the name of the queue or exchange. */
  readonly name: readonly [SearchStage, string, string];
  readonly messages: readonly FoundMessage[];
}

/** The messages by place, in the order in which they were found. */
function placesOf(messages: readonly FoundMessage[]): readonly FoundPlace[] {
  const places = new Map<string, FoundPlace & { readonly messages: FoundMessage[] }>();
  for (const message of messages) {
    const name = [message.in, message.vhost, message.queue ?? message.delayed_by ?? ''] as const;
    const key = JSON.stringify(name);
    const place = places.get(key) ?? { name, messages: [] };
    place.messages.push(message);
    places.set(key, place);
  }
  return [...places.values()];
}

interface PlaceProps {
  readonly of: FoundPlace;
  readonly text: string;
}

/** Messages in one place, with a link to the page on which they can be moved and deleted. */
function FoundInPlace({ of: { name: place, messages }, text }: PlaceProps) {
  const [kind, vhost, name] = place;
  const mayRead = useAccess(vhost, name).read;
  const mayEdit = mayRead && kind !== 'delayed';
  const mayMove = useAccess(vhost, 'amq.default').write && mayRead && kind === 'failed';
  const [sentBack, setSentBack] = useState<readonly Message['position'][]>([]);
  const shown = messages.filter(({ position }) => !sentBack.includes(position));
  if (kind === 'past') shown.sort((a, b) => Number(b.position) - Number(a.position));
  const tab = kind === 'past' ? 'history' : 'messages';
  const address =
    kind === 'delayed'
      ? href(['exchanges', vhost, name])
      : href(['queues', vhost, name], { tab, value: text, text: undefined });
  const path =
    kind === 'delayed'
      ? at('warren/delays/:vhost/:exchange', vhost, name)
      : at(`warren/queues/:vhost/:queue/${tab}`, vhost, name);
  return (
    <section aria-label={`${TITLES[kind]} ${name}`}>
      <h2>
        {TITLES[kind]} <a href={address}>{name}</a>
      </h2>
      <div class="messages">
        {shown.map(message => (
          <div class="with-job" key={message.position}>
            <MessageRow place={path} message={message} isKept={kind === 'past'} mayEdit={mayEdit}>
              {mayMove && isFree(message) && message.died !== undefined && (
                <SendThis
                  queue={{ vhost, name }}
                  message={message}
                  onDone={() => setSentBack([...sentBack, message.position])}
                />
              )}
            </MessageRow>
            <JobLink of={message} />
          </div>
        ))}
      </div>
    </section>
  );
}

/** The page of a message's job. A dead letter is a job of the queue in which it failed. Undefined if nothing identifies the job. */
function jobPageOf(message: FoundMessage): string | undefined {
  const { vhost, queue, died, job_id: id } = message;
  // A past message may be one of a stream, and a delayed one is in no queue yet.
  if (message.in === 'past' || queue === undefined) return id && href(['search', vhost, id]);
  const failedIn = message.in === 'failed' ? died?.queue : undefined;
  return jobAddress({ vhost, name: failedIn ?? queue }, message, failedIn === undefined ? 'waiting' : 'failed');
}

function JobLink({ of: message }: { readonly of: FoundMessage }) {
  const address = jobPageOf(message);
  return address === undefined ? null : (
    <a href={address} aria-label={`Open job ${message.job_id ?? `at position ${message.position}`}`}>
      Open job
    </a>
  );
}

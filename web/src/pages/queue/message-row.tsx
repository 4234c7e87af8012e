import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { FoundMessage, Message, Original } from '../../../../src/http-api/messages.ts';
import type { Path, PathTo } from '../../../../src/http-api/paths.ts';
import { api, apiFile, at } from '../../lib/api.ts';
import { now } from '../../lib/clock.ts';
import { copy } from '../../lib/copy.ts';
import { download } from '../../lib/download.ts';
import { bytes, count, dateTime, duration, roughly, valueText } from '../../lib/format.ts';
import { laidOutJson } from '../../lib/json-layout.ts';
import { href } from '../../lib/route.ts';
import { useUser } from '../../lib/user.ts';
import { complain, say } from '../../parts/notices.tsx';
import { Mark } from '../../parts/small.tsx';
import {
  diedText,
  failureOf,
  idOf,
  jobText,
  lifeOf,
  MADE_BY_DEATHS,
  progressText,
  RESULT_CHARS,
  resultText,
  traceAddress,
  wasRetried,
} from './message.ts';
import { Resend } from './resend.tsx';

/** Larger bodies can only be downloaded. */
const READ_BYTES_MAX = 64 * 1024;

interface MessageProps {
  /** The path of this queue's messages in the HTTP API. */
  readonly place: Path<`warren/queues/:vhost/:queue/${'messages' | 'history'}` | 'warren/delays/:vhost/:exchange'>;
  readonly message: Message & Pick<FoundMessage, 'due_at'>;
  /** Whether the message is in a history or a stream. */
  readonly isKept?: boolean;
  readonly mayEdit: boolean;
  /** Called when the message has left the queue. Undefined if the user cannot delete it here. */
  readonly onGone?: (() => void) | undefined;
  /** Further actions. */
  readonly children?: ComponentChildren;
}

const vhostOfPlace = (place: string): string => decodeURIComponent(place.split('/')[2]!);

/** The headings of the columns of `MessageRow`, for a list of past messages. */
export const KeptHeadings = () => (
  <div class="headings">
    <span class="number">Offset</span>
    <span class="way">Routing key</span>
    <span class="content">Job or body</span>
    <span class="id-heading">Id</span>
    <span class="marks">State and arrival</span>
    <span class="number">Size</span>
  </div>
);

export function MessageRow({ place, message, isKept = false, mayEdit, onGone, children }: MessageProps) {
  const [isOpen, setOpen] = useState(false);
  const { position, job, died, stored_at: storedAt, state, redelivered, exchange, routing_key: key } = message;
  const id = message.job_id ?? idOf(message);
  return (
    <details onToggle={event => setOpen(event.currentTarget.open)}>
      <summary>
        <span class="number" title="Position in the queue">
          {position}
        </span>
        <span
          class={died === undefined ? 'way' : 'way died'}
          title={`${died ? `${diedText(died)}; ` : ''}${exchange || '(default)'} → ${key}`}
        >
          {died === undefined ? (
            <>
              {exchange !== '' && <small>{exchange} → </small>}
              {key}
            </>
          ) : (
            failureOf(message)
          )}
        </span>
        <Content of={message} />
        <small class="id" title={id}>
          {id}
        </small>
        <span class="marks">
          {job !== undefined && (
            <Mark kind={job.state === 'failed' && !wasRetried(job) ? 'bad' : ''}>
              {jobText(job)}
              {wasRetried(job) && ', retried'}
            </Mark>
          )}
          {message.on_hold && <Mark kind="warning">on hold</Mark>}
          {message.rests_until !== undefined && <Mark>due in {roughly(message.rests_until - now())}</Mark>}
          {message.due_at !== undefined && <Mark>due in {roughly(message.due_at - now())}</Mark>}
          {state === 'unacked' && <Mark>{id === undefined ? 'unacked' : 'running'}</Mark>}
          {message.progress_at !== undefined && <Mark>{progressText(message)}</Mark>}
          {redelivered && state !== 'unacked' && <Mark>redelivered</Mark>}
          {storedAt !== undefined && isKept && <small>{dateTime(storedAt)}</small>}
          {storedAt !== undefined && !isKept && died === undefined && state !== 'resting' && (
            <small>{roughly(now() - storedAt)} old</small>
          )}
        </span>
        <span class="number">{bytes(message.payload_bytes)}</span>
      </summary>
      {isOpen && (
        <MessageBody place={place} message={message} mayEdit={mayEdit} onGone={onGone}>
          {children}
        </MessageBody>
      )}
    </details>
  );
}

/** What the job is, and its result. `bdi` keeps a text from changing the direction of its neighbours. */
function Content({ of: message }: { readonly of: Message }) {
  const { job_name: name, job_arguments: given, job, payload, payload_encoding: encoding } = message;
  const body = encoding === 'string' ? payload.slice(0, 300) : 'binary';
  if (name === undefined) return <code>{body}</code>;
  const result = job?.result && resultText(job.result).slice(0, RESULT_CHARS);
  return (
    <code>
      <bdi class="job">{name}</bdi>
      <bdi>{given === undefined ? ` ${body}` : `(${given})`}</bdi>
      {result !== undefined && (
        <span class="result">
          {' → '}
          <bdi>{result}</bdi>
        </span>
      )}
    </code>
  );
}

interface BodyProps extends Omit<MessageProps, 'isKept'> {
  /** True on the page of a job. The message's own history and its timeline link are then hidden, because that page shows a timeline. */
  readonly isOnJobPage?: boolean;
}

export function MessageBody({ place, message, mayEdit, onGone, isOnJobPage = false, children }: BodyProps) {
  const [isRaw, setRaw] = useState(false);
  const [original, setOriginal] = useState<Original | undefined>();
  const { payload_encoding: encoding, payload_bytes: size, properties, expires_at: expiresAt } = message;
  const [payload, setPayload] = useState(message.payload);
  const { headers = {}, ...others } = properties;
  const life = isOnJobPage ? [] : lifeOf(message);
  const id = idOf(message);
  const trace = traceAddress(headers, useUser().traceLink);
  const laidOut = encoding === 'string' ? laidOutJson(payload) : undefined;
  const shownBytes =
    encoding === 'string' ? new TextEncoder().encode(payload).length : Math.floor((payload.length * 3) / 4);
  const isCut = size > shownBytes + 2;
  const bodyPath = `${place}${at('/:position/body', message.position)}`;
  const whole = async (): Promise<string> => (isCut ? (await apiFile(bodyPath)).text() : payload);
  useEffect(() => {
    // Lists have only the beginning of a body. If the message has left its queue, the beginning stays.
    if (isCut && encoding === 'string' && size <= READ_BYTES_MAX) whole().then(setPayload, () => {});
  }, []);
  // Delayed messages cannot be edited.
  const resendPath = `${place}${at('/:position/resend', message.position)}` as PathTo<'GET', Original>;
  const edit = async (): Promise<void> => setOriginal(await api('GET', resendPath));
  const copyAll = async (): Promise<void> => {
    await copy(await whole());
    say(`Copied ${bytes(encoding === 'string' ? size : payload.length)}.`);
  };
  return (
    <div class="message">
      <dl>
        {expiresAt !== undefined && <Property name="expires" value={`in ${duration(expiresAt - now())}`} />}
        {Object.entries(others).map(([name, value]) => (
          <Property
            key={name}
            name={name}
            value={name === 'timestamp' ? dateTime(Number(value) * 1_000) : valueText(value)}
          />
        ))}
        {Object.entries(headers)
          .filter(([name]) => !MADE_BY_DEATHS.test(name))
          .map(([name, value]) => (
            <Property key={`headers ${name}`} name={name} value={valueText(value)} isHeader />
          ))}
      </dl>
      <div>
        <ul aria-label="History of the message">
          {life.map(event => (
            <li key={event}>{event}</li>
          ))}
        </ul>
        <pre>{(isRaw ? undefined : laidOut) ?? payload}</pre>
        <p class="note">
          {encoding === 'base64' && 'Not text: shown as Base64. '}
          {isCut && `The first ${count(shownBytes)} of ${count(size)} bytes. `}
          {laidOut !== undefined && (
            <button type="button" class="quiet" onClick={() => setRaw(!isRaw)}>
              {isRaw ? 'Formatted' : 'Original'}
            </button>
          )}
          {trace !== undefined && (
            <a href={trace} target="_blank" rel="noreferrer">
              Trace
            </a>
          )}
          {id !== undefined && !isOnJobPage && (
            <a class="button quiet" href={href(['search', vhostOfPlace(place), id])}>
              Timeline
            </a>
          )}
          {(encoding === 'string' || !isCut) && (
            <button type="button" class="quiet" onClick={() => void copyAll().catch(complain)}>
              Copy
            </button>
          )}
          <button
            type="button"
            class="quiet"
            onClick={() => void download(bodyPath, `message-${message.position}`).catch(complain)}
          >
            Download
          </button>
          {children}
          {mayEdit && !message.on_hold && (
            <button type="button" class="quiet" onClick={() => void edit().catch(complain)}>
              Edit and send as new…
            </button>
          )}
        </p>
      </div>
      {original !== undefined && (
        <Resend
          path={resendPath}
          original={original}
          hasDied={message.died !== undefined}
          onClose={() => setOriginal(undefined)}
          onGone={onGone}
        />
      )}
    </div>
  );
}

const Property = ({
  name,
  value,
  isHeader,
}: {
  readonly name: string;
  readonly value: string;
  readonly isHeader?: boolean;
}) => (
  <>
    <dt class={isHeader ? 'header' : ''}>{name}</dt>
    <dd>{value}</dd>
  </>
);

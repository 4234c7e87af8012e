import { useState } from 'preact/hooks';
import type { FailedRow } from '../../../src/http-api/messages.ts';
import { useAccess } from '../lib/access.ts';
import { count, plural } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { href, refine } from '../lib/route.ts';
import type { Search } from '../parts/searches.ts';
import { Heading, Outdated, Page, Waiting } from '../parts/small.tsx';
import { Tasks } from '../parts/tasks.tsx';
import { IfAllAnswer } from '../parts/uncounted.tsx';
import { useChosenVhost, VhostChoice } from '../parts/vhosts.tsx';
import { Failures } from './failed/failures.tsx';
import { diedText } from './queue/message.ts';
import { FoundMessages } from './queue/messages.tsx';
import { DeathFields, SearchForm, useDraft } from './queue/search.tsx';
import { SOUGHT_IN_QUEUE, searchOf } from './queue/search-fields.ts';

/** The number of queues whose reasons are loaded at once, because each is a search of the queue. */
const GROUPED_QUEUES = 5;

/** The queues with failed messages, and a search in all of them. */
export function FailedPage() {
  const vhost = useChosenVhost();
  const { data, error, reload } = usePolled('warren/failed-queues');
  const queues = data?.filter(queue => vhost === '' || queue.vhost === vhost);
  /** Changes when the user repeats a search. */
  const [turn, setTurn] = useState(0);
  const [grouped, setGrouped] = useState(GROUPED_QUEUES);
  const draft = useDraft(SOUGHT_IN_QUEUE, () => setTurn(turn + 1));
  const search = searchOf(draft.fields);
  return (
    <Page>
      <Heading title="Failed messages" note="Messages in dead-letter queues (DLQs)">
        <VhostChoice />
      </Heading>
      <Outdated error={data && error} />
      {queues === undefined && <Waiting error={error} />}
      <IfAllAnswer>{data !== undefined && queues?.length === 0 && <None vhost={vhost} elsewhere={data} />}</IfAllAnswer>
      {queues !== undefined && queues.length > 0 && (
        <section class="panel">
          <SearchForm draft={draft} hasFocus isShort>
            <DeathFields {...draft} />
          </SearchForm>
          {search === undefined ? (
            <>
              <FailedQueues of={queues} />
              {queues.slice(0, grouped).map(queue => (
                <Failures key={`${queue.vhost} ${queue.name}`} queue={queue} onMoved={reload} />
              ))}
              {queues.length > grouped && (
                <p class="note">
                  These are the reasons in the {count(grouped)} longest of {plural(queues.length, 'queue')}.{' '}
                  <button type="button" class="quiet" onClick={() => setGrouped(grouped + GROUPED_QUEUES)}>
                    Show more queues
                  </button>
                </p>
              )}
            </>
          ) : (
            <FoundIn
              key={`${JSON.stringify(search)} ${turn}`}
              queues={queues}
              search={search}
              typed={searchOf(draft.typed)}
              onMoved={reload}
            />
          )}
        </section>
      )}
      {/* Below the reasons, so that their buttons stay where they are. */}
      <Tasks />
    </Page>
  );
}

/** Says so if only other virtual hosts have failed messages. */
const None = ({ vhost, elsewhere }: { readonly vhost: string; readonly elsewhere: readonly FailedRow[] }) =>
  elsewhere.length === 0 ? (
    <p class="empty">
      No failed messages: each dead-letter queue is empty or has consumers. Jobs on hold stay in their queues, and are
      listed under <a href={href(['jobs'])}>Jobs</a>.
    </p>
  ) : (
    <p class="warning" role="status">
      None in {vhost}, but {plural(sumOf(elsewhere), 'failed message')} in{' '}
      {[...new Set(elsewhere.map(queue => queue.vhost))].join(', ')}.{' '}
      <button type="button" class="quiet" onClick={() => refine({ vhost: '' })}>
        Show all
      </button>
    </p>
  );

const sumOf = (queues: readonly FailedRow[]): number => queues.reduce((sum, { messages }) => sum + messages, 0);

const FailedQueues = ({ of }: { readonly of: readonly FailedRow[] }) => (
  <table class="plain stacks" aria-label="Dead-letter queues">
    <thead>
      <tr>
        <th>Dead-letter queue</th>
        <th class="number">Messages</th>
        <th>Oldest</th>
        <th>Source queues</th>
      </tr>
    </thead>
    <tbody>
      {of.map(({ vhost, name, messages, oldest, sources, source_count: all }) => (
        <tr key={`${vhost} ${name}`}>
          <td>
            <a href={href(['queues', vhost, name], { tab: 'messages' })}>{name}</a>
          </td>
          <td class="number bad">{count(messages)}</td>
          <td>{oldest === undefined ? '' : diedText(oldest)}</td>
          <td>
            {sources.map((source, i) => (
              <span key={source}>
                {i > 0 && ', '}
                <a href={href(['queues', vhost, source])}>{source}</a>
              </span>
            ))}
            {all > sources.length && ` and ${plural(all - sources.length, 'more queue')}`}
          </td>
        </tr>
      ))}
    </tbody>
  </table>
);

interface FoundInProps {
  readonly queues: readonly FailedRow[];
  readonly search: Search;
  readonly typed: Search | undefined;
  readonly onMoved: () => void;
}

/** Searches one queue at a time, so that the load is never higher than for one queue. */
function FoundIn({ queues: now, search, typed, onMoved }: FoundInProps) {
  // The queues at the start of the search. A queue that is empty by now still shows its results.
  const [queues] = useState(now);
  const [done, setDone] = useState(0);
  return (
    <>
      {queues.slice(0, done + 1).map((queue, i) => (
        <FoundInQueue
          key={`${queue.vhost} ${queue.name}`}
          queue={queue}
          search={search}
          typed={typed}
          onMoved={onMoved}
          onLooked={() => setDone(before => Math.max(before, i + 1))}
        />
      ))}
    </>
  );
}

function FoundInQueue({
  queue,
  ...props
}: Omit<FoundInProps, 'queues'> & { readonly queue: FailedRow; readonly onLooked: () => void }) {
  const { vhost, name } = queue;
  const mayRead = useAccess(vhost, name).read;
  const mayPublish = useAccess(vhost, 'amq.default').write;
  return (
    <section aria-label={name}>
      <h2>
        <a href={href(['queues', vhost, name], { tab: 'messages' })}>{name}</a>
      </h2>
      <FoundMessages queue={queue} mayMove={mayRead && mayPublish} mayDelete={mayRead} {...props} />
    </section>
  );
}

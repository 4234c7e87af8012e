import { useState } from 'preact/hooks';
import { useAccess } from '../lib/access.ts';
import { at } from '../lib/api.ts';
import { now } from '../lib/clock.ts';
import { amountOf, availableIn, isSome, type QueueDetails } from '../lib/counts.ts';
import { bytes, count, duration, nodeName, perSecond } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { go, href, useRoute } from '../lib/route.ts';
import { rateOf } from '../lib/rows.ts';
import { Menu, type MenuItem } from '../parts/menu.tsx';
import { PeriodChoice, periodQuery, usePeriod } from '../parts/period.tsx';
import { Figure, Heading, Mark, Outdated, Page, Waiting } from '../parts/small.tsx';
import { Tabs } from '../parts/tabs.tsx';
import { Tasks } from '../parts/tasks.tsx';
import { Unavailable } from '../parts/uncounted.tsx';
import { Failures } from './failed/failures.tsx';
import { AttemptChart } from './jobs/attempts.tsx';
import { useWorkQueue } from './jobs/work-queue.ts';
import { DeleteQueue, MoveMessages, PauseButton, PurgeQueue } from './queue/actions.tsx';
import { Bindings } from './queue/bindings.tsx';
import { QueueCharts } from './queue/charts.tsx';
import { Consumers } from './queue/consumers.tsx';
import { Explanation } from './queue/explanation.tsx';
import { LongestGroups } from './queue/groups.tsx';
import { History } from './queue/history.tsx';
import { IsJobQueue, JobFigures } from './queue/job-figures.tsx';
import { Leases } from './queue/leases.tsx';
import { RedriveMessages } from './queue/message-tasks.tsx';
import { Messages } from './queue/messages.tsx';
import { Numbers } from './queue/numbers.tsx';
import { Partitions } from './queue/partitions.tsx';
import { Publish } from './queue/publish.tsx';
import { SetRate } from './queue/rate.tsx';
import { Releases } from './queue/releases.tsx';
import { searchOf } from './queue/search-fields.ts';
import { Settings } from './queue/settings.tsx';
import { Why } from './queue/why.tsx';

interface QueueProps {
  readonly vhost: string;
  readonly name: string;
}

const TABS = [
  ['', 'Now'],
  ['messages', 'Messages'],
  ['history', 'History'],
  ['settings', 'Settings'],
] as const;

/** The period for which nodes keep the numbers of single queues. */
const HISTORY_SECONDS = 3_600;

type Opened = 'publish' | 'move' | 'redrive' | 'purge' | 'delete' | 'rate';

export function QueuePage({ vhost, name }: QueueProps) {
  const { query } = useRoute();
  const [opened, setOpened] = useState<Opened | undefined>();
  /** The number of actions that have changed the messages, which the lists follow. */
  const [turn, setTurn] = useState(0);
  const may = useAccess(vhost, name);
  const mayPublish = useAccess(vhost, 'amq.default').write;
  const period = usePeriod(HISTORY_SECONDS);
  const path = `${at('queues/:vhost/:queue', vhost, name)}?${periodQuery(period, 'lengths', 'msg_rates')}` as const;
  const { data: queue, error, reload } = usePolled(path);
  // The node sends this field only on request.
  const { data: failed } = usePolled(`${at('queues/:vhost/:queue', vhost, name)}?columns=has_dead_letters,failed_jobs`);
  const { data: work } = useWorkQueue(vhost, name);
  if (queue === undefined || error?.status === 404) {
    return (
      <Page>
        <Heading title={<QueueTitle vhost={vhost} name={name} />} />
        {error?.status === 404 ? (
          <p class="empty">
            This queue does not exist. <a href={href(['queues'])}>All queues</a>
          </p>
        ) : (
          <Waiting error={error} />
        )}
      </Page>
    );
  }
  const isStream = queue.type === 'stream';
  const changed = (): void => {
    setTurn(before => before + 1);
    reload();
  };
  const dialog = { queue, onClose: () => setOpened(undefined), onDone: changed };
  const stats = queue.message_stats;
  const mayMove = !isStream && may.read && mayPublish;
  const isOpen = (tab: string): boolean => may.look || (tab !== 'messages' && tab !== 'history');
  const hasFailed = failed?.has_dead_letters === true;
  const button = (what: Opened, title: string, look = '') => (
    <button type="button" class={look} onClick={() => setOpened(what)}>
      {title}
    </button>
  );
  const item = (what: Opened, title: string, isOffered: boolean, isDangerous = false): MenuItem[] =>
    isOffered ? [{ title, isDangerous, run: () => setOpened(what) }] : [];
  const items = [
    { title: 'Show in topology', run: () => go(['topology', vhost], { around: `queue:${name}` }) },
    ...item('rate', 'Rate limit…', !isStream && queue.parts === undefined && may.configure),
    ...item('purge', 'Purge…', !isStream && may.read, true),
    ...item('delete', 'Delete…', may.configure, true),
  ];
  const failedJobs = failed?.failed_jobs;
  return (
    <IsJobQueue.Provider value={failedJobs !== undefined}>
      <Page>
        <Heading title={<QueueTitle vhost={vhost} name={name} />} note={<QueueMarks queue={queue} />}>
          {mayMove &&
            hasFailed &&
            isSome(amountOf(queue, 'messages_ready')) &&
            button('redrive', 'Send all back…', 'primary wide')}
          {work?.listed && may.look && failed !== undefined && failedJobs === undefined && (
            <a class="button" href={href(['jobs', vhost, name])}>
              Show jobs
            </a>
          )}
          {mayPublish && button('publish', 'Publish…')}
          {mayMove && button('move', 'Move…')}
          {may.configure && <PauseButton queue={queue} onDone={reload} />}
          <Menu title="More" items={items} />
        </Heading>
        <Outdated error={error} />
        {queue.state === 'down' && <Unavailable />}
        <section class={query.tab ? 'figures roomy' : 'figures'} aria-label="Now">
          {failedJobs === undefined ? (
            <Figure label={isStream ? 'Stored' : 'Ready'} value={count(amountOf(queue, 'messages_ready'))} />
          ) : (
            <JobFigures of={work} mayLook={may.look} />
          )}
          {queue.messages_behind !== undefined && <Figure label="Available" value={count(availableIn(queue))} />}
          {failedJobs === undefined && (
            <Figure label="Unacknowledged" value={count(amountOf(queue, 'messages_unacknowledged'))} />
          )}
          {failedJobs === undefined && queue.messages_resting !== undefined && (
            <Figure label="Delayed" value={count(queue.messages_resting)} />
          )}
          {queue.waiting_since !== undefined && (
            <Figure label="Oldest message" value={duration(now() - Date.parse(queue.waiting_since))} />
          )}
          <Figure label="Size" value={bytes(amountOf(queue, 'message_bytes'))} />
          <Figure label="Consumers" value={count(amountOf(queue, 'consumers'))} />
          <Figure label="Published" value={perSecond(rateOf(stats, 'publish'))} />
          <Figure label="Delivered" value={perSecond(rateOf(stats, 'deliver_get'))} />
          <Figure label="Acknowledged" value={perSecond(rateOf(stats, 'ack'))} />
        </section>
        <Why queue={queue} onRate={may.configure ? () => setOpened('rate') : undefined} />
        <Explanation
          vhost={vhost}
          name={name}
          needsConsumer={work !== undefined && work.dead_letters_of === undefined}
          showsDelays={failedJobs !== undefined}
        />
        <Tasks of={{ vhost, name }} />
        <Tabs tabs={TABS.filter(([tab]) => isOpen(tab))} />
        {(query.tab ?? '') === '' && (
          <>
            <AttemptChart of={work?.attempts} />
            <PeriodChoice period={period} ageMax={HISTORY_SECONDS} />
            <QueueCharts queue={queue} period={period} />
            <Numbers queue={queue} />
            {queue.parts !== undefined && <Partitions parts={queue.parts} />}
            {'x-group-header' in queue.arguments && may.look && <LongestGroups vhost={vhost} name={name} />}
            {may.look && !isStream && <Releases vhost={vhost} name={name} mayChange={may.configure} />}
            {may.look && isSome(amountOf(queue, 'messages_unacknowledged')) && (
              <Leases vhost={vhost} name={name} mayChange={may.configure} />
            )}
            <Consumers of={queue} />
            <Bindings vhost={vhost} name={name} mayBind={may.write} />
          </>
        )}
        {query.tab === 'messages' && searchOf(query) === undefined && hasFailed && (
          <section class="panel beside-list">
            <Failures queue={queue} turn={turn} onMoved={changed} />
          </section>
        )}
        {query.tab === 'messages' && (
          <Messages queue={queue} turn={turn} mayMove={mayMove} mayDelete={!isStream && may.read} onMoved={reload} />
        )}
        {query.tab === 'history' && (
          <History queue={queue} turn={turn} mayReplay={may.read && mayPublish} onReplay={reload} />
        )}
        {query.tab === 'settings' && <Settings queue={queue} />}
        {opened === 'publish' && <Publish vhost={vhost} exchange="" routingKey={name} {...dialog} />}
        {opened === 'move' && <MoveMessages {...dialog} />}
        {opened === 'redrive' && <RedriveMessages {...dialog} />}
        {opened === 'rate' && <SetRate {...dialog} onDone={reload} />}
        {opened === 'purge' && <PurgeQueue {...dialog} />}
        {opened === 'delete' && <DeleteQueue {...dialog} />}
      </Page>
    </IsJobQueue.Provider>
  );
}

const QueueTitle = ({ vhost, name }: QueueProps) => (
  <>
    <small>
      <a href={href(['queues'])}>Queues</a> {vhost !== '/' && <>/ {vhost} </>}/{' '}
    </small>
    {name}
  </>
);

const QueueMarks = ({ queue }: { readonly queue: QueueDetails }) => (
  <>
    {queue.type === 'stream' && <Mark>stream</Mark>}
    {queue.state === 'paused' && <Mark kind="warning">paused: delivers no messages</Mark>}
    {!queue.durable && <Mark>transient</Mark>}
    {queue.auto_delete && <Mark>auto-delete</Mark>}
    {queue.exclusive && <Mark>exclusive</Mark>}
    {queue.parts !== undefined && <Mark>{queue.parts.length} partitions</Mark>}
    {queue.parts === undefined && queue.node !== undefined && <Mark>leader: {nodeName(queue.node)}</Mark>}
  </>
);

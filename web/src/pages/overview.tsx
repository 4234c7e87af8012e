import { useMemo } from 'preact/hooks';
import type { NodeRow } from '../../../src/http-api/cluster.ts';
import { amountOf, isSome, UNKNOWN } from '../lib/counts.ts';
import { bytes, count, duration, nodeName, perSecond, plural, rate } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { href } from '../lib/route.ts';
import { rateOf } from '../lib/rows.ts';
import { sampledLines } from '../lib/sampled-lines.ts';
import { isMonitor, useUser } from '../lib/user.ts';
import { Chart } from '../parts/chart.tsx';
import { LENGTHS, RATES } from '../parts/message-lines.ts';
import { PeriodChoice, periodQuery, usePeriod } from '../parts/period.tsx';
import { Count, Figure, Heading, Outdated, Page, Rate, Waiting } from '../parts/small.tsx';
import { Tasks } from '../parts/tasks.tsx';
import { IfAllAnswer } from '../parts/uncounted.tsx';
import { LOST } from './exchanges.tsx';
import { JobsPanel } from './jobs.tsx';
import { downSinceText } from './nodes/down-since.ts';
import { Standbys } from './nodes/standbys.tsx';
import { Health } from './overview/health.tsx';

/** The chart shows the backlog, which leaves out the messages of streams, because they stay after they are read. */
const BACKLOG = LENGTHS.map(line => (line.field === 'messages_ready' ? { ...line, field: 'messages_backlog' } : line));

/** The node has samples of many more counters. */
const COLUMNS = [
  'product_version,totals_of,unavailable_queues,object_totals,queue_totals.messages,queue_totals.messages_ready',
  ...BACKLOG.map(({ field }) => `queue_totals.${field},queue_totals.${field}_details`),
  ...RATES.map(({ field }) => `message_stats.${field}_details`),
  'message_stats.drop_unroutable_details.rate,message_stats.drop_unroutable_details.measured',
].join();

export function OverviewPage() {
  const user = useUser();
  const period = usePeriod();
  const { data, error } = usePolled(`overview?${periodQuery(period, 'lengths', 'msg_rates')}&columns=${COLUMNS}`);
  const { data: attention, error: unknown, reload } = usePolled('warren/attention');
  const { data: nodes } = usePolled(isMonitor(user) ? 'nodes' : undefined);
  const lengths = useMemo(() => sampledLines(data?.queue_totals, BACKLOG, 'level', period), [data]);
  const rates = useMemo(() => sampledLines(data?.message_stats, RATES, 'growth', period), [data]);
  if (data === undefined)
    return (
      <Page>
        <Waiting error={error} />
      </Page>
    );
  // There is no history for single virtual hosts.
  const hasPast = data.totals_of !== 'vhosts';
  const { queue_totals: totals, message_stats: stats, object_totals: objects } = data;
  const { messages, messages_ready: ready, messages_unacknowledged: unacked, messages_backlog: backlog } = totals;
  const areCounted = !data.unavailable_queues;
  const unknownNote = areCounted ? undefined : 'unknown';
  const lostRate = rateOf(stats, 'drop_unroutable') ?? 0;
  const delayed = messages - ready - unacked;
  return (
    <Page>
      <Heading title="Overview" note={`Warren ${data.product_version}`}>
        {hasPast && <PeriodChoice period={period} />}
      </Heading>
      <Outdated error={error} />
      <Health
        attention={unknown === undefined ? attention : undefined}
        problem={error === undefined ? unknown?.message : undefined}
        nodes={nodes}
        isAll={isMonitor(user)}
        onChange={reload}
      />
      <Tasks />
      <section class="figures" aria-label="Now">
        <Figure
          label="Ready"
          value={count(areCounted ? backlog : UNKNOWN)}
          note={unknownNote}
          href={href(['queues'], { only: 'type!=stream', sort: 'messages_ready', desc: '1' })}
        />
        <Figure
          label="Unacknowledged"
          value={count(areCounted ? unacked : UNKNOWN)}
          note={unknownNote}
          href={href(['queues'], { sort: 'messages_unacknowledged', desc: '1' })}
        />
        {areCounted && delayed > 0 && (
          <Figure
            label="Delayed"
            value={count(delayed)}
            note={attention?.some(({ kind }) => kind === 'on-hold') ? 'or on hold' : undefined}
            href={href(['queues'], { only: 'messages_resting>0' })}
          />
        )}
        <Figure label="Published" value={perSecond(rateOf(stats, 'publish'))} />
        <Figure label="Delivered" value={perSecond(rateOf(stats, 'deliver_get'))} />
        {lostRate !== 0 && (
          <Figure
            label="Unroutable"
            value={perSecond(lostRate)}
            href={href(['exchanges'], { sort: LOST, desc: '1' })}
          />
        )}
        <Figure label="Queues" value={count(objects.queues)} href={href(['queues'])} />
        <Figure label="Consumers" value={count(objects.consumers)} />
        <Figure
          label="Connections"
          value={count(objects.connections)}
          note={plural(objects.channels, 'channel')}
          href={href(['connections'])}
        />
      </section>
      <JobsPanel />
      {isMonitor(user) && <Standbys />}
      {hasPast && (
        <section class="charts">
          <Chart title="Messages in queues" {...lengths} format={count} />
          <Chart title="Messages per second" {...rates} format={rate} />
        </section>
      )}
      <section class="columns">
        <LongestQueues />
        {nodes !== undefined && <Nodes nodes={nodes} />}
      </section>
    </Page>
  );
}

function LongestQueues() {
  const path =
    'queues?page=1&page_size=6&sort=messages&sort_reverse=true&where=type!=stream&columns=vhost,name,messages,consumers,message_stats.publish_details,message_stats.deliver_get_details';
  const { data, error } = usePolled(path);
  // The node keeps the order for some seconds, but returns current numbers.
  const rows = data?.items
    .flatMap(row => {
      const messages = amountOf(row, 'messages');
      return isSome(messages) ? [{ ...row, messages, consumers: amountOf(row, 'consumers') } as const] : [];
    })
    .sort((a, b) => b.messages - a.messages);
  return (
    <section class="panel">
      <h2>Longest queues</h2>
      {rows === undefined && <Waiting error={error} />}
      <IfAllAnswer>
        {rows?.length === 0 && data?.items.every(row => amountOf(row, 'messages') === 0) && (
          <p class="empty">Every queue is empty.</p>
        )}
      </IfAllAnswer>
      {rows !== undefined && rows.length > 0 && (
        <table class="plain">
          <thead>
            <tr>
              <th>Queue</th>
              <th class="number">Messages</th>
              <th class="number">In/s</th>
              <th class="number">Out/s</th>
              <th class="number">Consumers</th>
            </tr>
          </thead>
          <tbody>
            {rows.map(({ vhost, name, messages, consumers, message_stats: stats }) => (
              <tr key={`${vhost} ${name}`}>
                <td>
                  <a href={href(['queues', vhost, name])}>{name}</a>
                </td>
                <td class="number">{count(messages)}</td>
                <td class="number">
                  <Rate of={rateOf(stats, 'publish')} />
                </td>
                <td class="number">
                  <Rate of={rateOf(stats, 'deliver_get')} />
                </td>
                <td class="number">
                  <Count of={consumers} />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}

function DownSince({ name }: { readonly name: string }) {
  const node = usePolled('warren/cluster').data?.nodes.find(one => one.name === name);
  return node === undefined || node.up ? null : <small>{downSinceText(node.downSinceMs)}</small>;
}

const Nodes = ({ nodes }: { readonly nodes: readonly NodeRow[] }) => (
  <section class="panel">
    <h2>
      <a href={href(['nodes'])}>Nodes</a>
    </h2>
    <table class="plain">
      <thead>
        <tr>
          <th>Node</th>
          <th class="number">Memory</th>
          <th class="number">Disk free</th>
          <th class="number">Clients</th>
          <th class="number">Uptime</th>
        </tr>
      </thead>
      <tbody>
        {nodes.map(
          ({ name, running, stopping, mem_used, mem_resident = mem_used, disk_free, client_connections, uptime }) => (
            <tr key={name}>
              <td>
                <span class={running ? 'dot good' : 'dot bad'} /> {nodeName(name)}
              </td>
              {running ? (
                <>
                  <td class="number">{bytes(mem_resident)}</td>
                  <td class="number">{bytes(disk_free)}</td>
                  <td class="number">{count(client_connections)}</td>
                  <td class="number">{uptime === undefined ? '–' : duration(uptime)}</td>
                </>
              ) : (
                <td colSpan={4} class="number bad">
                  {stopping ? (
                    'stopping'
                  ) : (
                    <>
                      does not answer <DownSince name={nodeName(name)} />
                    </>
                  )}
                </td>
              )}
            </tr>
          ),
        )}
      </tbody>
    </table>
  </section>
);

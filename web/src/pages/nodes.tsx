import type { ComponentChildren } from 'preact';
import type { NodeRow, Overview, Shard } from '../../../src/http-api/cluster.ts';
import { count, duration, nodeName, plural } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { href } from '../lib/route.ts';
import { type Period, PeriodChoice, periodQuery, usePeriod } from '../parts/period.tsx';
import { Heading, Mark, Outdated, Page, Waiting } from '../parts/small.tsx';
import { downSinceText } from './nodes/down-since.ts';
import { Resources } from './nodes/resources.tsx';
import { Standbys } from './nodes/standbys.tsx';
import { Standing } from './nodes/standing.tsx';

export function NodesPage() {
  const { data: status, error } = usePolled('warren/cluster');
  const period = usePeriod();
  const { data: nodes } = usePolled(`nodes?${periodQuery(period, 'node_stats')}`);
  const { data: overview } = usePolled('overview?columns=listeners', 60_000);
  const { data: members, reload: reloadMembers } = usePolled('warren/members');
  if (status === undefined) {
    return (
      <Page>
        <Heading title="Nodes and shards" />
        <Waiting error={error} />
      </Page>
    );
  }
  const { upgrade } = status;
  const isOld = upgrade.version < upgrade.newestVersion;
  return (
    <Page>
      <Heading
        title="Nodes and shards"
        note={
          error !== undefined
            ? undefined
            : `${status.nodes.filter(({ up }) => up).length} of ${plural(status.nodes.length, 'node')} up`
        }
      >
        <PeriodChoice period={period} />
      </Heading>
      <Outdated error={error} />
      {isOld && (
        <p class="warning">
          An upgrade is in progress.{' '}
          {upgrade.waitsFor.length > 0 && `You can finish it when ${upgrade.waitsFor.join(', ')} run the new release.`}{' '}
          <a href={href(['feature-flags'])}>Versions</a>
        </p>
      )}
      <section class={error === undefined ? 'nodes' : 'nodes outdated'}>
        {status.nodes.map(({ name, up, downSinceMs, address }) => {
          const member = members?.find(one => one.name === name);
          return (
            <NodeCard
              key={name}
              name={name}
              isUp={up}
              downSinceMs={downSinceMs}
              address={address}
              zone={member?.zone ?? ''}
              slow={member?.slow ?? ''}
              row={nodes?.find(row => nodeName(row.name) === name)}
              period={period}
              leads={status.shards.filter(({ leader }) => leader === name).length}
              ports={overview?.listeners?.filter(({ node }) => nodeName(node) === name)}
              standing={member && <Standing member={member} count={status.nodes.length} onDone={reloadMembers} />}
            />
          );
        })}
      </section>
      <Standbys />
      <Shards shards={status.shards} down={status.nodes.filter(({ up }) => !up).map(({ name }) => name)} />
    </Page>
  );
}

interface NodeCardProps {
  readonly name: string;
  readonly isUp: boolean;
  readonly downSinceMs: number | undefined;
  readonly address: string;
  readonly zone: string;
  readonly slow: string;
  readonly row: NodeRow | undefined;
  readonly period: Period;
  readonly leads: number;
  readonly ports: Overview['listeners'];
  readonly standing: ComponentChildren;
}

function NodeCard({
  name,
  isUp,
  downSinceMs,
  address,
  zone,
  slow,
  row,
  period,
  leads,
  ports,
  standing,
}: NodeCardProps) {
  const stopping = row?.stopping;
  return (
    <article class={isUp ? 'node' : 'node down'}>
      <h2>
        <span class={isUp ? 'dot good' : 'dot bad'} /> {name}{' '}
        {slow !== '' && <Mark kind="bad">slow {slow === 'cpu' ? 'CPU' : slow}</Mark>}
        {stopping && <Mark kind="warning">stopping</Mark>}
        <small>{isUp ? row?.uptime !== undefined && `up for ${duration(row.uptime)}` : 'does not answer'}</small>
      </h2>
      {stopping && stopping.waits_for.length > 0 && <p>It waits for {stopping.waits_for.join(', ')}.</p>}
      {!isUp && (
        <p>
          It has been down {downSinceText(downSinceMs)}. The other nodes continue without it as long as they are the
          majority. Start it again on <code>{address}</code>; it catches up by itself.
        </p>
      )}
      {isUp && row !== undefined && (
        <>
          <Resources of={row} period={period} />
          <Meter title="Connections" used={row.client_connections} limit={row.sockets_total} format={count} />
          <Meter title="Files" used={row.fd_used} limit={row.fd_total} format={count} />
          <dl>
            {zone !== '' && (
              <>
                <dt>Zone</dt>
                <dd>{zone}</dd>
              </>
            )}
            <dt>Leads</dt>
            <dd>{plural(leads, 'shard')}</dd>
          </dl>
          <details>
            <summary>Ports</summary>
            {[...new Map(ports?.map(({ protocol, port }) => [port, protocol])).entries()].map(([port, protocol]) => (
              <div key={port}>
                {protocol} {port}
              </div>
            ))}
          </details>
        </>
      )}
      {standing}
    </article>
  );
}

interface MeterProps {
  readonly title: string;
  readonly used: number | undefined;
  readonly limit: number | undefined;
  readonly isAlarmed?: boolean;
  readonly format: (value: number | undefined) => string;
}

const Meter = ({ title, used, limit, isAlarmed = false, format }: MeterProps) => (
  <div class={isAlarmed ? 'meter bad' : 'meter'}>
    <span>{title}</span>
    <span>
      {format(used)} <small>of {format(limit)}</small>
    </span>
    {used !== undefined && limit !== undefined && (
      <meter min={0} max={Math.max(1, limit)} value={used} aria-label={title} />
    )}
  </div>
);

const Shards = ({ shards, down }: { readonly shards: readonly Shard[]; readonly down: readonly string[] }) => (
  <section class="panel">
    <h2>Shards</h2>
    <p class="note">
      Each queue belongs to a shard. A message is confirmed when it is on disk on a majority of the shard’s replicas.
    </p>
    <table class="plain shards">
      <thead>
        <tr>
          <th>Shard</th>
          <th>Leader</th>
          <th>Replicas</th>
          <th class="number">Term</th>
          <th class="number">Committed</th>
          <th class="number" title="Log entries that the slowest replica is behind">
            Lag
          </th>
        </tr>
      </thead>
      <tbody>
        {shards.map(({ id, leader, replicas, term, commit, lag, problem }) => (
          <tr key={id}>
            <td>{id}</td>
            <td>{leader ?? <Mark kind="bad">none</Mark>}</td>
            <td>
              {replicas.map(name => (
                <Mark key={name} kind={down.includes(name) ? 'bad' : name === leader ? 'policy' : ''}>
                  {name}
                  {down.includes(name) && ' is down'}
                </Mark>
              ))}
              {problem !== null && <small class="bad">{problem}</small>}
            </td>
            {/* Only a leader that answers reports its term, its commit index and the lag. */}
            <td class="number">{lag === null ? '–' : count(term)}</td>
            <td class="number">{lag === null ? '–' : count(commit)}</td>
            <td class="number">{lag === null ? '–' : count(lag)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  </section>
);

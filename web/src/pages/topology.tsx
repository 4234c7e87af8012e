import { useRef, useState } from 'preact/hooks';
import type { FindingRow } from '../../../src/http-api/topology.ts';
import { at } from '../lib/api.ts';
import { amountOf, type Topology, type TopologyNode, UNKNOWN } from '../lib/counts.ts';
import { count, plural, rate } from '../lib/format.ts';
import { EVERY_MS, usePolled } from '../lib/polled.ts';
import { go, href, refine, useRoute } from '../lib/route.ts';
import { exchangeHref } from '../parts/bindings.tsx';
import { Filter } from '../parts/filter.tsx';
import { nameQuery } from '../parts/server-rows.ts';
import { Heading, Outdated, Page, Waiting } from '../parts/small.tsx';
import { IfAllAnswer } from '../parts/uncounted.tsx';
import { useChosenVhost, useVhosts } from '../parts/vhosts.tsx';
import { expressionOf } from './topology/expression.ts';
import { TopologyMap } from './topology/map.tsx';

/** The size from which a topology is requested less often, because it costs the node time. */
const MANY = 5_000;
const MANY_EVERY_MS = 30_000;
const FINDINGS_EVERY_MS = 30_000;
const DEPTHS = ['1', '2', '3', '5'] as const;

export function TopologyPage() {
  const { query } = useRoute();
  const vhosts = useVhosts();
  const chosenVhost = useChosenVhost();
  const { around = '', depth = '2', filter = '' } = query;
  // Empty for all.
  const vhost = chosenVhost || (around === '' ? '' : vhosts[0]!);
  const ofVhost = vhost === '' ? '' : at('/:vhost', vhost);
  const [chosen, choose] = useState<string | undefined>();
  const focus = new URLSearchParams(around === '' ? nameQuery(filter) : { around, depth });
  // The last drawing stays until the next one is ready.
  const last = useRef<{ readonly data?: Topology; readonly subject: string }>({ subject: '' });
  const everyMs = last.current.data !== undefined && sizeOf(last.current.data) > MANY ? MANY_EVERY_MS : EVERY_MS;
  const { data: answer, error } = usePolled(`warren/topology${ofVhost}?${focus}`, everyMs);
  if (answer !== undefined) last.current = { data: answer, subject: `${vhost} ${focus}` };
  const { data, subject } = last.current;
  const { data: findings } = usePolled(`warren/findings${ofVhost}`, FINDINGS_EVERY_MS);
  const node = data?.nodes.find(({ id }) => id === chosen);
  const open = ({ vhost, name, members = 1 }: TopologyNode): void => {
    if (members > 1) go(['topology', vhost], { filter: expressionOf(name) });
  };
  return (
    <Page isFull>
      <Heading
        title="Topology"
        note={data === undefined ? '' : plural(sizeOf(data), 'exchange or queue', 'exchanges and queues')}
      >
        {vhosts.length > 1 && (
          <select
            aria-label="Virtual host"
            value={vhost}
            onChange={event => go(['topology'], { vhost: event.currentTarget.value })}
          >
            <option value="">All virtual hosts</option>
            {vhosts.map(name => (
              <option key={name}>{name}</option>
            ))}
          </select>
        )}
        {around === '' && <Filter label="Filter by name" />}
        {around !== '' && (
          <>
            <span class="focus">
              Around <b>{around.slice(around.indexOf(':') + 1) || '(default)'}</b>
            </span>
            <select
              aria-label="Distance"
              value={depth}
              onChange={event => refine({ depth: event.currentTarget.value })}
            >
              {DEPTHS.map(steps => (
                <option key={steps} value={steps}>
                  {plural(Number(steps), 'step')}
                </option>
              ))}
            </select>
            <button type="button" onClick={() => refine({ around: '', depth: '' })}>
              Show all
            </button>
          </>
        )}
      </Heading>
      {data === undefined ? <Waiting error={error} /> : <Outdated error={error} />}
      {data !== undefined && data.left_out > 0 && (
        <p class="warning">
          {count(data.left_out)} more are not shown. Open a queue and choose <b>Show in topology</b> to see its
          bindings.
        </p>
      )}
      {data !== undefined && (
        <div class="map-page">
          <TopologyMap topology={data} subject={subject} chosen={chosen} onChoose={choose} onOpen={open} />
          <aside>
            {node !== undefined && <Chosen node={node} topology={data} onOpen={() => open(node)} />}
            <Findings findings={findings} />
            <Legend />
          </aside>
        </div>
      )}
    </Page>
  );
}

const sizeOf = ({ nodes, left_out: leftOut }: Topology): number =>
  nodes.reduce((sum, { kind, members = 1 }) => sum + (kind === 'cluster' ? 0 : members), leftOut);

const LISTS = { queue: 'queues', exchange: 'exchanges', cluster: 'clusters' } as const;

function summaryOf(node: TopologyNode): string {
  const { kind, type } = node;
  if (kind === 'cluster') return 'another cluster, connected by federation';
  if (kind === 'exchange') return `exchange of type ${type}`;
  const messages = amountOf(node, 'messages');
  if (messages === UNKNOWN) return 'unavailable, so its numbers are unknown';
  const counts = `${plural(messages, 'message')}, ${plural(amountOf(node, 'consumers'), 'consumer')}`;
  return `${counts}; ${rate(amountOf(node, 'publish_rate'))}/s in, ${rate(amountOf(node, 'deliver_rate'))}/s out`;
}

/** The address of the page about the node, or of the list of links. */
function pageOf({ vhost, kind, name }: TopologyNode): string {
  if (kind === 'cluster') return href(['federation'], { vhost });
  return kind === 'queue' ? href(['queues', vhost, name]) : exchangeHref(vhost, name);
}

interface ChosenProps {
  readonly node: TopologyNode;
  readonly topology: Topology;
  readonly onOpen: () => void;
}

function Chosen({ node, topology, onOpen }: ChosenProps) {
  const { vhost, kind, name, members = 1 } = node;
  const list = LISTS[kind];
  return (
    <section>
      <h2>{name || '(default)'}</h2>
      {vhost !== '/' && <p class="note">in virtual host {vhost}</p>}
      <p class="note">{summaryOf(node)}</p>
      {members > 1 ? (
        <>
          <p class="note">
            {count(members)} {list} with similar names and connections.
          </p>
          <p class="links">
            <button type="button" onClick={onOpen}>
              Open the group
            </button>
            {kind !== 'cluster' && (
              <a class="button" href={href([list], { vhost, filter: expressionOf(name) })}>
                List them
              </a>
            )}
          </p>
        </>
      ) : (
        <p class="links">
          <a class="button" href={pageOf(node)}>
            {kind === 'cluster' ? 'Links' : 'Open'}
          </a>
          <a class="button" href={href(['topology', vhost], { around: `${kind}:${name}` })}>
            Focus
          </a>
        </p>
      )}
      <Keys id={node.id} topology={topology} />
    </section>
  );
}

/** The bindings of a node with their keys, for which the picture has no room. */
function Keys({ id, topology: { nodes, edges } }: { readonly id: string; readonly topology: Topology }) {
  const nameOf = (other: string): string => nodes.find(node => node.id === other)?.name || '(default)';
  const bindings = edges.filter(({ kind, from, to }) => kind === 'binding' && (from === id || to === id));
  return (
    <ul class="keys">
      {bindings.map(({ from, to, label, count: many = 1 }) => (
        <li key={`${from} ${to}`}>
          {from === id ? `to ${nameOf(to)}` : `from ${nameOf(from)}`}: {label === '' ? 'no key' : <code>{label}</code>}
          {many > 1 && ` (${plural(many, 'binding')})`}
        </li>
      ))}
    </ul>
  );
}

interface FindingsProps {
  readonly findings: readonly FindingRow[] | undefined;
}

const Findings = ({ findings }: FindingsProps) => (
  <section>
    <h2>Problems</h2>
    {findings === undefined && <Waiting error={undefined} />}
    <IfAllAnswer>
      {findings?.length === 0 && (
        <p class="note">None: no queue fills up without a consumer, and every route ends in a queue.</p>
      )}
    </IfAllAnswer>
    <ul class="findings">
      {findings?.map(({ vhost, kind, text, about }) => (
        <li key={`${vhost} ${kind} ${about.kind} ${about.name} ${text}`}>
          <a href={href(['topology', vhost], { around: `${about.kind}:${about.name}` })}>{text}</a>
        </li>
      ))}
    </ul>
  </section>
);

const Legend = () => (
  <ul class="legend">
    <li class="binding">binding</li>
    <li class="dead-letter">dead letters</li>
    <li class="alternate">alternate exchange</li>
    <li class="federation">other clusters</li>
  </ul>
);

import { useState } from 'preact/hooks';
import type { ExchangeRow, TopologyEdge } from '../../../src/http-api/topology.ts';
import { useAccess } from '../lib/access.ts';
import { api, at } from '../lib/api.ts';
import { namesText, plural, rate, valueText } from '../lib/format.ts';
import { useCurrent, usePolled } from '../lib/polled.ts';
import { go, href } from '../lib/route.ts';
import { rateOf } from '../lib/rows.ts';
import { isAdministrator, useUser } from '../lib/user.ts';
import { BindingList, traceHref } from '../parts/bindings.tsx';
import { BoundedDialog, useLook } from '../parts/bounded.tsx';
import { say } from '../parts/notices.tsx';
import { Heading, Mark, Outdated, Page, Waiting } from '../parts/small.tsx';
import { DelayedMessages } from './exchange/delayed.tsx';
import { PolicyMarks } from './policies/marks.tsx';
import { Publish } from './queue/publish.tsx';

const EVERY_MS = 15_000;

/** `path` is the exchange's name in addresses; the default exchange is `amq.default`. */
export function ExchangePage({ vhost, path }: { readonly vhost: string; readonly path: string }) {
  const user = useUser();
  const may = useAccess(vhost, path);
  const [opened, setOpened] = useState<'publish' | 'delete' | undefined>();
  const { data: exchange, error } = usePolled(at('exchanges/:vhost/:exchange', vhost, path), EVERY_MS);
  const title = (
    <>
      <small>
        <a href={href(['exchanges'])}>Exchanges</a> {vhost !== '/' && <>/ {vhost} </>}/{' '}
      </small>
      {path === 'amq.default' ? '(default)' : path}
    </>
  );
  if (exchange === undefined || error?.status === 404) {
    return (
      <Page>
        <Heading title={title} />
        {error?.status === 404 ? (
          <p class="empty">
            This exchange does not exist. <a href={href(['exchanges'])}>All exchanges</a>
          </p>
        ) : (
          <Waiting error={error} />
        )}
      </Page>
    );
  }
  const { name, type, durable, internal, auto_delete: autoDelete, arguments: given, message_stats: stats } = exchange;
  const into = rateOf(stats, 'publish_in');
  const isOwn = name !== '' && !name.startsWith('amq.');
  return (
    <Page>
      <Heading
        title={title}
        note={
          <>
            <Mark>{type}</Mark>
            {!durable && <Mark>transient</Mark>}
            {internal && <Mark>internal</Mark>}
            {autoDelete && <Mark>auto-delete</Mark>}
            <PolicyMarks of={exchange} />
            {into !== undefined && `in ${rate(into)}/s, out ${rate(rateOf(stats, 'publish_out'))}/s`}
          </>
        }
      >
        <a class="button" href={href(['topology', vhost], { around: `exchange:${name}` })}>
          Show in topology
        </a>
        <a class="button" href={href(['trace', vhost], { exchange: path })}>
          Trace a message
        </a>
        {!internal && may.write && (
          <button type="button" onClick={() => setOpened('publish')}>
            Publish…
          </button>
        )}
        {isOwn && may.configure && (
          <button type="button" onClick={() => setOpened('delete')}>
            Delete…
          </button>
        )}
      </Heading>
      <Outdated error={error} />
      <LostMessages of={exchange} />
      {Object.keys(given).length > 0 && (
        <p class="note">
          {Object.entries(given)
            .map(([key, value]) => `${key}: ${valueText(value)}`)
            .join(', ')}
        </p>
      )}
      {type === 'x-delayed-message' && isAdministrator(user) && <DelayedMessages vhost={vhost} path={path} />}
      <BindingList
        title="Bindings to queues and exchanges"
        path={at('exchanges/:vhost/:exchange/bindings/source', vhost, path)}
        shows="destination"
        empty="It has no bindings: messages published to it are dropped, or sent to its alternate exchange."
        mayChange={may.read}
        {...(name === '' ? {} : { ends: { vhost, exchange: name } })}
      />
      {name !== '' && (
        <BindingList
          title="Bindings from exchanges"
          path={at('exchanges/:vhost/:exchange/bindings/destination', vhost, path)}
          shows="source"
          empty="No other exchange is bound to it."
          mayChange={may.write}
        />
      )}
      {opened === 'publish' && (
        <Publish vhost={vhost} exchange={name} onClose={() => setOpened(undefined)} onDone={() => {}} />
      )}
      {opened === 'delete' && <DeleteExchange vhost={vhost} name={name} onClose={() => setOpened(undefined)} />}
    </Page>
  );
}

/** The messages that reached no queue, with links that show why. */
function LostMessages({
  of: { vhost, name, message_stats: stats, unroutable_keys: keys = [] },
}: {
  readonly of: ExchangeRow;
}) {
  const lost = Number(stats?.drop_unroutable ?? 0);
  const lostRate = rateOf(stats, 'drop_unroutable');
  if (lost === 0) return null;
  return (
    <p class="warning">
      {plural(lost, 'unroutable message')} dropped
      {lostRate ? ` (now ${rate(lostRate)}/s)` : ''}. {keys.length > 0 && 'Trace the latest routing keys: '}
      {keys.map((key, i) => (
        <span key={key}>
          {i > 0 && ', '}
          <a href={traceHref(vhost, name, key)}>{key || '(empty)'}</a>
        </span>
      ))}
    </p>
  );
}

interface DeleteProps {
  readonly vhost: string;
  readonly name: string;
  readonly onClose: () => void;
}

function DeleteExchange({ vhost, name, onClose }: DeleteProps) {
  const place = at('exchanges/:vhost/:exchange', vhost, name);
  const { data: exchange } = usePolled(`${place}?columns=message_stats`);
  const { data: bindings } = usePolled(`${place}/bindings/source`);
  const around = new URLSearchParams({ around: `exchange:${name}`, depth: '1' });
  const { data: graph } = useCurrent(`${at('warren/topology/:vhost', vhost)}?${around}`);
  const usersAs = (kind: TopologyEdge['kind']): string =>
    namesText(
      (graph?.nodes ?? [])
        .filter(({ id }) =>
          graph!.edges.some(edge => edge.kind === kind && edge.from === id && edge.to === `exchange:${name}`),
        )
        .map(node => node.name),
    );
  const look = useLook(place, signal => api('GET', `warren/${place}/removal`, undefined, signal));
  return (
    <BoundedDialog
      title={`Delete ${name}?`}
      action="Delete the exchange"
      isDangerous
      isWhole
      look={look}
      run={async (answer, bound) => {
        await api('DELETE', `${place}?${bound(answer).query}`);
        say(`Deleted ${name}.`);
        go(['exchanges']);
      }}
      onClose={onClose}
    >
      <p>
        It now receives {rate(rateOf(exchange?.message_stats, 'publish_in'))} messages per second, and has{' '}
        {bindings === undefined ? '–' : plural(bindings.length, 'binding')}.
      </p>
      <p>Its bindings are deleted, too, and publishing to it will fail. Queues and their messages stay.</p>
      {usersAs('alternate') !== '' && (
        <p class="warning">
          It is the alternate exchange of {usersAs('alternate')}, whose unroutable messages it takes.
        </p>
      )}
      {usersAs('dead-letter') !== '' && (
        <p class="warning">It is the dead-letter exchange of {usersAs('dead-letter')}.</p>
      )}
      {Boolean(look.answer?.messages) && (
        <p class="warning">{plural(look.answer!.messages, 'delayed message')} will be deleted.</p>
      )}
    </BoundedDialog>
  );
}

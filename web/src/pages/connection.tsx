import { useState } from 'preact/hooks';
import { at } from '../lib/api.ts';
import { ago, bytes, count, dateTime, nodeName } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { go, href } from '../lib/route.ts';
import { clientName, measured } from '../lib/rows.ts';
import { isAdministrator, useUser } from '../lib/user.ts';
import { Figure, Heading, Mark, Outdated, Page, Waiting } from '../parts/small.tsx';
import { listed, Table } from '../parts/table.tsx';
import { CHANNEL_COLUMNS } from './channels.tsx';
import { CloseConnection } from './connection/close.tsx';
import { ConsumersOf } from './connection/consumers.tsx';

const HEIGHT_MAX = 480;

export function ConnectionPage({ name }: { readonly name: string }) {
  const user = useUser();
  const [isClosing, setClosing] = useState(false);
  const { data: row, error } = usePolled(at('connections/:connection', name));
  const { data: channels } = usePolled(at('connections/:connection/channels', name));
  if (row === undefined || error?.status === 404) {
    return (
      <Page>
        <Heading title={name} />
        {error?.status === 404 ? (
          <p class="empty">
            This client has disconnected. <a href={href(['connections'])}>All connections</a>
          </p>
        ) : (
          <Waiting error={error} />
        )}
      </Page>
    );
  }
  const { product, version, platform } = row.client_properties;
  const facts = [
    ['Address', row.name],
    ['User', row.user],
    ['Virtual host', row.vhost],
    ['Node', nodeName(row.node)],
    ['Client', [product, version, platform].filter(Boolean).join(' ')],
    ['Protocol', `${row.protocol}${row.ssl ? `, ${row.ssl_protocol ?? 'TLS'}` : ', not encrypted'}`],
    ['Heartbeat', row.timeout === 0 ? 'none' : `${row.timeout} s`],
    ['Connected', `${dateTime(row.connected_at)} (${ago(row.connected_at)})`],
  ] as const;
  return (
    <Page>
      <Heading
        title={
          <>
            <small>
              <a href={href(['connections'])}>Connections</a> /{' '}
            </small>
            {clientName(row)}
          </>
        }
        note={row.state === 'running' ? '' : <Mark kind="warning">{row.state}</Mark>}
      >
        {(isAdministrator(user) || user.name === row.user) && (
          <button type="button" onClick={() => setClosing(true)}>
            Close…
          </button>
        )}
      </Heading>
      <Outdated error={error} />
      <section class="figures" aria-label="Now">
        <Figure
          label="Received"
          value={`${bytes(measured(row.recv_oct_details))}/s`}
          note={`${bytes(row.recv_oct)} in total`}
        />
        <Figure
          label="Sent"
          value={`${bytes(measured(row.send_oct_details))}/s`}
          note={`${bytes(row.send_oct)} in total`}
        />
        <Figure label="Channels" value={count(row.channels)} />
      </section>
      <section class="panel">
        <table class="plain facts">
          <tbody>
            {facts.map(([title, value]) => (
              <tr key={title}>
                <th scope="row">{title}</th>
                <td>{value || '–'}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </section>
      <section class="panel">
        <h2>Channels</h2>
        {channels !== undefined && (
          <Table
            label="Channels"
            columns={CHANNEL_COLUMNS}
            rows={listed(channels)}
            keyOf={channel => channel.name}
            heightMax={HEIGHT_MAX}
            empty={<p>This connection has no channels.</p>}
          />
        )}
      </section>
      <ConsumersOf vhost={row.vhost} connection={name} />
      {isClosing && (
        <CloseConnection
          name={row.name}
          client={clientName(row)}
          onDone={() => go(['connections'])}
          onClose={() => setClosing(false)}
        />
      )}
    </Page>
  );
}

import type { FederationLink } from '../../../src/http-api/services.ts';
import { api, at } from '../lib/api.ts';
import type { CsvColumn } from '../lib/csv.ts';
import { dateTime } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { mayWritePolicies, useUser } from '../lib/user.ts';
import { CsvButton } from '../parts/csv-button.tsx';
import { complain } from '../parts/notices.tsx';
import { ActionsTitle, Heading, Outdated, Page, Waiting } from '../parts/small.tsx';
import { useChosenVhost, VhostChoice } from '../parts/vhosts.tsx';

const nameOf = ({ type, exchange, queue }: FederationLink): string => `${type} ${exchange ?? queue}`;

/** The HTTP API has RabbitMQ's format, in UTC: `2026-12-26 14:05:09`. */
const lastMs = (time: string): number => Date.parse(`${time.replace(' ', 'T')}Z`);

async function change(
  { vhost, upstream }: FederationLink,
  word: 'pause' | 'resume',
  reload: () => void,
): Promise<void> {
  try {
    await api('PUT', `${at('federation-upstreams/vhost/:vhost/:name', vhost, upstream)}/${word}`);
    reload();
  } catch (error) {
    complain(error);
  }
}

const COLUMNS: readonly CsvColumn<FederationLink>[] = [
  { title: 'Name', value: nameOf },
  { title: 'Virtual host', value: ({ vhost }) => vhost },
  { title: 'Upstream', value: ({ upstream }) => upstream },
  { title: 'State', value: ({ status }) => status },
  { title: 'Reason', value: ({ error }) => error },
  { title: 'Last message', value: ({ last_message: last }) => last },
  { title: 'Upstream backlog', value: ({ messages_waiting: waiting }) => waiting },
  { title: 'Received', value: ({ messages_received: received }) => received },
];

export function FederationPage() {
  const mayChange = mayWritePolicies(useUser());
  const vhost = useChosenVhost();
  const path = vhost === '' ? 'federation-links' : at('federation-links/:vhost', vhost);
  const { data, error, reload } = usePolled(path);
  return (
    <Page>
      <Heading title="Federation" note="Exchanges and queues that receive messages of other clusters">
        <VhostChoice />
      </Heading>
      <section class="panel">
        <h2>
          Links
          {data !== undefined && data.length > 0 && (
            <CsvButton name="federation-links" columns={COLUMNS} rows={() => data} isQuiet />
          )}
        </h2>
        {data === undefined ? <Waiting error={error} /> : <Outdated error={error} />}
        {data?.length === 0 && (
          <p class="empty">There are no links. A policy and an upstream create them: see docs/operate/federation.md.</p>
        )}
        {data !== undefined && data.length > 0 && (
          <table class="plain stacks">
            <thead>
              <tr>
                <th>Name</th>
                <th>Upstream</th>
                <th>State</th>
                <th>Last message</th>
                <th class="number">Upstream backlog</th>
                <th class="number">Received</th>
                <ActionsTitle />
              </tr>
            </thead>
            <tbody>
              {data.map(link => (
                <tr key={`${link.vhost} ${link.id}`}>
                  <td>
                    {nameOf(link)} {link.vhost !== '/' && <small>{link.vhost}</small>}
                  </td>
                  <td>
                    {link.upstream} <small class="value">{link.uri}</small>
                  </td>
                  <td>
                    {link.status}
                    {link.error !== undefined && <div class="value">{link.error}</div>}
                  </td>
                  <td data-title="Last message">{link.last_message && dateTime(lastMs(link.last_message))}</td>
                  <td class="number" data-title="Upstream backlog">
                    {link.messages_waiting}
                  </td>
                  <td class="number" data-title="Received">
                    {link.messages_received}
                  </td>
                  <td class="number">{mayChange && <Change link={link} reload={reload} />}</td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </section>
    </Page>
  );
}

/** All links of an upstream are paused and resumed together. */
function Change({ link, reload }: { readonly link: FederationLink; readonly reload: () => void }) {
  const isPaused = link.status === 'paused';
  return (
    <button
      type="button"
      class="quiet"
      title={`All links to ${link.upstream}`}
      onClick={() => void change(link, isPaused ? 'resume' : 'pause', reload)}
    >
      {isPaused ? 'Resume' : 'Pause'}
    </button>
  );
}

import { useState } from 'preact/hooks';
import type { Shovel } from '../../../src/http-api/services.ts';
import { at } from '../lib/api.ts';
import { usePolled } from '../lib/polled.ts';
import { mayWritePolicies, useUser } from '../lib/user.ts';
import { Count, Heading, Outdated, Page, Rate, Waiting } from '../parts/small.tsx';
import { useChosenVhost, VhostChoice } from '../parts/vhosts.tsx';
import { webhookHref } from './shovels/shovel.ts';
import { EditWebhook } from './webhooks/edit-webhook.tsx';
import { Answer, endpointsOf } from './webhooks/endpoints.tsx';
import { Source, WebhookState } from './webhooks/marks.tsx';

/** The shovels whose destinations are HTTP endpoints. */
export function WebhooksPage() {
  const mayChange = mayWritePolicies(useUser());
  const vhost = useChosenVhost();
  const {
    data: webhooks,
    error,
    reload,
  } = usePolled(vhost === '' ? 'warren/webhooks' : at('warren/webhooks/:vhost', vhost));
  const [isAdding, setAdding] = useState(false);
  return (
    <Page>
      <Heading title="Webhooks" note="They send the messages of a queue to HTTP endpoints">
        <VhostChoice />
        {mayChange && (
          <button type="button" onClick={() => setAdding(true)}>
            New webhook…
          </button>
        )}
      </Heading>
      {webhooks === undefined ? <Waiting error={error} /> : <Outdated error={error} />}
      {webhooks?.length === 0 && <p class="empty">There are no webhooks.</p>}
      {webhooks !== undefined && webhooks.length > 0 && (
        <table class="plain stacks webhooks" aria-label="Webhooks">
          <thead>
            <tr>
              <th>Name</th>
              <th>State</th>
              <th>Queue</th>
              <th>Endpoint</th>
              <th>Last answer</th>
              <th class="number">Calls/s</th>
              <th class="number">Accepted</th>
              <th class="number">Failed</th>
            </tr>
          </thead>
          <tbody>
            {webhooks.map(webhook => (
              <Row key={`${webhook.vhost} ${webhook.name}`} of={webhook} />
            ))}
          </tbody>
        </table>
      )}
      {isAdding && <EditWebhook onClose={() => setAdding(false)} onDone={reload} />}
    </Page>
  );
}

function Row({ of: webhook }: { readonly of: Shovel }) {
  const [last] = endpointsOf(webhook).toSorted((a, b) => (b.at ?? 0) - (a.at ?? 0));
  return (
    <tr>
      <td class="name">
        <a class="link" href={webhookHref(webhook)}>
          {webhook.name}
        </a>{' '}
        {webhook.vhost !== '/' && <small>{webhook.vhost}</small>}
      </td>
      <td>
        <WebhookState of={webhook} />
      </td>
      <td class="name" data-title="Queue">
        <Source of={webhook} />
      </td>
      <td class="value line">{webhook.dest_uri}</td>
      <td class="line">{last === undefined ? <span class="nothing">–</span> : <Answer of={last} />}</td>
      <td class="number whole" data-title="Calls/s">
        <Rate of={webhook.calls_per_second} />
      </td>
      <td class="number whole" data-title="Accepted">
        <Count of={webhook.forwarded} />
      </td>
      <td class="number whole" data-title="Failed">
        <Count of={webhook.failed_calls} />
      </td>
    </tr>
  );
}

import { useState } from 'preact/hooks';
import { at } from '../lib/api.ts';
import { capitalized, count, perSecond } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { href } from '../lib/route.ts';
import { mayWritePolicies, useUser } from '../lib/user.ts';
import { Figure, Heading, Outdated, Page, Waiting } from '../parts/small.tsx';
import { ShovelButtons } from './shovels/buttons.tsx';
import type { Place } from './shovels/shovel.ts';
import { EditWebhook } from './webhooks/edit-webhook.tsx';
import { Endpoints } from './webhooks/endpoints.tsx';
import { Source, WebhookState } from './webhooks/marks.tsx';
import { Secret } from './webhooks/secret.tsx';

const SINCE_START = 'Since the webhook last started';

export function WebhookPage({ vhost, name }: Place) {
  const mayChange = mayWritePolicies(useUser());
  const { data, error, reload } = usePolled(
    `${at('warren/webhooks/:vhost', vhost)}?name=${encodeURIComponent(name)}` as const,
  );
  const webhook = data?.[0];
  const [isEditing, setEditing] = useState(false);
  const title = (
    <>
      <small>
        <a href={href(['webhooks'])}>Webhooks</a> {vhost !== '/' && <>/ {vhost} </>}/{' '}
      </small>
      {name}
    </>
  );
  const isMissing = error?.status === 404 || data?.length === 0;
  if (webhook === undefined || isMissing) {
    return (
      <Page>
        <Heading title={title} />
        {isMissing ? (
          <p class="empty">
            There is no webhook of this name. It may have been removed. <a href={href(['webhooks'])}>All webhooks</a>
          </p>
        ) : (
          <Waiting error={error} />
        )}
      </Page>
    );
  }
  const { exact_state: state, reason, endpoints_resting: open = 0 } = webhook;
  return (
    <Page>
      <Heading title={title} note={<WebhookState of={webhook} />}>
        {mayChange && (
          <>
            <button type="button" onClick={() => setEditing(true)}>
              Change…
            </button>
            <ShovelButtons shovel={webhook} reload={reload} isLarge />
          </>
        )}
      </Heading>
      <Outdated error={error} />
      {state === 'paused' && <p class="warning">The webhook is paused, and calls no endpoint.</p>}
      {state !== 'paused' && reason !== undefined && open === 0 && <p class="warning">{capitalized(reason)}</p>}
      <p class="way">
        Sends each message of <Source of={webhook} /> to {webhook.dest_uri}.
      </p>
      <section class="figures" aria-label="Now">
        <Figure label="Calls" value={perSecond(webhook.calls_per_second)} />
        <Figure label="In flight" value={count(webhook.pending)} />
        <Figure label="Accepted" value={count(webhook.forwarded)} meaning={SINCE_START} />
        <Figure label="Failed calls" value={count(webhook.failed_calls)} meaning={SINCE_START} />
      </section>
      {mayChange && <Secret key={`${vhost} ${name} ${isEditing}`} webhook={webhook} />}
      <Endpoints of={webhook} />
      {isEditing && <EditWebhook webhook={webhook} onClose={() => setEditing(false)} onDone={reload} />}
    </Page>
  );
}

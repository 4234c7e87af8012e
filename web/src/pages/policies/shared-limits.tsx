import { useState } from 'preact/hooks';
import type { SharedLimit } from '../../../../src/http-api/settings.ts';
import { api, at } from '../../lib/api.ts';
import { UNKNOWN } from '../../lib/counts.ts';
import { count } from '../../lib/format.ts';
import { usePolled } from '../../lib/polled.ts';
import { href } from '../../lib/route.ts';
import { mayWritePolicies, useUser } from '../../lib/user.ts';
import { Removal } from '../../parts/removal.tsx';
import { ActionsTitle, Count, Outdated, Waiting } from '../../parts/small.tsx';
import { useAllAnswer } from '../../parts/uncounted.tsx';
import { useChosenVhost } from '../../parts/vhosts.tsx';
import { EditSharedLimit, limitBody, limitPath } from './edit-shared-limit.tsx';

/** The maximum number of waiting queues that a row names. */
const NAMED_MAX = 5;

/** Limits that queues share, with their use. */
export function SharedLimits() {
  const mayChange = mayWritePolicies(useUser());
  const vhost = useChosenVhost();
  const path = vhost === '' ? 'warren/shared-limits' : at('warren/shared-limits/:vhost', vhost);
  const { data, error, reload } = usePolled(path);
  const allAnswer = useAllAnswer();
  const [isAdding, setAdding] = useState(false);
  return (
    <section class="panel" aria-label="Shared limits">
      <h2>
        Shared limits
        {mayChange && (
          <button type="button" class="quiet" aria-label="New shared limit" onClick={() => setAdding(true)}>
            New…
          </button>
        )}
      </h2>
      <p class="note">Each applies to all queues together whose policy or argument names it.</p>
      {data === undefined ? <Waiting error={error} /> : <Outdated error={error} />}
      {data?.length === 0 && <p class="empty">None yet.</p>}
      {data !== undefined && data.length > 0 && (
        <table class="plain stacks">
          <thead>
            <tr>
              <th>Name</th>
              <th>Waiting queues</th>
              <th class="number">Per second</th>
              <th class="number">In flight</th>
              <th class="number">Consumers</th>
              <ActionsTitle />
            </tr>
          </thead>
          <tbody>
            {data.map(limit => (
              <tr key={`${limit.vhost} ${limit.name}`}>
                <td>
                  {limit.name} {limit.vhost !== '/' && <small>{limit.vhost}</small>}
                </td>
                <td data-title="Waiting queues">
                  <WaitingQueues of={limit} />
                </td>
                <td class="number" data-title="Per second">
                  {limit.per_second === null ? <span class="nothing">no limit</span> : `at most ${limit.per_second}`}
                </td>
                <td class="number" data-title="In flight">
                  {count(allAnswer ? limit.running : UNKNOWN)}
                  {limit.at_once !== null && ` of ${count(limit.at_once)}`}
                </td>
                <td class="number" data-title="Consumers">
                  <Count of={allAnswer ? limit.workers : UNKNOWN} />
                </td>
                <td class="number">{mayChange && <Buttons limit={limit} reload={reload} />}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {isAdding && <EditSharedLimit onClose={() => setAdding(false)} onDone={reload} />}
    </section>
  );
}

function WaitingQueues({ of: { vhost, queues } }: { readonly of: SharedLimit }) {
  const waiting = queues.filter(one => one.waiting);
  if (waiting.length === 0) return <span class="nothing">–</span>;
  return (
    <>
      {waiting.slice(0, NAMED_MAX).map(({ queue }, i) => (
        <span key={queue}>
          {i > 0 && ', '}
          <a class="link" href={href(['queues', vhost, queue])}>
            {queue}
          </a>
        </span>
      ))}
      {waiting.length > NAMED_MAX && ` and ${count(waiting.length - NAMED_MAX)} more`}
    </>
  );
}

function Buttons({ limit, reload }: { readonly limit: SharedLimit; readonly reload: () => void }) {
  const [opened, setOpened] = useState<'edit' | 'remove' | undefined>();
  const dialog = { onClose: () => setOpened(undefined), onDone: reload };
  return (
    <>
      <button type="button" class="quiet" onClick={() => setOpened('edit')}>
        Change…
      </button>
      <button type="button" class="quiet" onClick={() => setOpened('remove')}>
        Remove…
      </button>
      {opened === 'edit' && <EditSharedLimit limit={limit} {...dialog} />}
      {opened === 'remove' && (
        <Removal
          title={`Remove the shared limit ${limit.name}?`}
          remove={() => api('DELETE', limitPath(limit))}
          done={`Removed the shared limit ${limit.name}.`}
          restore={() => api('PUT', limitPath(limit), limitBody(limit))}
          {...dialog}
        >
          <p>A limit cannot be removed while a policy or a queue names it.</p>
        </Removal>
      )}
    </>
  );
}

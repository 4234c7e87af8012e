import { at } from '../../lib/api.ts';
import type { QueueRow } from '../../lib/counts.ts';
import { usePolled } from '../../lib/polled.ts';
import { href } from '../../lib/route.ts';
import { Mark, Waiting } from '../../parts/small.tsx';
import { givenText } from '../policies/setting-text.ts';
import { useQueueArguments } from '../queues/argument-fields.tsx';

/** The effective settings of a queue, with the argument or policy that sets each. */
export function Settings({ queue }: { readonly queue: QueueRow }) {
  const { data, error } = usePolled(at('warren/queues/:vhost/:queue/settings', queue.vhost, queue.name));
  const given = Object.entries(queue.arguments);
  const known = useQueueArguments(queue.type === 'stream' ? 'streams' : 'queues');
  const shown = (name: string, value: unknown): string => givenText(known, name, value);
  return (
    <section class="columns">
      <section class="panel">
        <h2>Effective settings</h2>
        {data === undefined && <Waiting error={error} />}
        {data?.length === 0 && <p class="empty">No limits and no special settings.</p>}
        {data !== undefined && data.length > 0 && (
          <table class="plain">
            <thead>
              <tr>
                <th>Setting</th>
                <th>Value</th>
                <th>From</th>
              </tr>
            </thead>
            <tbody>
              {data.map(({ setting, value, source, policy, no_effect, overrides = [] }) => (
                <tr key={setting}>
                  <td>{setting}</td>
                  <td class="value">{shown(setting, value)}</td>
                  <td>
                    {source} {policy && <a href={href(['policies'])}>{policy}</a>}
                    {no_effect && (
                      <div>
                        <Mark kind="warning">no effect</Mark> {no_effect}
                      </div>
                    )}
                    {overrides.map(other => (
                      <div key={`${other.source} ${other.policy}`} class="note">
                        overrides {shown(setting, other.value)} of {other.source} {other.policy}
                      </div>
                    ))}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </section>
      <section class="panel">
        <h2>Declared with</h2>
        <table class="plain">
          <tbody>
            <tr>
              <td>durable</td>
              <td class="value">{String(queue.durable)}</td>
            </tr>
            {given.map(([name, value]) => (
              <tr key={name}>
                <td>{name}</td>
                <td class="value">{shown(name, value)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </section>
    </section>
  );
}

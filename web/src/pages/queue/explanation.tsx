import { at } from '../../lib/api.ts';
import { count, withDates } from '../../lib/format.ts';
import { usePolled } from '../../lib/polled.ts';
import { SharedLimitWait } from './shared-limit-wait.tsx';

/** Reasons about which `Why` or `SharedLimitWait` says more. */
const TOLD: ReadonlySet<string> = new Set(['none', 'consumers', 'rate', 'shared-limit']);

/** Why messages of the queue wait, and why each of its consumers gets none. */
export function Explanation({ vhost, name }: { readonly vhost: string; readonly name: string }) {
  const { data = [] } = usePolled(at('warren/queues/:vhost/:queue/explanation', vhost, name));
  const consumers = data.filter(({ of }) => of === 'consumer');
  const messages = data.filter(({ of, reason }) => of === 'messages' && !TOLD.has(reason));
  const limited = data.find(({ of, reason }) => of === 'messages' && reason === 'shared-limit');
  return (
    <>
      <SharedLimitWait vhost={vhost} queue={name} messages={limited?.messages} />
      {messages.map(({ text, reason, messages: waiting }) => (
        <p key={text} class={reason === 'delay' ? 'note' : 'warning'}>
          {waiting === undefined
            ? 'All messages wait'
            : `${reason === 'delay' ? 'Not due yet' : 'Waiting messages'} (${count(waiting)})`}
          : {withDates(text)}.
        </p>
      ))}
      {consumers.length > 0 && (
        <details class="note">
          <summary>Why consumers get no messages</summary>
          <ul>
            {consumers.map(({ text, consumer_tag: tag, client_name: client, connection_name: connection }) => (
              <li key={`${connection} ${tag} ${text}`}>
                {client ?? connection ?? tag}: {withDates(text)}
              </li>
            ))}
          </ul>
        </details>
      )}
    </>
  );
}

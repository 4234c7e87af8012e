import { at } from '../../lib/api.ts';
import { count, withDates } from '../../lib/format.ts';
import { usePolled } from '../../lib/polled.ts';
import { SharedLimitWait } from './shared-limit-wait.tsx';

/** The reasons for waiting that this component omits, because the components `Why` and `SharedLimitWait` explain them in more detail. */
const TOLD: ReadonlySet<string> = new Set(['none', 'consumers', 'rate', 'shared-limit']);

/**
 * Normal reasons why a consumer gets no message now. If all consumers have such reasons, the list "Why consumers get no messages" is
 * hidden. A consumer that hangs with a full prefetch window is reported by the component `Why` instead.
 */
const HEALTHY: ReadonlySet<string> = new Set([
  'none',
  'next',
  'prefetch',
  'shared-prefetch',
  'credit',
  'priority',
  'single-active',
]);

const TITLES: Readonly<Record<string, string>> = { delay: 'Not due yet', 'on-hold': 'On hold' };

interface ExplanationProps {
  readonly vhost: string;
  readonly name: string;
  /** Whether to warn if the queue has no consumer. False for a dead-letter queue, which normally has none. */
  readonly needsConsumer: boolean;
  /** Whether the page already shows the counts of delayed jobs. If so, this component omits its note about delayed messages. */
  readonly showsDelays: boolean;
}

/** Why messages of the queue wait, and why each of its consumers gets none. */
export function Explanation({ vhost, name, needsConsumer, showsDelays }: ExplanationProps) {
  const { data = [] } = usePolled(at('warren/queues/:vhost/:queue/explanation', vhost, name));
  const consumers = data.filter(({ of }) => of === 'consumer');
  const isSaid = (reason: string): boolean =>
    reason === 'no-consumer' ? needsConsumer : reason === 'delay' ? !showsDelays : !TOLD.has(reason);
  const messages = data.filter(({ of, reason }) => of === 'messages' && isSaid(reason));
  const limited = data.find(({ of, reason }) => of === 'messages' && reason === 'shared-limit');
  return (
    <>
      <SharedLimitWait vhost={vhost} queue={name} messages={limited?.messages} />
      {messages.map(({ text, reason, messages: waiting }) => (
        <p key={text} class={reason === 'delay' ? 'note' : 'warning'}>
          {waiting === undefined ? 'All messages wait' : `${TITLES[reason] ?? 'Waiting messages'} (${count(waiting)})`}:{' '}
          {withDates(text)}.
        </p>
      ))}
      {consumers.some(({ reason }) => !HEALTHY.has(reason)) && (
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

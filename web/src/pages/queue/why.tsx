import { useContext } from 'preact/hooks';
import type { HolderRow } from '../../../../src/http-api/clients.ts';
import type { QueueConsumer } from '../../../../src/http-api/queues.ts';
import { now } from '../../lib/clock.ts';
import { amountOf, isSome, type QueueDetails } from '../../lib/counts.ts';
import { count, duration, perSecond, plural } from '../../lib/format.ts';
import { href } from '../../lib/route.ts';
import { measured, rateOf } from '../../lib/rows.ts';
import { IsJobQueue } from './job-figures.tsx';

/** The time after which a consumer with a full prefetch counts as slow. */
const STUCK_MS = 10_000;
/** The time after which a client that holds a message may hang. */
const HUNG_MS = 60_000;

const heldMs = ({ unacknowledged_since: since }: HolderRow): number =>
  since === undefined ? 0 : now() - Date.parse(since);

/** Whether the consumer gets no message before it has acknowledged one. */
const isFull = ({ prefetch_count: prefetch, messages_unacknowledged: held, holds_suspect: isAlone }: QueueConsumer) =>
  isAlone === true || (prefetch > 0 && held >= prefetch);

const Client = ({ of }: { readonly of: HolderRow }) => {
  const { connection_name: connection, name, user_provided_name: own } = of.channel_details;
  return <a href={href(['connections', connection])}>{own ?? name}</a>;
};

/** The number of messages that a client holds. */
const Held = ({ of }: { readonly of: HolderRow }) => (
  <>{plural(of.messages_unacknowledged, useContext(IsJobQueue) ? 'running job' : 'unacknowledged message')}</>
);

interface WhyProps {
  readonly queue: QueueDetails;
  /** Opens a dialog for another rate. Undefined if the user may not set it. */
  readonly onRate: (() => void) | undefined;
}

/** The reasons for which messages wait, as far as the numbers of the queue show them. */
export function Why({ queue, onRate }: WhyProps) {
  if (queue.state === 'down') return null;
  const getters = queue.getter_details.filter(getter => heldMs(getter) >= STUCK_MS);
  const resting = queue.consumer_details.filter(({ rests_until: until }) => until !== undefined);
  return (
    <>
      <Reason queue={queue} onRate={onRate} />
      {queue.consumers_on_trial !== undefined && (
        <p class="warning">
          The circuit is half-open for {count(queue.consumers_on_trial)} of{' '}
          {plural(amountOf(queue, 'consumers'), 'consumer')}. A consumer that fails while others succeed gets one probe
          at a time. The <a href={href([])}>overview</a> lists the clients.
        </p>
      )}
      {resting.map(consumer => (
        <Suspension key={`${consumer.channel_details.name} ${consumer.consumer_tag}`} consumer={consumer} />
      ))}
      {getters.map(getter => (
        <p key={getter.channel_details.name} class="warning">
          <Client of={getter} /> holds <Held of={getter} /> from basic.get, the oldest for {duration(heldMs(getter))}.
        </p>
      ))}
    </>
  );
}

/** Says that a client gets no messages, and how to end this. */
export const Suspension = ({ consumer }: { readonly consumer: QueueConsumer }) => (
  <p class="note">
    <Client of={consumer} /> is suspended by an administrator for another{' '}
    {duration(Date.parse(consumer.rests_until!) - now())}. To resume it now, close its connection without “Suspend
    deliveries to this client”.
  </p>
);

function Reason({ queue, onRate }: WhyProps) {
  const { messages_behind: behind, state } = queue;
  const [ready, consumers] = [amountOf(queue, 'messages_ready'), amountOf(queue, 'consumers')] as const;
  const working = queue.consumer_details.filter(({ active }) => active);
  const [slowest] = working.toSorted((a, b) => heldMs(b) - heldMs(a));
  if (isSome(ready)) {
    // `Explanation` names these reasons.
    if (state === 'paused' || behind === ready || consumers === 0 || queue.circuit_open_since !== undefined)
      return null;
    if (queue.rate_limited_until !== undefined) {
      return (
        <p class="warning">
          Deliveries are rate-limited to {queue.rate_limit}/s.{' '}
          {onRate !== undefined && (
            <button type="button" class="quiet" onClick={onRate}>
              Change the limit…
            </button>
          )}
        </p>
      );
    }
    if (slowest !== undefined && working.every(isFull) && heldMs(slowest) >= STUCK_MS) {
      return <Full slowest={slowest} isOnly={working.length === 1} />;
    }
  }
  if (slowest !== undefined && heldMs(slowest) >= HUNG_MS) {
    return (
      <p class="warning">
        <Client of={slowest} /> holds <Held of={slowest} />, the oldest for {duration(heldMs(slowest))}.
      </p>
    );
  }
  return ready === 0 ? null : <Growth of={queue} />;
}

function Full({ slowest, isOnly }: { readonly slowest: QueueConsumer; readonly isOnly: boolean }) {
  const one = useContext(IsJobQueue) ? 'a running job' : 'an unacknowledged message';
  if (slowest.holds_suspect) {
    return (
      <p class="warning">
        <Client of={slowest} /> has held a possible poison message for {duration(heldMs(slowest))}. Earlier consumers
        disconnected while they held it, so the client gets no other message until it acknowledges this one.
      </p>
    );
  }
  return (
    <p class="warning">
      {isOnly ? 'The consumer is at its prefetch limit' : 'All consumers are at their prefetch limit'}:{' '}
      <Client of={slowest} /> has held {one} for {duration(heldMs(slowest))}.
    </p>
  );
}

function Growth({ of: queue }: { readonly of: QueueDetails }) {
  const { messages_details: growth, message_stats: stats } = queue;
  const change = growth && measured(growth);
  if (change === undefined || change <= 0) return null;
  return (
    <p class="warning">
      Backlog {count(amountOf(queue, 'messages_ready'))}, growing by {perSecond(change)} (in{' '}
      {perSecond(rateOf(stats, 'publish'))}, out {perSecond(rateOf(stats, 'deliver_get'))}).
    </p>
  );
}

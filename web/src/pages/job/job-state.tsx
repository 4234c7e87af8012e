import type { JobState } from '../../../../src/http-api/jobs.ts';
import type { FoundMessage } from '../../../../src/http-api/messages.ts';
import { now } from '../../lib/clock.ts';
import { capitalized, dateTime, duration, plural, runtime } from '../../lib/format.ts';
import { isRetry, lastReasonOf, REASONS, withoutRetryNote } from '../queue/message.ts';

/** Returns the state to display for a job: a tab's name, such as `retrying`, or an end such as `cancelled`. Undefined if unknown. */
export function stateOf(status: JobState | undefined, message: FoundMessage | undefined): string | undefined {
  if (status !== undefined)
    return status.state !== 'delayed' ? status.state : status.attempts > 0 ? 'retrying' : 'scheduled';
  if (message === undefined || message.in === 'past') return undefined;
  if (message.in === 'failed' || message.on_hold) return 'failed';
  if (message.state !== 'resting') return message.state === 'unacked' ? 'running' : 'waiting';
  return message.redelivered || message.last_failure !== undefined || isRetry(message) ? 'retrying' : 'scheduled';
}

function detailOf(state: string, status: JobState | undefined, message: FoundMessage | undefined): string {
  const { attempts = 0, worker, since, until = message?.rests_until, took_ms: tookMs, cause = '' } = status ?? {};
  const endedAt = status?.at ?? message?.died?.at;
  const next = until === undefined ? '' : `in ${duration(until - now())}, on ${dateTime(until)}`;
  switch (state) {
    case 'waiting':
      return 'It runs when a worker is free.';
    case 'scheduled':
      return `It runs ${next}.`;
    case 'retrying':
      return `${attempts > 0 ? `Attempt ${attempts + 1}` : 'The next attempt'} runs ${next}.`;
    case 'running': {
      const which = attempts > 0 ? `Attempt ${attempts}` : 'It';
      const cancelled = status?.cancelled ? ' It is cancelled, and will not be retried.' : '';
      return `${which} ${since === undefined ? 'runs' : `has run for ${duration(now() - since)}`}${worker ? ` at ${worker}` : ''}.${cancelled}`;
    }
    default: {
      const facts = [
        endedAt !== undefined && `on ${dateTime(endedAt)}`,
        attempts > 0 && `after ${plural(attempts, 'attempt')}`,
        state === 'done' && tookMs !== undefined && `in ${runtime(tookMs)}`,
        cause !== 'rejected' && REASONS[cause],
      ].filter(Boolean);
      return facts.length === 0 ? '' : `${capitalized(facts.join(', '))}.`;
    }
  }
}

interface StateProps {
  readonly status: JobState | undefined;
  readonly message: FoundMessage | undefined;
}

/** A coloured banner with the state of a job and the reason of its last failure. */
export function StateBanner({ status, message }: StateProps) {
  const state = stateOf(status, message);
  if (state === undefined) return null;
  // Until the job has ended (`status.at`), take the reason from its last failed attempt, the only record with the exact text.
  const lastAttempt = status?.at === undefined ? status?.failed_attempts?.at(-1) : undefined;
  const said = lastAttempt?.reason ?? status?.reason ?? (message && lastReasonOf(message));
  const reason = state === 'done' ? undefined : said && withoutRetryNote(said);
  return (
    <section class={`job-state is-${state}`} aria-label="State">
      <p>
        <b>{state === 'purged' ? 'Deleted' : capitalized(state)}</b> {detailOf(state, status, message)}
      </p>
      {reason && <p class="reason">{reason}</p>}
    </section>
  );
}

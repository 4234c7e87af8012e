import type { Shovel } from '../../../../src/http-api/services.ts';
import { ago, count, dateTime } from '../../lib/format.ts';
import { Mark } from '../../parts/small.tsx';

interface Endpoint {
  readonly endpoint: string;
  readonly answer: string;
  readonly accepted: boolean;
  /** The time of the last call. Undefined if the node has forgotten it. */
  readonly at?: number;
  /** The time since which its circuit is open. */
  readonly openSince?: number | undefined;
}

/** Lists endpoints with an open circuit first, then other failing ones. Several URLs can have one name. */
export function endpointsOf({ resting = [], last_answers: answers = [] }: Shovel): readonly Endpoint[] {
  const all = new Map<string, Endpoint>(answers.map(one => [one.endpoint, one]));
  for (const { endpoint, since, reason } of resting.toReversed()) {
    const last = all.get(endpoint);
    const failure = last?.accepted === false ? last : { endpoint, answer: reason, accepted: false };
    all.set(endpoint, { ...failure, openSince: since });
  }
  const rank = ({ openSince, accepted }: Endpoint): number => (openSince !== undefined ? 0 : accepted ? 2 : 1);
  return [...all.values()].sort((a, b) => rank(a) - rank(b) || a.endpoint.localeCompare(b.endpoint));
}

export const Answer = ({ of: { accepted, answer } }: { readonly of: Endpoint }) => (
  <>
    <span class={accepted ? 'dot good' : 'dot bad'} /> {answer}
  </>
);

function emptyText({ exact_state: state, last_answers: answers }: Shovel): string {
  if (state === 'paused' || state === 'starting') return 'The webhook does not run, so it has no answers.';
  return answers === undefined
    ? 'The answers are shown only to users who may read the queue.'
    : 'No endpoint has been called since the webhook started.';
}

/** The endpoints of a webhook with their last answers. */
export function Endpoints({ of: webhook }: { readonly of: Shovel }) {
  const endpoints = endpointsOf(webhook);
  const unlisted = (webhook.endpoints_resting ?? 0) - (webhook.resting?.length ?? 0);
  return (
    <section class="panel" aria-label="Endpoints">
      <h2>Endpoints</h2>
      {endpoints.length === 0 ? (
        <p class="empty">{emptyText(webhook)}</p>
      ) : (
        <>
          <p class="note">
            The most recently called endpoints. Paths are not shown, because they can be secret. While its circuit is
            open, an endpoint gets only probes.
            {unlisted > 0 && ` Open circuits that are not listed: ${count(unlisted)}.`}
          </p>
          <table class="plain stacks webhooks">
            <thead>
              <tr>
                <th>Endpoint</th>
                <th>Last answer</th>
                <th>Called</th>
                <th>Circuit</th>
              </tr>
            </thead>
            <tbody>
              {endpoints.map(one => (
                <tr key={one.endpoint}>
                  <td class="value">{one.endpoint}</td>
                  <td class="line">
                    <Answer of={one} />
                  </td>
                  <td class="whole" data-title="Called">
                    {one.at === undefined ? (
                      <span class="nothing">–</span>
                    ) : (
                      <span title={dateTime(one.at)}>{ago(one.at)}</span>
                    )}
                  </td>
                  <td class="whole" data-title="Circuit">
                    {one.openSince === undefined ? (
                      'closed'
                    ) : (
                      <Mark kind="bad">open since {dateTime(one.openSince)}</Mark>
                    )}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </>
      )}
    </section>
  );
}

import { type FoundProblem, failureIn, timeText } from '../../broker/operators/problem.ts';
import type { ShovelRow } from '../../broker/operators/shovel-row.ts';

/** Shorter backoffs are no problem. */
const BACKOFF_MS = 60_000;

/** A problem of a shovel with an HTTP endpoint. */
export interface WebhookProblem extends Pick<ShovelRow, 'vhost' | 'name'> {
  readonly kind: 'resting' | 'kept';
  readonly sinceMs: number;
  /** The number of endpoints that back off. */
  readonly count: number;
  /** The endpoint that has backed off longest, or the queue that keeps messages. */
  readonly place: string;
  readonly reason: string | undefined;
  /** The queue whose messages the answer of an endpoint may quote. */
  readonly queue?: string | undefined;
  readonly queueVhost?: string | undefined;
}

/** Returns at most `max` problems of the shovels of this node. */
export function webhookProblems(shovels: readonly ShovelRow[], nowMs: number, max: number): WebhookProblem[] {
  const found = shovels.flatMap(({ vhost, name, reason, sinceMs, push }): WebhookProblem[] => {
    if (push === undefined) return [];
    const { restingCount: count, queue, queueVhost } = push;
    const about = { vhost, name, sinceMs, reason, count, place: '', queue, queueVhost };
    const [first] = push.resting;
    const isBackingOff = first !== undefined && nowMs - first.sinceMs > BACKOFF_MS;
    return [
      ...(isBackingOff ? [{ ...about, ...first, kind: 'resting' as const, place: first.endpoint }] : []),
      ...(push.keeper === undefined
        ? []
        : [{ ...about, kind: 'kept' as const, place: push.keeper, reason: push.keptReason }]),
    ];
  });
  return found.slice(0, max);
}

export function describeWebhookProblem(webhook: WebhookProblem): FoundProblem {
  const { vhost, name, kind, sinceMs, count, place, reason, queue, queueVhost = vhost } = webhook;
  const about = { kind: 'shovel', vhost, name } as const;
  if (kind === 'kept') {
    return {
      level: 'warning',
      text: `queue ${place} keeps messages of shovel ${name} that no endpoint accepts, because it has no dead-letter exchange`,
      ...failureIn({ vhost: queueVhost, queues: [place] }, 'last', reason),
      next: 'set dead-letter-exchange in a policy; until then, each of them is tried every 5 minutes',
      about: { kind: 'queue', vhost: queueVhost, name: place },
    };
  }
  const endpoints = count === 1 ? `${place} has` : `${place}, and ${count - 1} more have`;
  return {
    level: 'warning',
    text: `shovel ${name}: ${endpoints} not worked since ${timeText(sinceMs)}`,
    ...failureIn({ vhost: queueVhost, queues: queue === undefined ? [] : [queue] }, 'last', reason),
    next: 'check the endpoint; the shovel tries it at least every 5 minutes, and resumes automatically',
    about,
    atMs: sinceMs,
  };
}

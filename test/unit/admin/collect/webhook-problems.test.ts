import { expect, it } from 'vitest';
import { describeWebhookProblem, webhookProblems } from '../../../../src/admin/collect/webhook-problems.ts';

it('the answers in problems belong to the virtual host of the queue, not to that of the shovel', () => {
  const resting = [{ endpoint: 'https://a.example', sinceMs: 0, reason: '500' }];
  const push = {
    callsPerSecond: 0,
    resting,
    failedCalls: 1,
    restingCount: 1,
    queue: 'q',
    queueVhost: 'far',
    keeper: 'q',
    keptReason: '410',
  };
  const progress = { sinceMs: 0, sourceUri: '', destinationUri: '', forwarded: 0, pending: 0, reason: undefined };
  const found = webhookProblems(
    [{ vhost: 'near', name: 's', consent: '', state: 'blocked', ...progress, push }],
    100_000,
    20,
  );
  expect(found.map(describeWebhookProblem)).toMatchObject([
    { about: { kind: 'shovel', vhost: 'near' }, failure: { vhost: 'far' } },
    { about: { kind: 'queue', vhost: 'far' }, failure: { vhost: 'far' } },
  ]);
});

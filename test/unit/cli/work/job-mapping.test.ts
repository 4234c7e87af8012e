import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { failureOf, withOwnDefaults } from '../../../../src/cli/work/job-mapping.ts';
import { Hold, type Holder } from '../../../../src/client/consuming/hold.ts';
import { Message } from '../../../../src/client/consuming/message.ts';
import { toFields } from '../../../../src/client/values/fields.ts';
import { DeliverySchema, FailureRulesSchema } from '../../../../src/gen/warren/v1/broker_pb.ts';

const PLAIN = create(FailureRulesSchema);
const JOBS = create(FailureRulesSchema, { hasDeadLetterExchange: true, hasRetryDelay: true });
const ONCE = { 'x-warren-attempts': 1 };

it.each([
  ['keeps a rejected job that its queue would delete', 'reject', 0, {}, PLAIN, 'release', 300_000],
  ['keeps a job at the limit of such a queue', 'retry', 2, {}, PLAIN, 'release', 300_000],
  ['keeps each job if the queue is unknown', 'retry', 0, {}, undefined, 'release', 300_000],
  ['counts the single attempt of a job that is kept', 'reject', 0, ONCE, PLAIN, 'retry', 300_000],
  ['counts no attempt that would delete the job', 'retry', 2, { 'x-warren-attempts': 3 }, PLAIN, 'release', 300_000],
  ['doubles the default delay', 'retry', 1, {}, PLAIN, 'retry', 10_000],
  ['prefers the delay of the job', 'retry', 1, { 'x-warren-retry-after-ms': 100 }, PLAIN, 'retry', 200],
  ['leaves the delay and the limit to a job queue', 'retry', 2, {}, JOBS, 'retry', 0],
  ['rejects a job after its own attempts', 'retry', 0, ONCE, JOBS, 'reject', 0],
] as const)('for a node that applies no defaults, %s', (_, how, failures, headers, rules, expected, longestMs) => {
  const delivery = create(DeliverySchema, { message: { headers: toFields(headers) }, deliveryCount: failures });
  const job = new Message(delivery, new Hold({} as Holder, delivery, 0), () => {});
  const settled = withOwnDefaults(job, failureOf(how, 'down'), { rules, maxAttempts: rules && 3 });
  expect(settled.how).toBe(expected);
  expect(settled.pauseMs).toBeLessThanOrEqual(longestMs);
  expect(settled.pauseMs).toBeGreaterThanOrEqual(0.75 * longestMs);
});

import { beforeEach, expect, it } from 'vitest';
import { upgradeBreaks } from '../../../../src/admin/diagnostics/upgrade-breaks.ts';
import { QueueSettings } from '../../../../src/broker/gateway/queue-settings.ts';
import { JOB_SETTINGS } from '../../../../src/broker/policies/parameter-records.ts';
import { Parameters } from '../../../../src/broker/policies/parameters.ts';
import type { Policy } from '../../../../src/broker/policies/policy.ts';
import { Router } from '../../../../src/broker/routing/router.ts';
import type { Topology } from '../../../../src/broker/topology/topology.ts';
import { SeededRandom } from '../../../../src/lib/random.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { declareQueueIn, emptyTopology } from '../../../harness/broker/metadata.ts';
import { policySet } from '../../../harness/broker/policy-commands.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

let version: number;
let parameters: Parameters;
let topology: Topology;

const store = (component: string, name: string, value: object) =>
  parameters.apply({ kind: 'set-parameter', vhost: '/', component, name, value: JSON.stringify(value) });
const setPolicy = (pattern: string, definition: Policy['definition']) =>
  parameters.apply(policySet('policy', definition, { pattern }));

async function found(): Promise<string[]> {
  const settings = new QueueSettings(parameters, () => version);
  const gateway = { version, parameters, topology, settings, router: new Router(topology, new SeededRandom(1)) };
  const problems = await upgradeBreaks({ gateway, clock: new ManualClock(), nextTurn: async () => {} });
  return problems.map(({ text }) => text.replace(' when the upgrade is finished,', ''));
}

beforeEach(() => {
  version = VERSIONS.v1_1_0;
  parameters = new Parameters({ beforeParameterChange: () => {}, beforePolicyChange: () => {} }, () => version);
  ({ topology } = emptyTopology());
  for (const name of ['mails', 'events', 'reports', 'reports.failed']) declareQueueIn(topology, name);
  store(JOB_SETTINGS, 'reports', {});
});

it('finds nothing in queues, schedules and shovels that keep their behaviour', async () => {
  setPolicy('^(mails|reports.failed)$', { 'max-length': 5, 'message-ttl': 1_000, overflow: 'drop-head' });
  store(JOB_SETTINGS, 'reports', { 'max-length': 10, 'circuit-breaker': 3 });
  store('schedule', 'nightly', { every: '1h', key: 'reports' });
  store('schedule', 'plain', { every: '1h', key: 'mails', properties: { message_id: 'tick' } });
  store('shovel', 'queue', { 'src-uri': 'amqp://other', 'src-queue': 'a', 'dest-uri': 'amqp://', 'dest-queue': 'b' });
  store('shovel', 'here', { 'src-uri': 'amqp://', 'src-exchange': 'a', 'dest-uri': 'amqp://other', 'dest-queue': 'b' });
  expect(await found()).toEqual([]);
});

it('names the queues that will keep messages at their delivery limit, until their step is taken', async () => {
  setPolicy('^(mails|events)$', { 'delivery-limit': 3 });
  expect(await found()).toEqual([expect.stringMatching(/^queues events, mails: a message at its delivery limit/)]);
  declareQueueIn(topology, 'events.failed');
  expect(await found()).toEqual([expect.stringMatching(/^queue mails: /)]);
  setPolicy('^(mails|events)$', { 'delivery-limit': 3, 'dead-letter-strategy': 'at-most-once' });
  expect(await found()).toEqual([]);
});

it('names a job queue that will refuse jobs, and the queue of its failed jobs, which loses the limit', async () => {
  setPolicy('^reports', { 'max-length': 100 });
  expect(await found()).toEqual([
    expect.stringMatching(/^queue reports: the length limit refuses new jobs/),
    expect.stringMatching(/^queue reports.failed: a policy that matches a job queue no longer removes/),
  ]);
  setPolicy('^reports$', { 'max-length': 100, overflow: 'drop-head' });
  expect(await found()).toEqual([]);
});

it('names a queue with a circuit breaker and a single attempt, until the upgrade is finished', async () => {
  store(JOB_SETTINGS, 'reports', { 'delivery-limit': 0, 'circuit-breaker': 3 });
  expect(await found()).toEqual([expect.stringMatching(/^queue reports: the circuit breaker no longer repeats/)]);
  version = VERSIONS.v2_0_0;
  expect(await found()).toEqual([]);
});

it('names a schedule with a message id for a job queue, and a shovel from an exchange of another broker', async () => {
  store('schedule', 'nightly', { every: '1h', key: 'reports', properties: { message_id: 'report' } });
  store('shovel', 'in', { 'src-uri': 'amqp://other', 'src-exchange': 'a', 'dest-uri': 'amqp://', 'dest-queue': 'b' });
  expect((await found()).sort()).toEqual([
    expect.stringMatching(/^schedule nightly: the message id becomes the key of each run/),
    expect.stringMatching(/^shovel in: a durable queue on the other broker/),
  ]);
});

it('names a schedule with an unknown zone', async () => {
  store('schedule', 'known', { every: '1h', key: 'mails', zone: 'Europe/Berlin' });
  store('schedule', 'hourly', { every: '1h', key: 'mails', zone: 'Europe/Berln' });
  expect(await found()).toEqual([expect.stringMatching(/^schedule hourly: a program that sets it again is refused/)]);
});

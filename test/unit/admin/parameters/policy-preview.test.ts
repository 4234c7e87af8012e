import { beforeEach, expect, it } from 'vitest';
import type { PolicyChange } from '../../../../src/admin/parameters/policy-change.ts';
import { PolicyPreviews, withinShown } from '../../../../src/admin/parameters/policy-preview.ts';
import { tableFromJson } from '../../../../src/broker/records/json-arguments.ts';
import { type LocalManagement, localManagement } from '../../../harness/broker/management.ts';
import { declareQueueIn } from '../../../harness/broker/metadata.ts';
import { policySet } from '../../../harness/broker/policy-commands.ts';

const ADDITIVE = { component: 'additive_policy' } as const;
const ADD_INSTEAD = 'an additive policy would apply in addition';

let local: LocalManagement;

const queue = (name: string, given: object = {}, durable = true) =>
  declareQueueIn(local.gateway.topology, name, { durable, arguments: tableFromJson(given) });

beforeEach(() => {
  local = localManagement();
  queue('jobs');
});

type Policy = Parameters<typeof policySet>;
const set = (...policy: Policy) => local.gateway.parameters.apply(policySet(...policy));
const change = (...policy: Policy) => policySet(...policy) as PolicyChange;
const removal = (name: string): PolicyChange => ({ vhost: '/', component: 'policy', name });
const told = (...changes: PolicyChange[]) => local.management.policyPreviews.warningsOf(changes);
const warnings = async (...changes: PolicyChange[]) => (await told(...changes)).warnings;

it('names the data and the settings that a displaced policy takes with it', async () => {
  set('tasks', { track: '7D', 'history-max-age': '7D', 'dead-letter-exchange': 'failed' });
  expect(await told(change('deploys', { 'release-start': 5 }))).toMatchObject({
    deletesData: true,
    warnings: [
      "the history of queue 'jobs' is deleted",
      "the job states of queue 'jobs' are deleted",
      "rejected and expired messages of queue 'jobs' are lost from now on",
      `queue 'jobs' loses track, history-max-age and dead-letter-exchange of policy 'tasks', which policy 'deploys' displaces; ${ADD_INSTEAD}`,
    ],
  });
  expect(await told(change('deploys', { 'release-start': 5 }, ADDITIVE))).toMatchObject({
    deletesData: false,
    warnings: [],
  });
});

it.each(['policy', 'additive_policy', 'operator_policy'] as const)(
  'has no warning for NAME.failed if a %s limits its job queue',
  async component => {
    queue('jobs.failed');
    local.gateway.parameters.apply({
      kind: 'set-parameter',
      vhost: '/',
      component: 'job-settings',
      name: 'jobs',
      value: '{}',
    });
    const limits = { 'max-length': 10, 'message-ttl': 5, overflow: 'reject-publish' };
    const { deletesData, warnings: all } = await told(change('p', limits, { component, pattern: '^jobs' }));
    expect([deletesData, all.filter(text => text.includes('jobs.failed'))]).toEqual([false, []]);
  },
);

it.each([
  [{ track: '7D' }, { track: '1h' }, "the job states of queue 'jobs' are deleted beyond their new limit"],
  [
    { 'history-max-age': '7D' },
    { 'history-max-age': '1h' },
    "the history of queue 'jobs' is deleted beyond its new limit",
  ],
  [{ 'max-length': 5 }, { 'max-length': 0 }, "1 message above the new limit is deleted from queue 'jobs'"],
  [
    { 'message-deduplication': true },
    { 'message-deduplication': true, 'cache-ttl': 5 },
    "the deduplication ids of queue 'jobs' are deleted",
  ],
])('names the data that is deleted if %j becomes %j', async (before, after, warning) => {
  set('p', before);
  expect(await told(change('p', after))).toMatchObject({ deletesData: true, warnings: [warning] });
});

it('warns of a lower limit also if the length of the queue is unknown', async () => {
  const { gateway } = local;
  const previews = new PolicyPreviews({
    gateway,
    count: async () => new Map(),
    countPartitions: async () => [],
    clock: gateway.clock,
    nextTurn: async () => {},
  });
  expect(await previews.warningsOf([change('p', { 'max-length': 5 })])).toMatchObject({
    deletesData: true,
    warnings: [expect.stringMatching(/^messages above the new limit may be deleted from queue 'jobs'/)],
  });
});

it('names what a removal takes away, unless another change gives it back', async () => {
  set('tasks', { track: '7D' });
  expect(await warnings(removal('tasks'))).toEqual([
    "the job states of queue 'jobs' are deleted",
    "queue 'jobs' loses track of policy 'tasks'",
  ]);
  expect(await warnings(removal('tasks'), change('tasks', { track: '7D' }, ADDITIVE))).toEqual([]);
});

it('names the queues for which another policy wins, the first ones by name', async () => {
  for (let i = 0; i < 6; i++) queue(`q${i}`);
  set('bank', { 'circuit-breaker': 10 });
  expect(await warnings(change('calls', { 'shared-limit': 'bank' }))).toEqual([
    `policy 'calls' has no effect on queues 'jobs', 'q0', 'q1', 'q2', 'q3' and 2 more: policy 'bank' applies instead; ${ADD_INSTEAD}`,
  ]);
});

it('names single keys that lose or win against those of other policies', async () => {
  set('limits', { 'delivery-limit': 20 }, ADDITIVE);
  expect(await warnings(change('retries', { 'delivery-limit': 4, 'delayed-retry-min': 5 }, ADDITIVE))).toEqual([
    "delivery-limit of additive policy 'retries' has no effect on queue 'jobs': additive policy 'limits' takes precedence",
  ]);
  expect(await warnings(change('retries', { 'delivery-limit': 4 }, { ...ADDITIVE, priority: 1 }))).toEqual([
    "queue 'jobs' gets delivery-limit 4 of additive policy 'retries' instead of 20 of additive policy 'limits'",
  ]);
  expect(await warnings(change('same', { 'delivery-limit': 20 }, ADDITIVE))).toEqual([]);
});

it('names keys that a queue cannot use, and arguments that lose their effect', async () => {
  queue('single', { 'x-single-active-consumer': true });
  queue('last', { 'x-message-deduplication': true, 'x-deduplication-keep': 'last' });
  queue('transient', {}, false);
  expect(await warnings(change('p', { 'circuit-breaker': 5 }))).toEqual([
    "circuit-breaker of policy 'p' has no effect on queue 'single': the queue has a single active consumer",
  ]);
  expect(await warnings(change('p', { 'cache-ttl': 5 }, { pattern: 'last' }))).toContain(
    "queue 'last' loses deduplication-keep of the declaration",
  );
  set('p', { 'history-max-age': '1h' }, { pattern: 'transient' });
  expect(await warnings(removal('p'))).toEqual([]);
});

it('names exchanges that lose their alternate or their upstream', async () => {
  const some = { pattern: '^amq.topic$' };
  set('rest', { 'alternate-exchange': 'amq.fanout', 'federation-upstream': 'berlin' }, some);
  expect(await warnings(change('limit', { 'max-length': 5 }))).toEqual([
    expect.stringMatching(/^exchange 'amq.topic' loses alternate-exchange and federation-upstream of policy 'rest'/),
  ]);
});

it('limits the number of warnings, and has none for a policy that an import leaves alone', async () => {
  for (let i = 0; i < 30; i++) {
    queue(`q${i}`);
    set(`p${i}`, { 'max-length': 5 }, { pattern: `^q${i}$` });
  }
  set('z', { 'max-length': 9 });
  const all = await warnings(change('z', { 'max-length': 9 }));
  expect([all.length, all.at(-1)]).toEqual([21, 'and 10 more warnings']);
  expect((await local.management.policyPreviews.warningsOfImport([change('z', { 'max-length': 9 })])).warnings).toEqual(
    [],
  );
});

it('names data that is deleted between two policies of an import in any order', async () => {
  const imported = (...changes: PolicyChange[]) => local.management.policyPreviews.warningsOfImport(changes);
  const meanwhile = (text: string) => `before the import has set all policies, ${text}`;
  const [all, own] = [change('all', { 'max-length': 0 }), change('own', { 'max-length': 9 }, { priority: 1 })];
  expect(await imported(all, own)).toMatchObject({ deletesData: false });
  queue('others');
  const kept = { track: '7D', 'dead-letter-exchange': 'failed' };
  set('a', kept, { pattern: 'jobs' });
  set('b', kept, { pattern: 'others' });
  const swap = [change('a', kept, { pattern: 'others' }), change('b', kept, { pattern: 'jobs' })];
  expect((await imported(...swap)).warnings).toEqual([
    meanwhile("the job states of queue 'jobs' are deleted"),
    meanwhile("rejected and expired messages of queue 'jobs' are lost"),
  ]);
});

it('refuses a change that deletes more messages or other data than was shown, but not one that deletes less', async () => {
  const harmless = await told(change('p', { 'max-length': 5 }));
  set('p', { 'history-max-age': '7D' });
  const history = await told(removal('p'));
  const [one, two] = [1, 2].map(messages => ({ ...harmless, messages, shown: `${messages}-` })) as [
    typeof harmless,
    typeof harmless,
  ];
  const pairs = [
    [history, harmless],
    [two, one],
    [history, history],
    [harmless, history],
    [one, two],
  ] as const;
  expect(pairs.map(([now, before]) => withinShown(now, before.shown).ok)).toEqual([false, false, true, true, true]);
  expect(withinShown(harmless, 'undefined')).toMatchObject({ error: { code: 'invalid' } });
});

it('names what new settings of a job queue delete, except for those that a declaration keeps', async () => {
  const key = { vhost: '/', component: 'job-settings', name: 'jobs' } as const;
  local.gateway.parameters.apply({ kind: 'set-parameter', ...key, value: '{"track":"7D"}' });
  const deleted = async (isDeclared: boolean) =>
    (await local.management.policyPreviews.warningsOf([{ ...key, value: '{}', isDeclared }])).warnings.filter(text =>
      text.includes('deleted'),
    );
  expect(await deleted(true)).toEqual([]);
  expect(await deleted(false)).toEqual(["the job states of queue 'jobs' are deleted beyond their new limit"]);
});

import { beforeEach, expect, it } from 'vitest';
import { effectiveDefinition } from '../../../../src/broker/policies/effective-settings.ts';
import { changeParameter, declareQueue, raiseVersion } from '../../../../src/cluster/metadata/metadata-commands.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { exported, type LocalManagement, localManagement } from '../../../harness/broker/management.ts';
import { declareQueueIn, formedCluster, queueNamed, restoredFrom } from '../../../harness/broker/metadata.ts';
import { policySet } from '../../../harness/broker/policy-commands.ts';

const ADDITIVE = { component: 'additive_policy' } as const;

let local: LocalManagement;

beforeEach(() => {
  local = localManagement();
});

const set = (...policy: Parameters<typeof policySet>) => local.gateway.parameters.apply(policySet(...policy));

/** The settings of a new queue, each as its value and the name of its policy. */
function settings(name = 'jobs'): Record<string, string> {
  const { topology, settings: all } = local.gateway;
  const found = effectiveDefinition(all.policies.ofQueue(topology.queue('/', name) ?? declareQueueIn(topology, name)));
  return Object.fromEntries([...found.values()].map(({ key, value, policy }) => [key, `${value} ${policy}`]));
}

it('additive policies apply beside the ordinary policy and each other', () => {
  set('first', { 'max-length': 1 });
  set('second', { expires: 1 });
  set('tasks', { track: '7D' }, ADDITIVE);
  set('deploys', { 'release-start': 5 }, { ...ADDITIVE, pattern: '^jobs$' });
  set('streams', { 'max-age': '1h', 'max-length-bytes': 9 }, ADDITIVE);
  expect(settings()).toEqual({ 'max-length': '1 first', track: '7D tasks', 'release-start': '5 deploys' });
  expect(settings('other')).toEqual({ 'max-length': '1 first', track: '7D tasks' });
});

it('for one key, the higher priority wins, then the ordinary policy, then the first name', () => {
  set('c', { 'max-length': 1 }, ADDITIVE);
  set('b', { 'max-length': 2 }, ADDITIVE);
  set('a', { 'max-length': 3 }, { ...ADDITIVE, priority: -1 });
  expect(settings()).toEqual({ 'max-length': '2 b' });
  set('z', { 'max-length': 4 });
  expect(settings()).toEqual({ 'max-length': '4 z' });
  set('z', { 'max-length': 9 }, { ...ADDITIVE, priority: 1 });
  expect(settings()).toEqual({ 'max-length': '9 z' });
  set('cap', { 'max-length': 7 }, { component: 'operator_policy', priority: -5 });
  expect(settings()).toEqual({ 'max-length': '7 cap' });
});

it('takes the routing key of dead letters from a policy that names no other exchange', () => {
  const [exchange, key] = ['dead-letter-exchange', 'dead-letter-routing-key'];
  set('dlx', { [exchange]: 'dlx' });
  set('a', { [exchange]: '', [key]: 'jobs.failed' }, ADDITIVE);
  expect(settings()).toEqual({ [exchange]: 'dlx dlx' });
  set('c', { [key]: 'any' }, ADDITIVE);
  expect(settings()).toEqual({ [exchange]: 'dlx dlx', [key]: 'any c' });
  set('b', { [exchange]: 'dlx', [key]: 'same' }, ADDITIVE);
  expect(settings()).toEqual({ [exchange]: 'dlx dlx', [key]: 'same b' });
});

it('keys for the same setting compete with each other', () => {
  set('a', { 'x-message-deduplication': false, 'federation-upstream-set': 'all' }, ADDITIVE);
  set('b', { 'message-deduplication': true, 'federation-upstream': 'berlin' }, ADDITIVE);
  expect(settings()).toEqual({ 'x-message-deduplication': 'false a', 'federation-upstream-set': 'all a' });
});

it('an additive policy gives an exchange its alternate', () => {
  set('other', { 'max-length': 1 });
  set('rest', { 'alternate-exchange': 'amq.fanout' }, ADDITIVE);
  const { topology, settings: all } = local.gateway;
  expect(all.policies.alternateExchange(topology.exchange('/', 'amq.topic')!.record)).toBe('amq.fanout');
});

it('definitions have a section for additive policies, which RabbitMQ ignores', async () => {
  set('tasks', { track: '7D' }, ADDITIVE);
  const document = await exported(local.management);
  expect(document).toMatchObject({ policies: [], parameters: [], additive_policies: [{ name: 'tasks', vhost: '/' }] });
  local = localManagement();
  await local.management.definitions.import(JSON.stringify(document), undefined);
  expect(settings()).toEqual({ track: '7D tasks' });
});

it('a parameter of an earlier version in their component changes no queue before the upgrade', () => {
  const log = formedCluster(3, VERSIONS.v71 - 1);
  log.run(declareQueue({ ...queueNamed('jobs'), preferredShard: undefined }));
  log.run(changeParameter(policySet('valid', { 'message-ttl': 5 }, ADDITIVE)));
  log.run(changeParameter(policySet('invalid', { expires: null }, ADDITIVE)));
  const configOf = ({ settings: all, topology } = log.machine) => all.of(topology.queue('/', 'jobs')!);
  expect([configOf().messageTtlMs, configOf().revision]).toEqual([undefined, undefined]);
  expect(log.apply({ id: undefined, command: raiseVersion(VERSIONS.v71) }).policiesChanged).toBe(true);
  expect(configOf()).toMatchObject({ messageTtlMs: 5, expiresMs: undefined, revision: 1 });
  expect(configOf(restoredFrom(log.machine))).toEqual(configOf());
});

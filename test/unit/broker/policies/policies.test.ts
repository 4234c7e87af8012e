import { beforeEach, describe, expect, it } from 'vitest';
import { claimName } from '../../../../src/broker/internal/claim-names.ts';
import type { JsonObject } from '../../../../src/broker/policies/json-value.ts';
import { Parameters } from '../../../../src/broker/policies/parameters.ts';
import { Policies, selectionOf } from '../../../../src/broker/policies/policies.ts';
import type { QueueRecord } from '../../../../src/broker/records/topology-records.ts';
import type { FieldTable } from '../../../../src/message/field-table.ts';
import { declareQueueIn, emptyTopology, exchangeNamed, int, table, text } from '../../../harness/broker/metadata.ts';
import { policySet } from '../../../harness/broker/policy-commands.ts';

let parameters: Parameters;
let policies: Policies;

beforeEach(() => {
  parameters = new Parameters({ beforeParameterChange: () => {}, beforePolicyChange: () => {} });
  policies = new Policies(parameters);
});

const set = (...policy: Given<typeof policySet>) => parameters.apply(policySet(...policy));
type Given<F extends (...given: never[]) => unknown> = F extends (...given: infer All) => unknown ? All : never;
const clear = (name: string, component = 'policy') =>
  parameters.apply({ kind: 'clear-parameter', vhost: '/', component, name });

const queue = (name: string, declared: FieldTable = table({})): QueueRecord =>
  declareQueueIn(emptyTopology().topology, name, { arguments: declared });
const plain = (found: FieldTable): JsonObject =>
  Object.fromEntries([...found].map(([key, field]) => [key, 'value' in field ? String(field.value) : '']));

describe('the policy that counts', () => {
  const nameFor = (record: QueueRecord) => policies.ofQueue(record).policy?.name;

  it('is the one with the highest priority whose pattern is found in the name, of equal ones the first', () => {
    set('low', { expires: 1 }, { pattern: '^q' });
    set('high', { expires: 1 }, { pattern: 'x$', priority: 5 });
    set('b', { expires: 1 }, { pattern: 'same' });
    set('a', { expires: 1 }, { pattern: 'same' });
    expect(['q', 'qx', 'x', 'same', 'other'].map(name => nameFor(queue(name)))).toEqual([
      'low',
      'high',
      'high',
      'a',
      undefined,
    ]);
    clear('high');
    expect(nameFor(queue('qx'))).toBe('low');
  });

  it.each(['mqtt-wills-0a1b', 'mqtt-retained-state/pump', 'mqtt-long-retained-state/0a1b'])(
    'is none of any kind for %s, in which MQTT keeps its own state',
    name => {
      for (const component of ['policy', 'operator_policy'] as const) {
        parameters.apply({ ...policySet('all', { 'message-ttl': 1 }, { pattern: '.*' }), component });
      }
      expect(plain(policies.argumentsOf(queue(name)))).toEqual({});
      expect(parameters.policiesOf('/').map(one => selectionOf(one)!.hasQueue(queue(name)))).toEqual([false, false]);
      expect(nameFor(queue('mqtt-subscription-pumpqos1'))).toBe('all');
    },
  );

  it('is none for the claim of a node, which must not expire while the node does its work', () => {
    set('all', { expires: 1 }, { pattern: '.*' });
    const own = (name: string) => declareQueueIn(emptyTopology().topology, name, { exclusive: true, durable: false });
    expect([claimName('shovel', 'orders'), 'zoo-keeper-of-lions'].map(own).map(nameFor)).toEqual([undefined, 'all']);
  });

  it('is for queues of the type that it names, and has nothing in it that they do not know', () => {
    const types = ['classic', 'quorum', 'stream'].map(type => queue('q', table({ 'x-queue-type': text(type) })));
    const found = () => types.map(nameFor);
    set('p', { 'max-length-bytes': 1 }, { applyTo: 'quorum_queues' });
    expect(found()).toEqual([undefined, 'p', undefined]);
    set('p', { 'max-length-bytes': 1 }, { applyTo: 'exchanges' });
    expect(found()).toEqual([undefined, undefined, undefined]);
    set('p', { 'max-length-bytes': 1 }, { applyTo: 'queues' });
    expect(found()).toEqual(['p', 'p', 'p']);
    set('p', { 'max-length-bytes': 1, 'message-ttl': 5 });
    expect(found()).toEqual(['p', 'p', undefined]);
    set('p', { 'max-age': '5D' });
    expect(found()).toEqual([undefined, undefined, 'p']);
    set('p', { 'ha-mode': 'all' });
    expect(found()).toEqual(['p', undefined, undefined]);
  });

  it('names the alternate of exchanges', () => {
    const exchange = { ...exchangeNamed('e'), id: 1 };
    set('p', { 'alternate-exchange': 'other' }, { applyTo: 'queues' });
    expect(policies.alternateExchange(exchange)).toBeUndefined();
    set('p', { 'alternate-exchange': 'other' });
    expect(policies.alternateExchange(exchange)).toBe('other');
  });
});

/** rabbit_amqqueue_process:process_args_policy, rabbit_quorum_queue and rabbit_stream_queue. */
describe('what holds for a queue', () => {
  const holds = (declared: FieldTable): JsonObject => plain(policies.argumentsOf(queue('q', declared)));
  const quorum = { 'x-queue-type': text('quorum') };

  it('is a limit together with keys for mirrored queues, but for queues that could be mirrored', () => {
    set('p', { 'ha-mode': 'all', 'max-length': 5 });
    expect(holds(table({}))).toEqual({ 'x-max-length': '5' });
    expect(holds(table(quorum))).toEqual({ 'x-queue-type': 'quorum' });
  });

  it('is the smaller limit of both origins', () => {
    set('p', { 'message-ttl': 100, 'max-length': 5, 'delivery-limit': 7 });
    const own = table({ 'x-message-ttl': int(50), 'x-max-length': int(9), 'x-expires': int(3) });
    expect(holds(own)).toEqual({
      'x-message-ttl': '50',
      'x-max-length': '5',
      'x-expires': '3',
      'x-delivery-limit': '7',
    });
    set('cap', { 'max-length': 2, 'delivery-limit': -1, expires: 900 }, { component: 'operator_policy' });
    expect(holds(own)).toMatchObject({ 'x-max-length': '2', 'x-expires': '3', 'x-delivery-limit': '7' });
    clear('p');
    expect(holds(own)).toMatchObject({ 'x-message-ttl': '50', 'x-max-length': '2', 'x-delivery-limit': '-1' });
    clear('cap', 'operator_policy');
    expect(policies.argumentsOf(queue('q', own))).toBe(own);
  });

  it('has no time for acknowledgements with 0, which is the longest of all', () => {
    set('cap', { 'consumer-timeout': 60_000 }, { component: 'operator_policy' });
    set('p', { 'consumer-timeout': 0 });
    expect(holds(table({}))).toEqual({ 'x-consumer-timeout': '60000' });
    expect(holds(table({ 'x-consumer-timeout': int(0) }))).toEqual({ 'x-consumer-timeout': '60000' });
    expect(holds(table({ 'x-consumer-timeout': int(5) }))).toEqual({ 'x-consumer-timeout': '5' });
    clear('cap', 'operator_policy');
    expect(holds(table({}))).toEqual({ 'x-consumer-timeout': '0' });
  });

  it('is where the client wants its dead letters, and what the policy says of overflow in quorum queues', () => {
    set('p', { 'dead-letter-exchange': 'policy', 'dead-letter-routing-key': 'k', overflow: 'reject-publish' });
    const own = { 'x-dead-letter-exchange': text('own'), 'x-overflow': text('drop-head') };
    const deadLetters = { 'x-dead-letter-exchange': 'own', 'x-dead-letter-routing-key': 'k' };
    expect(holds(table(own))).toMatchObject({ ...deadLetters, 'x-overflow': 'drop-head' });
    expect(holds(table({ ...own, ...quorum }))).toMatchObject({ ...deadLetters, 'x-overflow': 'reject-publish' });
  });

  it('is what a plugin of RabbitMQ calls by the name of the argument, but nothing that it has for exchanges', () => {
    set('p', { 'x-message-deduplication': true, 'x-cache-ttl': 5_000, 'x-cache-persistence': 'disk' });
    expect(holds(table({}))).toEqual({ 'x-message-deduplication': 'true' });
  });

  it('is what the policy says of a stream', () => {
    const own = table({ 'x-queue-type': text('stream'), 'x-max-age': text('1h'), 'x-max-length-bytes': int(5) });
    set('p', { 'max-age': '7D', 'max-length-bytes': 900 });
    expect(holds(own)).toMatchObject({ 'x-max-age': '7D', 'x-max-length-bytes': '900' });
  });

  it('never is longer than a shard can count', () => {
    set('p', { 'message-ttl': 1e30, expires: 1e30 });
    expect(holds(table({}))).toEqual({ 'x-message-ttl': '315360000000', 'x-expires': '315360000000' });
  });

  it('tells where each setting comes from', () => {
    set('p', { 'message-ttl': 100, 'max-length': 5 });
    set('cap', { 'max-length': 2, expires: 9 }, { component: 'operator_policy' });
    const sources = new Map();
    policies.argumentsOf(queue('q', table({ 'x-message-ttl': int(50) })), sources);
    expect(Object.fromEntries(sources)).toEqual({
      'x-message-ttl': 'argument',
      'x-max-length': 'operator policy',
      'x-expires': 'operator policy',
    });
  });
});

describe('the revision of a vhost', () => {
  it('counts the changes of its policies, also when the last one is gone, and nothing else', () => {
    set('p', { expires: 1 });
    expect(parameters.revisionOf({ vhost: '/' })).toBe(1);
    set('p', { expires: 1 });
    parameters.apply({ kind: 'set-parameter', vhost: '/', component: 'shovel', name: 's', value: '1' });
    set('p', { expires: 1 }, { vhost: 'other' });
    expect(parameters.revisionOf({ vhost: '/' })).toBe(1);
    clear('p');
    expect(parameters.revisionOf({ vhost: '/' })).toBe(2);
    expect(clear('p')).toMatchObject({ ok: false, error: { text: 'Parameter does not exist' } });
  });
});

it('lists and counts parameters in order, after each kind of change', () => {
  const key = (name: string, vhost?: string, component = 'c') => ({ vhost, component, name });
  const keys = [key('z'), key('z', 'a', 'b'), key('a', 'a'), key('b', 'a'), key('a', 'b')];
  for (const [value, i] of [3, 4, 0, 2, 1, 3].entries())
    parameters.apply({ kind: 'set-parameter', ...keys[i]!, value: String(value) });
  parameters.apply({ kind: 'clear-parameter', ...keys[2]! });
  expect(parameters.list().map(({ value }) => value)).toEqual(['2', '4', '5', '1']);
  // The key of a global parameter has no component.
  parameters.apply({ kind: 'clear-parameter', ...key('z', undefined, 'other') });
  expect([parameters.count, parameters.list()[0]]).toMatchObject([3, keys[1]]);
});

import { beforeEach, describe, expect, it } from 'vitest';
import type { ParameterAdministration } from '../../../../src/admin/parameters/parameter-administration.ts';
import type { LocalGateway } from '../../../harness/broker/local-gateway.ts';
import { localManagement } from '../../../harness/broker/management.ts';
import { declareQueueIn, int, table } from '../../../harness/broker/metadata.ts';

let gateway: LocalGateway;
let parameters: ParameterAdministration;

beforeEach(() => {
  const { gateway: local, management } = localManagement();
  gateway = local;
  ({ parameters } = management);
});

const set = (name: string, definition: object, more: object = {}) =>
  parameters.setPolicy('policy', { vhost: '/', name }, { pattern: '.*', definition, ...more } as never);
const ADMINISTRATOR = { isAdministrator: true };
const parameter = (component: string, value = '{}', vhost: string | undefined = '/') =>
  parameters.setParameter({ vhost, component, name: 'p', value }, ADMINISTRATOR);

describe('who sets a policy or another parameter', () => {
  it('hears of everything in it that has no effect', async () => {
    expect(await set('a', { 'max-length': 1, 'alternate-exchange': 'x' })).toEqual({ ok: true, value: [] });
    expect(await set('b', { 'ha-mode': 'all', 'federation-upstream-set': 'all', 'max-length': 1 })).toEqual({
      ok: true,
      value: [
        "'ha-mode' has no effect here",
        "because of 'ha-mode', this policy does not apply to quorum queues; remove it to include them",
      ],
    });
    expect(await set('c', { 'x-message-deduplication': true, 'x-cache-ttl': 5 })).toMatchObject({
      value: [expect.stringMatching(/^'x-cache-ttl' has no effect here: .* queues have 'cache-ttl'/)],
    });
    expect(await parameter('federation-upstream-set', '[]')).toMatchObject({ ok: true, value: [] });
    expect(await parameter('other')).toMatchObject({ value: [expect.stringMatching(/ not used by Warren: /)] });
    const global = { vhost: undefined, component: '', name: 'g', value: '[1]' };
    const { ok } = await parameters.setParameter(global, ADMINISTRATOR);
    expect(ok).toBe(true);
    expect(parameters.globalParameters()).toEqual([{ vhost: undefined, component: '', name: 'g', value: '[1]' }]);
  });

  it('hears which queues a key leaves out, if the policy is for them', async () => {
    const leftOut = async (definition: object, applyTo = 'all') => {
      const result = await set('a', definition, { 'apply-to': applyTo });
      return result.ok ? result.value.filter(warning => warning.startsWith('because of')) : result;
    };
    const located = { 'max-length': 5, 'queue-leader-locator': 'balanced' };
    expect(await leftOut(located, 'quorum_queues')).toEqual([]);
    expect(await leftOut(located)).toEqual([
      "because of 'queue-leader-locator', this policy does not apply to classic queues; remove it to include them",
    ]);
    expect(await leftOut({ 'max-length-bytes': 5, 'ha-mode': 'exactly', 'ha-params': 2, 'queue-version': 2 })).toEqual([
      "because of 'ha-mode' and 'ha-params', this policy does not apply to quorum queues and streams; remove them to include these queues",
    ]);
    expect(await leftOut({ 'alternate-exchange': 'x', 'ha-mode': 'all' })).toEqual([]);
    expect(await leftOut({ 'max-length': 5, 'ha-mode': 'all' }, 'classic_queues')).toEqual([]);
  });

  it('is refused in the words of RabbitMQ', async () => {
    const refused = (text: string) => ({ ok: false, error: { code: 'invalid', text } });
    expect(await parameter('policy')).toEqual(refused('policies may not be set using this method'));
    expect(await parameter('shovel', '{')).toEqual(refused('JSON decoding error: the value is not valid JSON'));
    expect(await parameters.clear({ vhost: '/', component: 'policy', name: 'none' })).toEqual(
      refused('Parameter does not exist'),
    );
  });
});

it('sets an operator policy as a parameter, too, with what it leaves out', async () => {
  await parameter('operator_policy', '{"pattern":"^a","definition":[["max-length",5]]}');
  expect(parameters.policies('operator_policy')).toEqual([
    { vhost: '/', name: 'p', pattern: '^a', applyTo: 'all', priority: 0, definition: { 'max-length': 5 } },
  ]);
  expect(parameters.policies('policy')).toEqual([]);
  expect(parameters.parameters()).toHaveLength(1);
});

it('tells what holds for a queue, and who says so', async () => {
  const queue = declareQueueIn(gateway.topology, 'q', { arguments: table({ 'x-max-length': int(9) }) });
  expect(parameters.ofQueue(queue)).toEqual({ policy: undefined, operatorPolicy: undefined, definition: {} });
  await set('a', { 'max-length': 10, expires: 5, 'queue-mode': 'lazy' });
  await parameter('operator_policy', '{"pattern":"","definition":{"expires":3}}');
  expect(parameters.ofQueue(queue)).toEqual({
    policy: 'a',
    operatorPolicy: 'p',
    definition: { 'max-length': 10, expires: 3, 'queue-mode': 'lazy' },
  });
  expect(parameters.settingsOf(queue, undefined)).toEqual([
    {
      name: 'x-expires',
      value: { type: 'int64', value: 3n },
      source: 'operator policy',
      policy: 'p',
      overrides: [{ value: { type: 'int64', value: 5n }, source: 'policy', policy: 'a' }],
    },
    {
      name: 'x-max-length',
      value: int(9),
      source: 'argument',
      overrides: [{ value: { type: 'int64', value: 10n }, source: 'policy', policy: 'a' }],
    },
  ]);
  expect(parameters.ofExchange(gateway.topology.exchange('/', 'amq.topic')!.record).policy).toBe('a');
});

it('tells why a policy has no effect on a queue with partitions', async () => {
  const queue = declareQueueIn(gateway.topology, 'q', { durable: true, arguments: table({ 'x-parts': int(3) }) });
  await set('a', { 'max-length': 10, expires: 5 });
  const obstacle = 'a queue with x-parts has no queue expiry, which concerns all of its messages';
  expect(parameters.settingsOf(queue, undefined)).toEqual([
    { name: 'x-expires', value: { type: 'int64', value: 5n }, source: 'policy', policy: 'a', obstacle },
    { name: 'x-max-length', value: { type: 'int64', value: 10n }, source: 'policy', policy: 'a' },
    { name: 'x-parts', value: int(3), source: 'argument' },
  ]);
  expect(gateway.settings.endsUnused(queue)).toBe(false);
});

it('tells why a queue with a circuit breaker has one partition', () => {
  const both = table({ 'x-parts': int(3), 'x-circuit-breaker': int(10) });
  const obstacle = 'it has a circuit breaker, which would only see the failures of its own partition';
  const partitionsOf = (name: string, queueArguments: typeof both) =>
    parameters
      .settingsOf(declareQueueIn(gateway.topology, name, { durable: true, arguments: queueArguments }), undefined)
      .find(setting => setting.name === 'x-parts');
  expect(partitionsOf('both', both)).toEqual({ name: 'x-parts', value: int(3), source: 'argument', obstacle });
  expect(partitionsOf('one', new Map([...both, ['x-parts', int(1)]]))).not.toHaveProperty('obstacle');
});

it('tells the rate that an operator has set, not the one of the arguments', () => {
  const queue = declareQueueIn(gateway.topology, 'q', { arguments: table({ 'x-rate-limit': int(2) }) });
  expect(parameters.settingsOf(queue, 2)).toEqual([{ name: 'x-rate-limit', value: int(2), source: 'argument' }]);
  expect(parameters.settingsOf(queue, 5)).toEqual([
    { name: 'x-rate-limit', value: { type: 'double', value: 5 }, source: 'operator' },
  ]);
});

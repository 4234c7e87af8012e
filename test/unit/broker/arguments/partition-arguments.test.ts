import { describe, expect, it } from 'vitest';
import { hasEffect, type Scope } from '../../../../src/broker/arguments/argument.ts';
import { scopesOf, whyNoPartitions } from '../../../../src/broker/arguments/partition-arguments.ts';
import { checkQueueArguments } from '../../../../src/broker/arguments/queue-argument-checks.ts';
import { QUEUE_ARGUMENTS } from '../../../../src/broker/arguments/queue-arguments.ts';
import { QueueSettings } from '../../../../src/broker/gateway/queue-settings.ts';
import { Parameters } from '../../../../src/broker/policies/parameters.ts';
import { declareQueueIn, emptyTopology, int, table, text } from '../../../harness/broker/metadata.ts';

/** The arguments of queues with each scope. A new argument must be added here, so that its author decides what the queue can do. */
const SCOPES: Readonly<Record<Scope, RegExp>> = {
  message:
    /^x-(cache|consumer-t|dead-letter|deduplication|delayed|deliver|max-(delivery|length)|message|overflow|parts|queue-type)/,
  group: /^x-(group-|on-failure)/,
  order: /^x-max-priority$/,
  pace: /^x-(rate-|circuit-breaker|release-start)/,
  queue: /^x-(expires|single-active|history-|track)/,
  shared: /^x-shared-limit$/,
};

const EFFECTIVE = QUEUE_ARGUMENTS.filter(({ queues }) => hasEffect(queues));

describe('the scope of an argument', () => {
  it.each(EFFECTIVE.map(({ name, queues }) => [name, queues as Scope] as const))('is known: %s, %s', (name, scope) => {
    expect(Object.entries(SCOPES).filter(([, names]) => names.test(name))).toEqual([[scope, SCOPES[scope]]]);
  });

  it.each(EFFECTIVE.map(({ name, queues }) => [name, queues as Scope] as const))(
    'says whether a queue with %s can have partitions: %s',
    (name, scope) => {
      // The node refuses partitions with a circuit breaker, not the machine.
      const isWhole = ['order', 'pace', 'queue'].includes(scope) && name !== 'x-circuit-breaker';
      expect(whyNoPartitions(table({ [name]: int(2) })) !== undefined).toBe(isWhole);
    },
  );

  it.each([
    ['x-single-active-consumer', { type: 'boolean', value: true } as const],
    ['x-history-max-age', text('7D')],
    ['x-max-priority', int(5)],
  ])('refuses the declaration of a queue with partitions and %s', (name, value) => {
    const queue = { kind: 'queue', vhost: '/', name: 'q' } as const;
    expect(checkQueueArguments(queue, table({ 'x-parts': int(3), [name]: value }))).toMatchObject({
      code: 'invalid',
      text: expect.stringContaining("invalid arg 'x-parts' for queue 'q'"),
    });
    expect(checkQueueArguments(queue, table({ 'x-parts': int(3), 'x-message-ttl': int(5) }))).toBeUndefined();
  });

  it.each([
    ['x-message-ttl', int(5), false],
    ['x-max-priority', int(5), false],
    ['x-expires', int(5), false],
    ['x-rate-limit', int(5), true],
    ['x-circuit-breaker', int(5), true],
    ['x-release-start', int(5), false],
    ['x-single-active-consumer', { type: 'boolean', value: true } as const, true],
  ])('says whether a queue with %s needs its earlier messages to be gone', (name, value, hasOneOrder) => {
    const observer = { beforeParameterChange: () => {}, beforePolicyChange: () => {} };
    const settings = new QueueSettings(new Parameters(observer));
    const options = { durable: true, arguments: table({ [name]: value, 'x-dead-letter-exchange': text('x') }) };
    expect(settings.hasOneOrder(declareQueueIn(emptyTopology().topology, 'q', options))).toBe(hasOneOrder);
  });

  it('is no group in a queue without groups, although a policy says how these take turns', () => {
    const turns = { 'x-group-turns': text('fair'), 'x-group-concurrency': int(5) };
    expect(scopesOf(table(turns))).toEqual(new Set());
    expect(scopesOf(table({ ...turns, 'x-group-header': text('customer') }))).toEqual(new Set(['group']));
  });
});

import { describe, expect, it } from 'vitest';
import { QueueSettings } from '../../../../src/broker/gateway/queue-settings.ts';
import { Parameters } from '../../../../src/broker/policies/parameters.ts';
import type { QueueRecord } from '../../../../src/broker/records/topology-records.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { declareQueueIn, emptyTopology, int, table, text } from '../../../harness/broker/metadata.ts';

describe('the target for messages at their delivery limit', () => {
  const limit = { 'x-delivery-limit': int(2) };

  function targetOf(queue: Partial<QueueRecord>, version: number = VERSIONS.v2_0_0) {
    const parameters = new Parameters({ beforeParameterChange: () => {}, beforePolicyChange: () => {} }, () => version);
    const record = declareQueueIn(emptyTopology().topology, 'jobs', { arguments: table(limit) });
    return new QueueSettings(parameters, () => version).of({ ...record, durable: true, ...queue }).failedTarget;
  }

  it('is NAME.failed, with a name that can be declared', () => {
    expect(targetOf({})).toMatchObject({ exchange: '', routingKey: 'jobs.failed', atMostOnce: false });
    expect(targetOf({ name: 'q'.repeat(255) })?.routingKey).toBe(`${'q'.repeat(248)}.failed`);
  });

  it.each<[string, Partial<QueueRecord>]>([
    ['no limit', { arguments: table({}) }],
    ['a dead-letter exchange', { arguments: table({ ...limit, 'x-dead-letter-exchange': text('letters') }) }],
    ['at-most-once', { arguments: table({ ...limit, 'x-dead-letter-strategy': text('at-most-once') }) }],
    ['no durability', { durable: false }],
  ])('is absent in a queue with %s', (_, queue) => {
    expect(targetOf(queue)).toBeUndefined();
  });

  it('is absent while nodes of 1.1.0 must read the settings', () => {
    expect(targetOf({}, VERSIONS.v1_1_0)).toBeUndefined();
  });
});

import { expect, it } from 'vitest';
import { checkQueueArguments } from '../../../../src/broker/arguments/queue-argument-checks.ts';
import { ByteReader, ByteWriter } from '../../../../src/lib/bytes.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { QueueConfig } from '../../../../src/queue/commands/queue-config.ts';
import {
  isQueueConfigValid,
  readQueueConfig,
  storedRate,
  writeQueueConfig,
} from '../../../../src/queue/commands/queue-config-codec.ts';
import { localManagement } from '../../../harness/broker/management.ts';
import { table, text } from '../../../harness/broker/metadata.ts';

const PLAIN: QueueConfig = { vhost: '/', name: 'q', autoDelete: false, exclusive: false, singleActive: false };

it.each([
  [0.01, 9],
  [0.009_999_999, 9],
  [0.009_99, 17],
  [1 / 600, 17],
  [0.000_01, 17],
])('a rate of %f is kept in version %i of the configuration', (given, version) => {
  const perSecond = storedRate(given);
  expect(perSecond / given).toBeCloseTo(1, 5);
  const config = { ...PLAIN, rate: { perSecond, burst: 1 }, groupRate: perSecond, rateMax: perSecond };
  const out = new ByteWriter();
  writeQueueConfig(out, config);
  const bytes = out.finish();
  expect([bytes[0], isQueueConfigValid(new ByteReader(bytes))]).toEqual([version, true]);
  expect(readQueueConfig(new ByteReader(bytes))).toMatchObject(config);
});

// After a rollback, a node could not read version 17.
it.each(['rate-limit', 'group-rate-limit'])('nothing sets a slow %s before the upgrade is finished', async key => {
  const accepted = async (version: number, value: number): Promise<boolean[]> => {
    const { gateway, management } = localManagement();
    gateway.version = version;
    const put = async (component: string, json: object) =>
      (await management.parameters.put({ vhost: '/', component, name: 'q', value: JSON.stringify(json) })).ok;
    const definition = { [key]: value };
    const policy = { pattern: '^q$', definition, priority: 0, 'apply-to': 'queues' };
    const received = table({ 'x-group-header': text('group'), [`x-${key}`]: { type: 'double', value } });
    return [
      checkQueueArguments({ kind: 'queue', vhost: '/', name: 'q' }, received, version) === undefined,
      await put('policy', policy),
      await put('operator_policy', policy),
      await put('job-settings', definition),
    ];
  };
  expect(await accepted(VERSIONS.v76, 0.01)).toEqual([true, true, true, true]);
  expect(await accepted(VERSIONS.v76, 0.009)).toEqual([false, false, false, false]);
  expect(await accepted(VERSIONS.v1_1_0, 0.009)).toEqual([true, true, true, true]);
});

import { expect, it } from 'vitest';
import {
  definitionIn,
  remoteQueueOf,
  type ShovelCluster,
} from '../../../../src/service-definitions/shovel/own-queue.ts';

const definition = definitionIn('{"src-uri":"amqp://other","src-exchange":"orders","dest-uri":"amqp://"}')!;
const queueAfter = (...recoveries: ShovelCluster['recoveries']) =>
  remoteQueueOf({ clusterId: 'c1', recoveries }, { vhost: '/', name: 'orders' }, definition);

it('a cluster that takes over keeps the queue on the other broker, and a copy gets its own', () => {
  const [failover, copy] = [
    { of: 'c1', atMs: 1 },
    { of: '', atMs: 2 },
  ];
  expect(queueAfter()).toMatch(/^shovel-orders-.+-c1$/);
  expect(queueAfter(failover)).toBe(queueAfter());
  expect(queueAfter(failover, copy)).toBe(`${queueAfter()}-2`);
  expect(queueAfter(copy, { of: 'c2', atMs: 3 })).toBe(queueAfter(copy));
});

import { expect, it } from 'vitest';
import type { ConsumerReceiver, Home, OnOutcome } from '../../../../../src/broker/gateway/gateway.ts';
import { NO_EVENTS } from '../../../../../src/broker/port/no-events.ts';
import type { QueueRecord } from '../../../../../src/broker/records/topology-records.ts';
import { ConsumerLife } from '../../../../../src/broker/session/consuming/consumer-life.ts';
import { DeliveryNumbers } from '../../../../../src/broker/session/consuming/delivery-numbers.ts';
import { IsolatedDelivery } from '../../../../../src/broker/session/consuming/isolated-delivery.ts';
import { PartitionConsumer } from '../../../../../src/broker/session/consuming/partition-consumer.ts';
import { Settlements } from '../../../../../src/broker/session/consuming/settlements.ts';
import { ClosingPartitions } from '../../../../../src/broker/session/credit/closing-partitions.ts';
import { PartitionShares } from '../../../../../src/broker/session/credit/partition-shares.ts';
import { ParkedDeliveries } from '../../../../../src/broker/session/credit/read-ahead.ts';
import { SocketCredit } from '../../../../../src/broker/session/credit/socket-credit.ts';
import { SocketWindows } from '../../../../../src/broker/session/credit/socket-windows.ts';
import { TakenTraffic } from '../../../../../src/broker/session/listing/traffic.ts';
import { type ConsumerId, consumerId, groupId, queueId } from '../../../../../src/lib/ids.ts';
import type { Credit } from '../../../../../src/queue/commands/command-table.ts';
import { ManualClock } from '../../../../harness/manual-clock.ts';

/** A shard that may have a message for some consumers. */
class PartitionHome implements Home {
  readonly isFull = false;
  readonly hasRoom = true;
  readonly isShortOfMemory = false;
  readonly mayServe = true;
  readonly hasLeader = true;
  readonly takers = new Set<ConsumerId>();
  /** Questions without an answer. Grants are among them while the shard `isSlow`. */
  readonly asked: OnOutcome[] = [];
  isSlow = false;

  grant(consumer: ConsumerId, { deliverThrough }: Credit, onOutcome: OnOutcome): void {
    if (this.isSlow) this.asked.push(onOutcome);
    else if (this.takers.has(consumer)) onOutcome({ kind: 'credit-held', last: 0, ready: 1 });
    else onOutcome(deliverThrough > 0 ? { kind: 'credit-left', last: 0 } : undefined);
  }
  introduce(): void {}
  request(_write: unknown, onOutcome: OnOutcome | undefined): void {
    if (onOutcome !== undefined) this.asked.push(onOutcome);
  }
  async count(): Promise<undefined> {}
  hasHeld(): boolean {
    return false;
  }
  configure(): void {}
  register(_consumer: ConsumerId, _receiver: ConsumerReceiver): void {}
  publish(): void {}
  consume(): void {}
  credit(): void {}
  withdraw(): void {}
  settle(): void {}
  cancel(): void {}
  closeConsumer(): void {}
}

const RECORD: QueueRecord = {
  id: queueId(1),
  vhost: '/',
  name: 'q',
  durable: true,
  autoDelete: false,
  exclusiveOwner: undefined,
  arguments: new Map(),
  home: { kind: 'shard', group: groupId(1) },
} as const;

/** A consumer for each of these workers, of a queue that has messages in two shards. */
function divided(workers: readonly string[], isInOrder: boolean, prefetch = 0) {
  const clock = new ManualClock();
  const closingPartitions = new ClosingPartitions(clock);
  const limits = { messagesMax: 1_000, bytesMax: 1_000, bytesFirst: 1_000, nodeBytesMax: 100_000 };
  const windows = new SocketWindows(limits, clock);
  const parked = new ParkedDeliveries({
    monotonicMs: () => clock.monotonicMs(),
    after: (delayMs, callback) => clock.after(delayMs, callback),
    giveBackElsewhere: async () => true,
  });
  const homes = [new PartitionHome(), new PartitionHome()];
  const consumers = workers.map((worker, i) => {
    const base = { queue: 'q', tag: '', autoAck: false, exclusive: false, arguments: new Map(), window: undefined };
    const request = { ...base, consumer: i };
    const options = {
      request,
      listener: NO_EVENTS,
      observers: [],
      justDelivered: new Set<PartitionConsumer>(),
      isolated: new IsolatedDelivery(),
      life: new ConsumerLife(() => 0),
      isCountShown: true,
      runsJobs: true,
      worker,
      settlements: new Settlements(worker),
      taken: new TakenTraffic(),
      isLimited: () => false,
      hasGroups: false,
      isTracked: () => false,
      // Only a drain uses it.
      gateway: {} as PartitionConsumer['gateway'],
      parked,
    };
    const client = {
      withheldFor: new Set<never>(),
      prefetch: 0,
      numbers: new DeliveryNumbers<PartitionConsumer>(false),
      skip: () => {},
      defer: () => false,
      lost: () => {},
      finished: () => {},
    };
    const partitions = homes.map(home => {
      const partition = new PartitionConsumer(
        options,
        consumerId(i),
        { record: RECORD, home },
        new SocketCredit(
          windows,
          windows.open(() => {}),
        ),
        client,
      );
      partition.ask();
      partition.answered(true);
      return partition;
    });
    const shares = new PartitionShares(prefetch, undefined, false, closingPartitions);
    shares.setPartitions(
      partitions.map(partition => partition.credit),
      isInOrder,
      undefined,
    );
    return { closing: partitions[0]!, open: partitions[1]!, shares };
  });
  const run = async (): Promise<void> => {
    for (let looks = 0; looks < 40; looks++) {
      clock.advance(50);
      await new Promise(resolve => setImmediate(resolve));
    }
  };
  return { clock, closingPartitions, home: homes[0]!, consumers, run };
}

it('a job in the closing partition that needs a release gets the worker with it, although others are idle, too', async () => {
  const { home, consumers, run } = divided(['shop@1.42', 'shop@1.43'], false);
  const isInClosingPartition = async (): Promise<boolean[]> => {
    await run();
    return consumers.map(({ closing }) => !closing.credit.isPaused);
  };
  expect(await isInClosingPartition()).toEqual([false, false]);
  home.takers.add(consumerId(1));
  expect(await isInClosingPartition()).toEqual([false, true]);
});

it.each([
  { isInOrder: true, late: { kind: 'not-empty' } },
  { isInOrder: false, late: { kind: 'credit-held', last: 0, ready: 1 } },
] as const)(
  'a consumer stays in the open partition if the closing one has ended before its answer $late.kind',
  async one => {
    const { closingPartitions, home, consumers, run } = divided([''], one.isInOrder);
    const { closing, open, shares } = consumers[0]!;
    await run();
    home.isSlow = true;
    await run();
    expect(home.asked).toHaveLength(1);
    closing.credit.pause();
    closingPartitions.remove(closing.credit);
    shares.setPartitions([open.credit], one.isInOrder, undefined);
    home.asked[0]!(one.late);
    await run();
    expect(open.credit.wait).toBeUndefined();
  },
);

it.each(['are parked', 'were parked for too long', 'have followed a returned one'] as const)(
  'a consumer stays in the closing partition if its last messages %s when the shard answers that it has no more',
  async fate => {
    const { clock, home, consumers, run } = divided([''], false, 1);
    const { closing, open } = consumers[0]!;
    let last = 0;
    const deliver = (): void =>
      closing.deliver({ number: ++last, deliveryCount: 0, offset: 0, content: Uint8Array.of(1), more: [] });
    home.takers.add(closing.id);
    await run();
    home.isSlow = true;
    while (!closing.credit.isReadingAhead) {
      expect(last).toBeLessThan(500);
      clock.advance(1);
      deliver();
      closing.settle(last, last, 'settle');
    }
    await run();
    expect(home.asked).toHaveLength(1);

    deliver();
    deliver();
    expect(closing.credit.unsettled).toBe(1);
    if (fate === 'were parked for too long') for (let ms = 0; ms < 100; ms++) clock.advance(1);
    if (fate === 'have followed a returned one') closing.settle(last - 1, last - 1, 'return');
    expect(closing.credit.isReadingAhead).toBe(fate === 'are parked');
    home.asked[0]!({ kind: 'credit-left', last });
    await run();
    expect([closing.credit.isPaused, open.credit.isPaused]).toEqual([false, true]);
  },
);

import { expect, it } from 'vitest';
import type { ConsumeRequest } from '../../../src/broker/port/broker.ts';
import { BRIEF_REFUSALS, type MoveRefusal } from '../../../src/cluster/membership/refusals.ts';
import { groupId } from '../../../src/lib/ids.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';

/** Moves the queue to the next shard, and calls `meanwhile` with the time since the start, a millisecond after the other. */
async function move(cluster: ShellCluster, name: string, meanwhile: (ms: number) => void = () => {}): Promise<void> {
  const attempt = async (): Promise<MoveRefusal | undefined> => {
    const home = cluster.homeOf(name);
    const leader = cluster.leaderOf(home)!.cluster!;
    const { id } = leader.replicas.metadata.machine.topology.queue('/', name)!;
    const refusal = await leader.members.queueMoves.move({ queue: id, to: groupId((home % 3) + 1) }, leader.self);
    if (refusal === undefined || !(refusal in BRIEF_REFUSALS)) return refusal;
    await new Promise<void>(resolve => cluster.world.schedule(10, resolve));
    return attempt();
  };
  const moving = attempt();
  let isOver = false;
  const step = (ms: number): void => {
    if (isOver) return;
    meanwhile(ms);
    cluster.world.schedule(1, () => step(ms + 1));
  };
  step(0);
  expect(await cluster.world.answer('the queue moves', moving)).toBeUndefined();
  isOver = true;
}

const request = (more: Partial<ConsumeRequest> = {}): ConsumeRequest => ({
  queue: 'q',
  consumer: 1,
  tag: '',
  autoAck: false,
  exclusive: false,
  arguments: new Map(),
  window: 0,
  ...more,
});

async function publish(cluster: ShellCluster, publisher: ShellClient, count: number): Promise<void> {
  for (let i = 0; i < count; i++) publisher.publish('q', 'm');
  await cluster.world.until('all is confirmed', () => publisher.unanswered === 0);
}

it('a consumer that grants credit gets what is published after a move', async () => {
  const cluster = await ShellCluster.formed();
  const [publisher, consumer] = [await cluster.client('node-0'), await cluster.client('node-1')];
  await publisher.declare('q');
  consumer.onDelivery = received => {
    consumer.settle(received);
    consumer.session.setCredit(1, 10);
  };
  await consumer.answer('it consumes', consumer.session.consume(request({ isCredited: true })));
  consumer.session.setCredit(1, 10);
  for (const expected of [25, 50, 75, 100]) {
    await publish(cluster, publisher, 25);
    await cluster.world.until('all have come', () => consumer.received.length === expected);
    await cluster.world.run(100);
    await move(cluster, 'q');
  }
});

/** Calls `act` in the first millisecond of a move, in the second one of the next move and so on, until a move is over before; then `check`. */
async function atEachMoment(cluster: ShellCluster, act: (ms: number) => void, check: (ms: number) => Promise<void>) {
  for (let atMs = 0; ; atMs++) {
    let isDone = false;
    await move(cluster, 'q', ms => {
      if (ms !== atMs) return;
      isDone = true;
      act(ms);
    });
    if (!isDone) {
      expect(atMs).toBeGreaterThan(10);
      return;
    }
    await check(atMs);
    await cluster.world.run(100);
  }
}

it('a drain is answered at whatever moment of a move it is asked for, and leaves no credit', async () => {
  const cluster = await ShellCluster.formed();
  const [publisher, consumer] = [await cluster.client('node-0'), await cluster.client('node-1')];
  await publisher.declare('q');
  consumer.onDelivery = received => consumer.settle(received);
  await consumer.answer('it consumes', consumer.session.consume(request({ isCredited: true })));
  let ends = 0;
  const drain = () => consumer.session.setCredit(1, 5, () => ends++);
  await atEachMoment(cluster, drain, async ms => {
    await cluster.world.until(`the drain of ${ms} ms is answered`, () => ends > 0);
    const before = consumer.received.length;
    await publish(cluster, publisher, 3);
    await cluster.world.run(100);
    expect([ends, consumer.received.length]).toEqual([1, before]);
    ends = 0;
    consumer.session.setCredit(1, 3);
    await cluster.world.until('all have come', () => consumer.received.length === before + 3);
  });
});

it('a consumer that begins at whatever moment of a move gets messages, and its drain is answered', async () => {
  const cluster = await ShellCluster.formed();
  const [publisher, consumer] = [await cluster.client('node-0'), await cluster.client('node-1')];
  await publisher.declare('q');
  consumer.onDelivery = received => consumer.settle(received);
  let ends = 0;
  const begin = () => {
    for (const handle of [1, 2]) void consumer.session.consume(request({ consumer: handle, isCredited: true }));
    consumer.session.setCredit(1, 3);
    consumer.session.setCredit(2, 3, () => ends++);
  };
  await atEachMoment(cluster, begin, async ms => {
    await cluster.world.until(`the drain of ${ms} ms is answered`, () => ends === 1);
    ends = 0;
    const before = consumer.received.length;
    await publish(cluster, publisher, 3);
    await cluster.world.until('all have come', () => consumer.received.length === before + 3);
    for (const handle of [1, 2]) await consumer.answer('it ends', consumer.session.cancel(handle));
  });
  expect(consumer.cancelledHandles).toEqual([]);
});

const YES = { type: 'boolean', value: true } as const;

/** Moves of each queue below: the nodes hear of them in another order each time. */
const MOVES = 12;

it.each([
  ['that keeps messages for no time', { 'x-message-ttl': int(0) }],
  ['that keeps no message', { 'x-max-length': int(0) }],
  ['that refuses messages without a consumer', { 'x-max-length': int(1), 'x-overflow': text('reject-publish') }],
])('the consumer of a queue %s gets all that is published during its moves', async (_what, limits) => {
  const cluster = await ShellCluster.formed();
  const publishers = [await cluster.client('node-0'), await cluster.client('node-2')];
  const consumer = await cluster.client('node-1');
  await consumer.declare('q', { arguments: table(limits) });
  await consumer.consume('q', 1, { autoAck: true });
  let published = 0;
  for (let i = 0; i < MOVES; i++) {
    await move(cluster, 'q', ms => {
      // The messages that wait for a move fit into the consumer's first credit, which is small here. Others would be above the limit.
      if (ms % 20 > 0) return;
      for (const publisher of publishers) if (publisher.connection.mayPublish) publisher.publish('q', `${published++}`);
    });
    await cluster.world.until('all is confirmed', () => publishers.every(({ unanswered }) => unanswered === 0));
    await cluster.world.run(100);
  }
  expect(publishers.map(({ rejectedNumbers }) => rejectedNumbers.size)).toEqual([0, 0]);
  expect(consumer.received.length).toBe(published);
});

it('a queue that moves has its consumers all the time', async () => {
  const cluster = await ShellCluster.formed();
  const [owner, other] = [await cluster.client('node-1'), await cluster.client('node-2')];
  await owner.declare('q');
  await owner.answer('it consumes', owner.session.consume(request({ exclusive: true })));
  const answers = new Set<string>();
  const asked: Promise<unknown>[] = [];
  const declaration = { name: 'q', passive: true, durable: true, exclusive: false, autoDelete: false };
  let handle = 1;
  const ask = (): void => {
    const { session } = other;
    asked.push(
      session.declareQueue({ ...declaration, arguments: new Map() }).then(result => {
        answers.add(result.ok ? `${result.value.consumerCount} consumer` : result.error.code);
      }),
      session.deleteQueue({ name: 'q', ifUnused: true, ifEmpty: false }).then(result => {
        answers.add(result.ok ? 'deleted' : result.error.code);
      }),
      session.consume(request({ consumer: ++handle })).then(result => {
        answers.add(result.ok ? 'consumes' : result.error.code);
      }),
    );
  };
  for (let i = 0; i < MOVES; i++) await move(cluster, 'q', ask);
  await cluster.world.answer('all is answered', Promise.all(asked));
  expect([...answers].sort()).toEqual(['1 consumer', 'exclusive-consumer', 'in-use']);
  expect(owner.cancelledHandles).toEqual([]);
});

it('the consumer that comes first keeps its place: the active one, and the one with a higher priority', async () => {
  const cluster = await ShellCluster.formed();
  const publisher = await cluster.client('node-0');
  for (const queue of ['single', 'priorities']) {
    const isSingle = queue === 'single';
    await publisher.declare(queue, { arguments: table(isSingle ? { 'x-single-active-consumer': YES } : {}) });
    const consumers = [await cluster.client('node-1'), await cluster.client('node-2')];
    for (const [i, consumer] of consumers.entries()) {
      consumer.onDelivery = received => consumer.settle(received);
      const first = table(isSingle || i > 0 ? {} : { 'x-priority': int(5) });
      await consumer.answer('it consumes', consumer.session.consume(request({ queue, arguments: first })));
    }
    for (let i = 0; i < MOVES; i++) {
      await move(cluster, queue, ms => void (ms % 10 === 0 && publisher.publish(queue, 'm')));
      await cluster.world.run(100);
    }
    expect(consumers[0]!.received.length).toBeGreaterThan(MOVES);
    expect(consumers[1]!.received).toEqual([]);
  }
});

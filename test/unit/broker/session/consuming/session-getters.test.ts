import { beforeEach, describe, expect, it } from 'vitest';
import type { ConsumerReceiver, Home, OnOutcome } from '../../../../../src/broker/gateway/gateway.ts';
import { IsolatedDelivery } from '../../../../../src/broker/session/consuming/isolated-delivery.ts';
import { IDLE_GETTERS_MAX, SessionGetters } from '../../../../../src/broker/session/consuming/session-getters.ts';
import { assert } from '../../../../../src/lib/assert.ts';
import { type ConsumerId, incarnation, nodeId, type QueueId } from '../../../../../src/lib/ids.ts';
import { LocalGateway } from '../../../../harness/broker/local-gateway.ts';
import { begin, Client, countOf, gateway } from '../../../../harness/broker/session-client.ts';
import { shardOverview } from '../../../../harness/queue/shard-views.ts';

beforeEach(() => begin());

/** A home to which this node's topology is too old at first. What happens before it says so is given. */
class StaleHome implements Home {
  readonly isFull = false;
  readonly hasRoom = true;
  readonly isShortOfMemory = false;
  readonly mayServe = true;
  readonly hasLeader = true;
  readonly introduced: QueueId[] = [];
  readonly released: ConsumerId[] = [];
  readonly #before: () => void;
  #requests = 0;

  constructor(before: () => void) {
    this.#before = before;
  }

  introduce(queue: QueueId): void {
    this.introduced.push(queue);
  }
  request(_write: unknown, onOutcome: OnOutcome | undefined): void {
    if (this.#requests++ === 0) {
      this.#before();
      onOutcome?.({ kind: 'stale-topology' });
    } else onOutcome?.({ kind: 'empty' });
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
  grant(): void {}
  withdraw(): void {}
  settle(): void {}
  cancel(): void {}
  closeConsumer(consumer: ConsumerId): void {
    this.released.push(consumer);
  }
}

const QUEUE = {
  vhost: '/',
  name: 'orders',
  durable: true,
  exclusive: false,
  autoDelete: false,
  arguments: new Map(),
  serverNamed: false,
  owner: { node: nodeId(1), incarnation: incarnation(1), connection: 1 },
};

async function getFrom(meanwhile: (gateway: LocalGateway, queue: QueueId) => void) {
  const gateway = new LocalGateway();
  const declared = await gateway.declareQueue(QUEUE);
  assert(declared.ok, 'the queue is there');
  const { queue } = declared.value;
  const home = new StaleHome(() => meanwhile(gateway, queue.id));
  const taken = await new SessionGetters(gateway, 'worker', new IsolatedDelivery(), () => 0).take(home, queue, {
    autoAck: false,
    consumer: 1,
  });
  return { taken, introduced: home.introduced, queue: queue.id };
}

describe('a get whose node was too far behind to introduce the queue', () => {
  it('is tried once more, with the queue introduced again', async () => {
    const { taken, introduced, queue } = await getFrom(() => {});
    expect(taken).toEqual({ empty: true });
    expect(introduced).toEqual([queue]);
  });

  it('finds no queue when the deletion is what the node had missed, and does not create it again', async () => {
    const { taken, introduced } = await getFrom((gateway, queue) => gateway.topology.removeQueue(queue));
    expect(taken).toEqual({ kind: 'no-such-queue' });
    expect(introduced).toEqual([]);
  });
});

it('keeps only some pseudo consumers of a client that polls any number of queues', async () => {
  const gateway = new LocalGateway();
  const home = new StaleHome(() => {});
  const getters = new SessionGetters(gateway, 'worker', new IsolatedDelivery(), () => 0);
  const poll = async (name: string) => {
    const declared = await gateway.declareQueue({ ...QUEUE, name });
    assert(declared.ok, 'the queue is there');
    expect(await getters.take(home, declared.value.queue, { autoAck: false, consumer: 1 })).toEqual({ empty: true });
  };
  await poll('first');
  const [first] = getters.ids();
  for (let i = 0; i < IDLE_GETTERS_MAX * 2; i++) {
    await poll(`queue ${i}`);
    await poll('first');
  }
  const kept = [...getters.ids()];
  expect(kept).toHaveLength(IDLE_GETTERS_MAX);
  expect(kept).toContain(first);
  expect(home.released).toHaveLength(IDLE_GETTERS_MAX + 1);
  expect(kept.filter(id => home.released.includes(id))).toEqual([]);
});

describe('getting one message', () => {
  it('keeps a message while the client gets others from any number of queues', async () => {
    const client = await Client.connect();
    await client.declare('q');
    client.publish('q', 'a');
    const held = await client.get('q', 9);
    for (let i = 0; i <= IDLE_GETTERS_MAX; i++) {
      await client.declare(`other ${i}`);
      client.publish(`other ${i}`, 'x');
      const got = await client.get(`other ${i}`, 9);
      client.session.settle(9, got!.number, got!.number, 'settle');
    }
    await gateway.settle();
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ ready: 0, checkedOut: 1 });
    client.session.settle(9, held!.number, held!.number, 'settle');
    await gateway.settle();
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ ready: 0, checkedOut: 0 });
  });

  it('hands it out until it is settled, returned or discarded', async () => {
    const client = await Client.connect();
    await client.declare('q');
    expect(await client.get('q', 9)).toBeUndefined();
    for (const body of ['a', 'b']) client.publish('q', body);
    await gateway.settle();
    const first = await client.get('q', 9);
    expect(first).toMatchObject({ body: 'a', redelivered: false });
    client.session.settle(9, first!.number, first!.number, 'return');
    const again = await client.get('q', 9);
    expect(again).toMatchObject({ body: 'a', redelivered: true });
    client.session.settle(9, again!.number, again!.number, 'discard');
    const second = await client.get('q', 9);
    expect(second).toMatchObject({ body: 'b', redelivered: false });
    client.session.settle(9, second!.number, second!.number, 'settle');
    await gateway.settle();
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({
      ready: 0,
      checkedOut: 0,
      discarded: 1,
      settled: 1,
    });
  });

  it('returns as if never delivered when the client cannot take it', async () => {
    const client = await Client.connect();
    await client.declare('q', { arguments: new Map([['x-delivery-limit', { type: 'int32', value: 0 }]]) });
    client.publish('q', 'large');
    for (let times = 0; times < 3; times++) {
      const got = await client.get('q', 9);
      expect(got).toMatchObject({ body: 'large', redelivered: false });
      expect(client.session.refuse(9, got!.number)).toBe(true);
    }
    await gateway.settle();
    expect(await countOf('q')).toBe('1/0');
  });

  it('is settled by its own handle only', async () => {
    const client = await Client.connect();
    await client.declare('q');
    client.publish('q', 'a');
    await gateway.settle();
    const got = await client.get('q', 9);
    client.session.settle(8, got!.number, got!.number, 'settle');
    await gateway.settle();
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ checkedOut: 1, settled: 0 });
  });

  it('settles by itself, if asked to, and needs no further command for it', async () => {
    const client = await Client.connect();
    await client.declare('q');
    for (const body of ['a', 'b']) client.publish('q', body);
    await gateway.settle();
    await client.get('q', 9, true);
    await gateway.settle();
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ checkedOut: 0, settled: 1 });
    await client.get('q', 9, true);
    expect(await client.get('q', 9)).toBeUndefined();
    await gateway.answer(client.connection.close());
    expect(await countOf('q')).toBe('0/0');
  });
});

import { beforeEach, expect, it } from 'vitest';
import { LIST_START } from '../../../../../src/broker/session/listing/client-listing.ts';
import { groupId } from '../../../../../src/lib/ids.ts';
import { writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import { int, table } from '../../../../harness/broker/metadata.ts';
import { plainPublish } from '../../../../harness/broker/plain-publish.ts';
import { begin, Client, clock, countOf, gateway, service } from '../../../../harness/broker/session-client.ts';
import { consumerViews } from '../../../../harness/queue/shard-views.ts';

beforeEach(() => begin({ aheadBytesFirst: 100_000 }));

const PARTITIONS = 3;

async function clientOf(messages: number): Promise<Client> {
  const client = await Client.connect();
  await client.declare('q', { arguments: table({ 'x-parts': int(PARTITIONS) }) });
  for (let i = 0; i < messages; i++) client.publish('q', `${i}`);
  await gateway.settle();
  return client;
}

/** The client's socket takes messages until no more come. */
async function takeAll(client: Client): Promise<number> {
  for (let before = -1; before < client.taken.length;) {
    before = client.taken.length;
    await client.flush();
  }
  return client.taken.length;
}

const prefetchShown = (): number[] => service.list('consumers', LIST_START).rows.map(({ prefetch }) => prefetch);

it('a client can lower its prefetch below the number of partitions, and raise it again', async () => {
  const client = await clientOf(300);
  await client.consume('q', 1, { window: 60 });
  expect(await takeAll(client)).toBe(60);
  client.session.setConsumerPrefetch(1, 2);
  client.session.settle(1, 1, 60, 'settle');
  expect(await takeAll(client)).toBe(62);
  client.session.settle(1, 61, 61, 'settle');
  expect(await takeAll(client)).toBe(63);
  client.session.setConsumerPrefetch(1, 90);
  expect(await takeAll(client)).toBe(151);
  client.session.settle(1, 62, 151, 'settle');
  expect(await takeAll(client)).toBe(241);
});

it.each([0, 1])(
  'a client that began with a prefetch of 1 gets the messages of all partitions when it raises it (%i settled)',
  async settled => {
    const client = await clientOf(90);
    await client.consume('q', 1, { window: 1 });
    expect(await takeAll(client)).toBe(1);
    if (settled > 0) client.session.settle(1, 1, 1, 'settle');
    client.session.setConsumerPrefetch(1, 64);
    await takeAll(client);
    for (let done = settled; client.taken.length > done;) {
      const taken = client.taken.length;
      client.session.settle(1, done + 1, taken, 'settle');
      done = taken;
      await takeAll(client);
    }
    expect(client.taken).toHaveLength(90);
  },
);

it('operators see the prefetch for all partitions together', async () => {
  const client = await clientOf(0);
  await client.consume('q', 1, { window: 60 });
  await client.consume('q', 2, { window: 5 });
  await client.consume('q', 3);
  await client.consume('q', 4, { isCredited: true });
  client.session.setCredit(4, 7);
  expect(prefetchShown()).toEqual([60, 5, 0, 0]);
});

it('a client that saves progress has its whole time again, also for messages of other partitions', async () => {
  begin({ consumerTimeoutMs: 20_000 });
  const client = await clientOf(48);
  await client.consume('q', 1, { window: 48 });
  await takeAll(client);
  const resultOf = { consumer: 1, number: 1, note: 'progress' } as const;
  for (let seconds = 0; seconds < 60; seconds++) {
    clock.advance(1_000);
    service.checkTimeouts();
    if (seconds % 15 === 0) client.session.publish({ ...plainPublish('', 'half of it', { sequence: 0 }), resultOf });
  }
  expect(client.timeouts).toEqual([]);
});

it('a client may acknowledge messages of a partition that has ended before the others', async () => {
  const client = await clientOf(48);
  await client.consume('q', 1, { window: 48 });
  expect(await takeAll(client)).toBe(48);
  const queue = gateway.topology.queue('/', 'q')!;
  const [partition] = queue.siblings!;
  gateway.topology.removeQueue(queue.id);
  // The consumer would end when it looks at its queue again.
  gateway.changed = () => new Promise(() => {});
  const ended = { queue: partition!.id, ifUnused: false, ifEmpty: false };
  gateway.home(partition!.home)!.request(out => writeCommand(out, { kind: 'delete-queue', ...ended }), undefined);
  await gateway.settle();
  expect(client.cancelled).toEqual([]);
  client.session.settle(1, 1, 48, 'settle');
  await gateway.settle();
  const unacked = [queue, queue.siblings![1]!].map(({ id }) => gateway.machine('shard').queueCounts(id)!.unacked);
  expect(unacked).toEqual([0, 0]);
});

it('the prefetch of a channel applies to all partitions, together with those of its consumers', async () => {
  const client = await clientOf(300);
  client.session.setPrefetch('session', 5);
  await client.consume('q', 1, { window: 60 });
  expect(await takeAll(client)).toBe(5);
  await client.consume('q', 2, { window: 3 });
  for (let settled = 0; settled < 100; settled++) {
    const { handle, number } = client.taken[settled]!;
    client.session.settle(handle, number, number, 'settle');
    expect(await takeAll(client)).toBe(settled + 6);
    const held = client.taken.slice(settled + 1).filter(one => one.handle === 2);
    expect(held.length).toBeLessThanOrEqual(3);
  }
  expect(new Set(client.taken.map(({ handle }) => handle))).toEqual(new Set([1, 2]));
  client.session.setPrefetch('session', 0);
  expect(await takeAll(client)).toBeGreaterThan(120);
});

it.each([true, false])(
  'a consumer has equal shares in all partitions (it was there before them: %s)',
  async isOlder => {
    const client = await Client.connect();
    await client.declare('q');
    const consume = () => client.consume('q', 1, { window: 60 });
    if (isOlder) {
      await consume();
      for (let i = 0; i < 60; i++) client.publish('q', `${i}`);
      expect(await takeAll(client)).toBe(60);
    }
    const { id } = gateway.topology.queue('/', 'q')!;
    const groups = [2, 3].map(groupId);
    gateway.topology.changePartitions({
      queue: id,
      after: 0,
      wanted: PARTITIONS,
      partCount: PARTITIONS,
      isHeld: false,
      groups,
    });
    service.queueMoved(id);
    if (isOlder) client.session.settle(1, 1, 60, 'settle');
    else await consume();
    await gateway.settle();
    const before = client.taken.length;
    // All messages of a publisher with numbers go to the same partition.
    for (let number = 1; number <= 60; number++) {
      const producerSequence = { publisher: [1, 7], number, settledTo: 0 } as const;
      client.session.publish({ ...plainPublish('q', `${number}`, { sequence: 0 }), producerSequence });
    }
    expect((await takeAll(client)) - before).toBe(60 / PARTITIONS);
  },
);

it('a consumer that is cancelled before its queue has moved gets nothing', async () => {
  const client = await Client.connect();
  await client.declare('q');
  client.publish('q', 'x');
  const home = gateway.home(gateway.topology.queue('/', 'q')!.home)!;
  const consume = home.consume.bind(home);
  home.consume = (_id, _command, _receiver, onOutcome) => {
    home.consume = consume;
    void client.session.cancel(1);
    onOutcome({ kind: 'moving' });
  };
  await client.consume('q', 1);
  await client.flush();
  expect([client.taken, await countOf('q')]).toEqual([[], '1/0']);
});

it('a consumer is cancelled if its queue is deleted while a shard that will not report this accepts it', async () => {
  const client = await Client.connect();
  await client.declare('q');
  const queue = gateway.topology.queue('/', 'q')!;
  const home = gateway.home(queue.home)!;
  const consume = home.consume.bind(home);
  // The shard still has its partition, like one that the queue has left with messages.
  home.consume = (...request) => {
    consume(...request);
    gateway.topology.removeQueue(queue.id);
  };
  await client.consume('q', 1);
  expect(client.cancelled).toEqual([1]);
  expect(gateway.machine('shard').queueCounts(queue.id)!.consumers).toBe(0);
});

it('a consumer that has just returned a message that it cannot receive gets those of new partitions', async () => {
  const client = await Client.connect();
  client.isRefused = body => body === 'large';
  await client.declare('q');
  client.publish('q', 'large');
  await client.consume('q', 1);
  const pass = async (ms: number): Promise<void> => {
    clock.advance(ms);
    service.offerRefused();
    await gateway.settle();
  };
  await pass(1_000);
  const { id } = gateway.topology.queue('/', 'q')!;
  const groups = [2, 3].map(groupId);
  gateway.topology.changePartitions({
    queue: id,
    after: 0,
    wanted: PARTITIONS,
    partCount: PARTITIONS,
    isHeld: false,
    groups,
  });
  service.queueMoved(id);
  await pass(50);
  for (let number = 1; number <= 60; number++) client.publish('q', `${number}`);
  expect(await takeAll(client)).toBe(60);
});

it('a cancelled consumer leaves nothing behind in the prefetch of its channel', async () => {
  const client = await clientOf(0);
  client.session.setPrefetch('session', 5);
  for (let i = 0; i < 3; i++) {
    await client.consume('q', 1, { window: 3 });
    await gateway.answer(client.session.cancel(1));
  }
  await client.declare('plain');
  await client.consume('plain', 2);
  // The shard applies the prefetch of a channel that has a single consumer.
  expect(consumerViews(gateway.machine('shard'), gateway.self.node, gateway.self.incarnation)).toMatchObject([
    { prefetch: 5 },
  ]);
});

it('a channel can change its prefetch while it consumes from several partitions', async () => {
  const client = await clientOf(30);
  await client.consume('q', 1, { window: 3 });
  client.session.setPrefetch('session', 2);
  client.session.setPrefetch('session', 5);
  expect(await takeAll(client)).toBe(3);
});

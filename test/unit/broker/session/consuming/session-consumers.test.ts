import { beforeEach, describe, expect, it } from 'vitest';
import { begin, Client, clock, countOf, gateway } from '../../../../harness/broker/session-client.ts';
import { consumerViews, shardOverview } from '../../../../harness/queue/shard-views.ts';

beforeEach(() => begin());

describe('consuming', () => {
  const fill = async (client: Client, count: number, body = 'x'): Promise<void> => {
    await client.declare('q');
    for (let i = 0; i < count; i++) client.publish('q', `${i}${body}`);
    await gateway.settle();
  };

  it('goes no further ahead of the socket than the bound, and on with every flush, to the last message', async () => {
    for (const size of [1, 200, 5_000]) {
      begin();
      const client = await Client.connect();
      await fill(client, 60, '.'.repeat(size));
      await client.consume('q', 1);
      let before = -1;
      while (before < client.taken.length) {
        const ahead = client.taken.length - Math.max(0, before);
        expect(ahead).toBeLessThanOrEqual(Math.max(1, Math.min(10, Math.ceil(1_000 / size))));
        before = client.taken.length;
        await client.flush();
      }
      expect(client.taken.map(({ number }) => number)).toEqual(Array.from({ length: 60 }, (_, i) => i + 1));
    }
  });

  it('goes far ahead of the socket only while its client takes much', async () => {
    begin({ aheadBytesFirst: 100 });
    const client = await Client.connect();
    const takeAll = async (): Promise<void> => {
      for (let before = -1; before < client.taken.length;) {
        before = client.taken.length;
        await client.flush();
      }
    };
    await fill(client, 60);
    await client.consume('q', 1);
    expect(client.taken).toHaveLength(1);
    await takeAll();
    await fill(client, 20);
    expect(client.taken).toHaveLength(70);
    clock.advance(2_000);
    await takeAll();
    clock.advance(2_000);
    await fill(client, 20);
    expect(client.taken).toHaveLength(81);
    await takeAll();
    expect(client.taken.map(({ number }) => number)).toEqual(Array.from({ length: 100 }, (_, i) => i + 1));
  });

  it('settles what is acknowledged automatically when it leaves for the socket, not before', async () => {
    const client = await Client.connect();
    await fill(client, 5);
    await client.consume('q', 1, { autoAck: true });
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ checkedOut: 5, settled: 0 });
    await client.flush();
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ checkedOut: 0, settled: 5 });
  });

  it('holds a prefetch, changed or not, until something is settled', async () => {
    const client = await Client.connect();
    await fill(client, 8);
    client.session.setPrefetch('consumer', 2);
    await client.consume('q', 1);
    await client.flush();
    expect(client.taken).toHaveLength(2);
    client.session.setConsumerPrefetch(1, 3);
    await gateway.settle();
    expect(client.taken).toHaveLength(3);
    client.session.settle(1, 1, 2, 'settle');
    await gateway.settle();
    expect(client.taken).toHaveLength(5);
  });

  it('tells the shard at once of an acknowledgement if a client with Nagle could send the others only after an answer', async () => {
    const client = await Client.connect();
    await fill(client, 200);
    await client.consume('q', 1, { window: 10 });
    let sent = 0;
    // One acknowledgement leaves; the kernel keeps the others until something has come back.
    for (let answers = 0; answers < 20; answers++) {
      const [before, came] = [gateway.wakes, client.taken.length];
      const last = answers % 2 === 0 ? sent + 1 : came;
      client.session.settle(1, sent + 1, last, 'settle');
      sent = last;
      expect(gateway.wakes).toBe(before + 1);
      for (let i = 0; i < 3; i++) await client.flush();
      expect(client.taken.length).toBeGreaterThan(came);
    }
  });

  it('lets acknowledgements wait for company while the client has room for what comes', async () => {
    const client = await Client.connect();
    await client.declare('q');
    await client.consume('q', 1, { window: 100 });
    for (let i = 1; i <= 20; i++) {
      client.publish('q', `m-${i}`);
      await client.flush();
      const before = gateway.wakes;
      client.session.settle(1, i, i, 'settle');
      expect(gateway.wakes).toBe(before);
    }
  });

  it('tells the shard at once of acknowledgements for which other messages of a group wait', async () => {
    const client = await Client.connect();
    const wakesOf = async (queue: string, handle: number): Promise<number> => {
      client.publish(queue, 'x');
      client.session.setPrefetch('consumer', 100);
      await client.consume(queue, handle);
      await client.flush();
      const before = gateway.wakes;
      client.session.settle(handle, 1, 1, 'settle');
      return gateway.wakes - before;
    };
    await client.declare('plain');
    await client.declare('grouped', { arguments: new Map([['x-group-header', { type: 'string', value: 'account' }]]) });
    expect([await wakesOf('plain', 1), await wakesOf('grouped', 2)]).toEqual([0, 1]);
  });

  it('shares a prefetch of its session, which limits the messages of all consumers together', async () => {
    const client = await Client.connect();
    await fill(client, 20);
    client.session.setPrefetch('session', 4);
    await client.consume('q', 1);
    await client.flush();
    expect(client.taken).toHaveLength(4);
    await client.consume('q', 2);
    await client.flush();
    expect(client.taken).toHaveLength(4);
    client.session.settle(1, 1, 3, 'settle');
    await gateway.settle();
    await client.flush();
    expect(client.taken.map(({ handle }) => handle).slice(4)).toContain(2);
    expect(client.taken).toHaveLength(7);
  });

  it('ends the prefetch of its session when it gets one for each consumer', async () => {
    const client = await Client.connect();
    await fill(client, 20);
    client.session.setPrefetch('session', 1);
    client.session.setPrefetch('consumer', 5);
    await client.consume('q', 1);
    await client.flush();
    expect(client.taken).toHaveLength(5);
  });

  it('keeps a prefetch of its session that is smaller than the number of its consumers', async () => {
    const client = await Client.connect();
    await fill(client, 6);
    client.session.setPrefetch('session', 1);
    for (const handle of [1, 2, 3]) await client.consume('q', handle);
    await client.flush();
    const seen: string[] = [];
    while (seen.length < client.taken.length) {
      expect(client.taken).toHaveLength(seen.length + 1);
      const { handle, number, body } = client.taken.at(-1)!;
      seen.push(body);
      client.session.settle(handle, number, number, 'settle');
      await gateway.settle();
      await client.flush();
    }
    expect(seen).toHaveLength(6);
    expect(new Set(seen).size).toBe(6);
  });

  it('neither counts automatic acknowledgements in the prefetch of its session, nor shares it with them', async () => {
    const client = await Client.connect();
    await fill(client, 5);
    client.session.setPrefetch('session', 2);
    await client.consume('q', 1, { autoAck: true });
    await client.flush();
    expect(client.taken).toHaveLength(5);
    await client.declare('other');
    await client.consume('other', 2);
    for (const body of ['a', 'b', 'c']) client.publish('other', body);
    await gateway.settle();
    expect(client.taken.slice(5).map(({ body }) => body)).toEqual(['a', 'b']);
  });

  it('keeps back what is acknowledged automatically while the client has all that the prefetch allows', async () => {
    const client = await Client.connect();
    await fill(client, 1);
    client.session.setPrefetch('session', 1);
    await client.consume('q', 1);
    await client.declare('other');
    await client.consume('other', 2, { autoAck: true });
    for (const body of ['a', 'b', 'c', 'd']) client.publish('other', body);
    await client.flush();
    expect(client.taken).toHaveLength(1);
    client.publish('q', 'next');
    await gateway.settle();
    client.session.settle(1, 1, 1, 'settle');
    await client.flush();
    expect(client.taken.map(({ body }) => body)).toEqual(['0x', 'a', 'b', 'c', 'd', 'next']);
    client.publish('other', 'e');
    client.publish('other', 'f');
    await client.flush();
    // Not handed over is not acknowledged.
    await gateway.answer(client.session.cancel(2));
    await client.flush();
    expect(client.taken).toHaveLength(6);
    expect(await countOf('other')).toBe('2/0');
  });

  it('hands replies over whatever the prefetch of its session allows', async () => {
    const client = await Client.connect();
    await fill(client, 1);
    client.session.setPrefetch('session', 1);
    await client.consume('q', 1);
    const replies = await gateway.answer(client.session.consumeReplies({ consumer: 2, tag: '' }));
    if (!replies.ok) throw new Error(replies.error.code);
    client.publish(replies.value.queue, 'reply');
    await gateway.settle();
    expect(client.taken.map(({ body }) => body)).toEqual(['0x', 'reply']);
  });

  it('lets any consumer use what is free of the prefetch of its session, whatever the others hold', async () => {
    const client = await Client.connect();
    await fill(client, 4);
    await client.declare('other');
    client.session.setPrefetch('session', 4);
    await client.consume('q', 1);
    await client.consume('other', 2);
    // Tasks for later: the client holds them and asks for more.
    await client.flush();
    expect(client.taken).toHaveLength(4);
    client.session.setPrefetch('session', 7);
    for (const body of ['a', 'b', 'c', 'd']) client.publish('other', body);
    await client.flush();
    expect(client.taken.slice(4).map(({ body }) => body)).toEqual(['a', 'b', 'c']);
    client.publish('q', 'next');
    client.session.settle(2, client.taken[4]!.number, client.taken[4]!.number, 'settle');
    client.session.settle(2, client.taken[5]!.number, client.taken[5]!.number, 'settle');
    await client.flush();
    expect(new Set(client.taken.slice(7).map(({ body }) => body))).toEqual(new Set(['next', 'd']));
  });

  it('leaves messages beyond the prefetch of its session to others, as if never delivered', async () => {
    const busy = await Client.connect();
    await busy.declare('q');
    await busy.declare('other');
    busy.session.setPrefetch('session', 1);
    await busy.consume('q', 1);
    await busy.consume('other', 2);
    // Both come at once, and there is room for one.
    busy.publish('q', 'task');
    busy.publish('other', 'task');
    await busy.flush();
    expect(busy.taken).toHaveLength(1);
    const left = busy.taken[0]!.handle === 1 ? 'other' : 'q';
    expect(await countOf(left)).toBe('1/1');
    const free = await Client.connect();
    await free.consume(left, 1);
    expect(free.taken).toMatchObject([{ body: 'task', redelivered: false }]);
  });

  it('marks all that a consumer had when it ended: what comes unmarked comes in order', async () => {
    const first = await Client.connect();
    await fill(first, 5);
    await first.consume('q', 1, { window: 2 });
    const second = await Client.connect();
    await second.consume('q', 1, { window: 2 });
    await gateway.answer(first.connection.close());
    second.session.settle(1, 1, 2, 'settle');
    await gateway.settle();
    second.session.settle(1, 3, 4, 'settle');
    await gateway.settle();
    const seen = second.taken.map(({ body, redelivered }) => `${body}${redelivered ? ' again' : ''}`);
    expect(seen).toEqual(['2x', '3x', '0x again', '1x again', '4x']);
  });

  it('ends with a cancellation: what is unsettled can be settled, and then the shard forgets the consumer', async () => {
    const client = await Client.connect();
    await fill(client, 3);
    await client.consume('q', 1, { window: 2 });
    await gateway.answer(client.session.cancel(1));
    client.session.settle(1, 1, 1, 'return');
    client.session.settle(1, 2, 2, 'settle');
    await gateway.settle();
    expect(await countOf('q')).toBe('2/0');
    expect(client.taken).toHaveLength(2);
    expect(consumerViews(gateway.machine('shard'), gateway.self.node, gateway.self.incarnation)).toEqual([]);
  });

  it('leaves nothing behind when a consumer with automatic acknowledgement is cancelled before its last flush', async () => {
    const client = await Client.connect();
    await fill(client, 3);
    await client.consume('q', 1, { autoAck: true });
    await gateway.answer(client.session.cancel(1));
    await client.flush();
    await gateway.settle();
    expect(await countOf('q')).toBe('0/0');
    expect(consumerViews(gateway.machine('shard'), gateway.self.node, gateway.self.incarnation)).toEqual([]);
  });

  it('is cancelled with its queue, once', async () => {
    const client = await Client.connect();
    await fill(client, 1);
    await client.consume('q', 4);
    const other = await Client.connect();
    await gateway.answer(other.session.deleteQueue({ name: 'q', ifUnused: false, ifEmpty: false }));
    await gateway.settle();
    expect(client.cancelled).toEqual([4]);
    client.session.settle(4, 1, 1, 'settle');
    await gateway.answer(client.session.cancel(4));
    expect(client.cancelled).toEqual([4]);
  });

  it('refuses a consumer tag that no protocol could carry', async () => {
    const client = await Client.connect();
    await client.declare('q');
    const consumed = client.session.consume({
      queue: 'q',
      consumer: 1,
      tag: 'x'.repeat(100_000),
      autoAck: false,
      exclusive: false,
      arguments: new Map(),
      window: undefined,
    });
    expect(await consumed).toMatchObject({ ok: false, error: { code: 'invalid' } });
  });

  it('refuses a second consumer where one is exclusive, and leaves nothing of it', async () => {
    const client = await Client.connect();
    await fill(client, 1);
    expect(await client.consume('q', 1, { exclusive: true })).toMatchObject({ ok: true });
    expect(await client.consume('q', 2)).toMatchObject({ ok: false, error: { code: 'exclusive-consumer' } });
    await gateway.answer(client.session.cancel(1));
    expect(await client.consume('q', 3)).toMatchObject({ ok: true });
  });
});

describe('what is settled', () => {
  it('is known when the homes have decided everything before', async () => {
    const client = await Client.connect();
    await client.declare('q');
    client.publish('q', 'one', { isConfirmed: false });
    await client.consume('q', 1);
    client.publish('q', 'two');
    client.session.settle(1, 1, 1, 'settle');
    gateway.stalled.add('shard');
    let isSettled = false;
    void client.session.settled().then(() => {
      isSettled = true;
    });
    await gateway.settle();
    expect(isSettled).toBe(false);
    gateway.stalled.clear();
    await gateway.settle();
    expect(isSettled).toBe(true);
    expect(client.confirms).toEqual(['+1-1']);
    await gateway.answer(client.connection.close());
    expect(await countOf('q')).toBe('1/0');
  });

  it('is known at once when nothing was asked', async () => {
    const client = await Client.connect();
    await gateway.answer(client.session.settled());
  });
});

describe('a queue for replies', () => {
  const asked = async () => {
    const client = await Client.connect();
    const result = await gateway.answer(client.session.consumeReplies({ consumer: 1, tag: 'replies' }));
    if (!result.ok) throw new Error(result.error.code);
    return { client, queue: result.value.queue };
  };

  it('brings what anybody publishes to its name, and is otherwise not to be found', async () => {
    const { client, queue } = await asked();
    expect(queue).toMatch(/^amq\.rabbitmq\.reply-to\.warren\..{22}==$/);
    const server = await Client.connect();
    expect(server.publish(queue, 'answer')).toBe('routed');
    await gateway.settle();
    expect(client.taken.map(({ body }) => body)).toEqual(['answer']);
    expect(await countOf(queue)).toBe('0/1');
    for (const { session } of [client, server]) {
      expect(await gateway.answer(session.purgeQueue(queue))).toMatchObject({ error: { code: 'no-queue' } });
      const binding = { queue, exchange: 'amq.topic', routingKey: '', arguments: new Map() };
      expect(await gateway.answer(session.bindQueue(binding))).toMatchObject({ error: { code: 'no-queue' } });
    }
  });

  it.each(['cancel', 'close'] as const)('goes with its consumer: %s', async how => {
    const { client, queue } = await asked();
    if (how === 'cancel') await gateway.answer(client.session.cancel(1));
    else await gateway.answer(client.connection.close());
    await gateway.settle();
    const server = await Client.connect();
    // The cluster takes the name away once the home has deleted the queue; this gateway does so for a closed connection only.
    expect(server.publish(queue, 'too late')).toBe(how === 'close' ? 'unroutable' : 'routed');
    await gateway.settle();
    expect(client.taken).toEqual([]);
    expect(shardOverview(gateway.machine('volatile')).queues).toEqual([]);
  });
});

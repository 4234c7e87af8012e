import { beforeEach, describe, expect, it, vi } from 'vitest';
import { SeededRandom } from '../../../../../src/lib/random.ts';
import type { FieldTable } from '../../../../../src/message/field-table.ts';
import { Settlements } from '../../../../../src/protocols/socket/settlements.ts';
import { begin, Client, clock, gateway, service } from '../../../../harness/broker/session-client.ts';
import { shardOverview } from '../../../../harness/queue/shard-views.ts';

const PREFETCH = 2;

let client: Client;
let settled: number;

beforeEach(async () => {
  begin();
  client = await Client.connect();
  settled = 0;
});

const fill = async (count: number, queueArguments: FieldTable = new Map(), durable = true): Promise<void> => {
  await client.declare('q', { arguments: queueArguments, durable });
  for (let i = 0; i < count; i++) client.publish('q', `m-${i}`);
  await gateway.settle();
};

/** Acknowledges all its messages `times` times, and takes `ms` for each. So does the log. */
async function work(times: number, ms: number): Promise<void> {
  for (let i = 0; i < times; i++) {
    clock.advance(ms);
    acknowledge();
    clock.advance(ms);
    await client.flush();
  }
}

/** Returns what came at once. */
function acknowledge(): readonly string[] {
  const before = client.taken.length;
  const [first, last] = [client.taken[settled]!.number, client.taken.at(-1)!.number];
  settled = before;
  client.session.settle(1, first, last, 'settle');
  return client.taken.slice(before).map(({ body }) => body);
}

const places = (of: Client): number[] => of.taken.map(({ body }) => Number(body.slice(2)));
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
/** With this consumer, but not with its client. */
const parked = (kind: 'shard' | 'volatile' = 'shard'): number =>
  shardOverview(gateway.machine(kind)).messages.checkedOut - (client.taken.length - settled);

describe('a client that acknowledges fast', () => {
  it('gets its next messages at once, in order, and never more than its prefetch', async () => {
    await fill(500);
    await client.consume('q', 1, { window: PREFETCH });
    await work(60, 1);
    expect(parked()).toBeGreaterThan(0);
    for (let i = 0; i < 50; i++) {
      expect(acknowledge()).toHaveLength(PREFETCH);
      await client.flush();
    }
    expect(places(client)).toEqual(upTo(client.taken.length));
  });

  it.each([2, 20])(
    'is taken for fast if Nagle keeps its acknowledgements back, with a log that takes %i ms',
    async ms => {
      await fill(1_000);
      const window = 5;
      await client.consume('q', 1, { window });
      const given: number[] = [];
      for (let i = 0; i < 150; i++) {
        const before = client.taken.length;
        // One acknowledgement leaves, and the others behind whatever comes.
        client.session.settle(1, settled + 1, ++settled, 'settle');
        if (client.taken.length === before) {
          clock.advance(ms);
          await client.flush();
        }
        if (settled < before) client.session.settle(1, settled + 1, before, 'settle');
        settled = before;
        given.push(client.taken.length - before);
        clock.advance(ms);
        await client.flush();
      }
      expect(given[0]).toBe(1);
      expect(given.at(-1)).toBe(window);
      expect(places(client)).toEqual(upTo(client.taken.length));
    },
  );

  it('gets as much as it can use, out of what it may have ahead of its socket', async () => {
    await fill(2_000);
    await client.consume('q', 1, { window: PREFETCH });
    let most = 0;
    for (let i = 0; i < 150; i++) {
      clock.advance(2);
      while (client.taken.length > settled) acknowledge();
      clock.advance(2);
      await client.flush();
      most = Math.max(most, PREFETCH + parked());
    }
    expect(most).toBe(10);
  });

  it('has nothing kept for it before it has shown that it is fast, nor if it works on its messages', async () => {
    await fill(200);
    await client.consume('q', 1, { window: PREFETCH });
    for (let i = 0; i < 15; i++) {
      await work(1, 2);
      expect(parked()).toBe(0);
    }
    for (let i = 0; i < 30; i++) {
      await work(1, 30);
      expect(parked()).toBe(0);
    }
  });

  it('loses its prepared messages soon after it has stopped, as if they had never been delivered', async () => {
    await fill(300);
    await client.consume('q', 1, { window: PREFETCH });
    await work(60, 1);
    expect(parked()).toBeGreaterThan(0);
    clock.advance(60);
    await gateway.settle();
    expect(parked()).toBe(0);
    const other = await Client.connect();
    await other.consume('q', 1, { window: 3 });
    const next = places(client).at(-1)! + 1;
    expect(other.taken.map(({ body, redelivered }) => [body, redelivered])).toEqual(
      [next, next + 1, next + 2].map(place => [`m-${place}`, false]),
    );
    // And it goes on where it was.
    acknowledge();
    await client.flush();
    expect(places(client).slice(-PREFETCH)).toEqual([next + 3, next + 4]);
  });

  it('has nothing left of a queue that is purged but what it can see', async () => {
    await fill(300);
    await client.consume('q', 1, { window: PREFETCH });
    await work(60, 1);
    expect(parked()).toBeGreaterThan(0);
    const other = await Client.connect();
    const purged = await gateway.answer(other.session.purgeQueue('q'));
    expect(purged).toEqual({ ok: true, value: { messageCount: 300 - client.taken.length } });
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ ready: 0, checkedOut: PREFETCH });
  });

  it('has part of a queue, which is not empty for a client that deletes it if empty', async () => {
    await fill(125);
    await client.consume('q', 1, { window: PREFETCH });
    while (shardOverview(gateway.machine('shard')).messages.ready > 0) await work(1, 1);
    expect(parked()).toBeGreaterThan(0);
    const other = await Client.connect();
    const deleted = await gateway.answer(other.session.deleteQueue({ name: 'q', ifUnused: false, ifEmpty: true }));
    expect(deleted).toMatchObject({ error: { code: 'not-empty' } });
  });

  it('has part of it only when the queue has it back, also if that began before the request', async () => {
    await fill(300);
    await client.consume('q', 1, { window: PREFETCH });
    await work(60, 1);
    clock.advance(60);
    const isBack = vi.fn();
    void service.giveBack(gateway.topology.queue('/', 'q')!.id).then(isBack);
    await Promise.resolve();
    await Promise.resolve();
    expect(parked()).toBeGreaterThan(0);
    expect(isBack).not.toHaveBeenCalled();
    await gateway.settle();
    expect(parked()).toBe(0);
    expect(isBack).toHaveBeenCalled();
  });

  it('may have some with a node that answers only after a failover: the purge waits, and no more are parked', async () => {
    const limits = { isNodeSilent: true };
    begin(limits);
    client = await Client.connect();
    await fill(3_000);
    await client.consume('q', 1, { window: PREFETCH });
    await work(60, 1);
    expect(parked()).toBeGreaterThan(0);
    const ended = vi.fn();
    const purged = (await Client.connect()).session.purgeQueue('q').finally(ended);
    await client.flush();
    await work(1_200, 1);
    expect(ended).not.toHaveBeenCalled();
    expect(parked()).toBe(0);
    limits.isNodeSilent = false;
    clock.advance(100);
    expect(await gateway.answer(purged)).toEqual({ ok: true, value: { messageCount: 3_000 - client.taken.length } });
    expect(parked()).toBe(0);
  });

  it('may have some with a node that never answers: the queue is neither purged, nor deleted for being empty', async () => {
    begin({ isNodeSilent: true });
    client = await Client.connect();
    await fill(1);
    const purged = client.session.purgeQueue('q');
    for (let seconds = 0; seconds <= 30; seconds++) {
      await gateway.settle();
      clock.advance(1_000);
    }
    expect(await gateway.answer(purged)).toMatchObject({ error: { code: 'unavailable' } });
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ ready: 1 });
    const deleted = await gateway.answer(client.session.deleteQueue({ name: 'q', ifUnused: false, ifEmpty: true }));
    expect(deleted).toMatchObject({ error: { code: 'unavailable' } });
  });

  it('does not lose it because its node stood still', async () => {
    await fill(300);
    await client.consume('q', 1, { window: PREFETCH });
    await work(60, 1);
    const before = parked();
    clock.standStill(1_000);
    await gateway.settle();
    expect(parked()).toBe(before);
  });

  it('gets nothing of it from a node that has lost its place: others may have it by now', async () => {
    await fill(300);
    await client.consume('q', 1, { window: PREFETCH });
    await work(60, 1);
    expect(parked()).toBeGreaterThan(0);
    gateway.isServing = false;
    expect(acknowledge()).toEqual([]);
  });

  it.each([
    ['cancels', () => client.session.cancel(1)],
    ['gets another window', () => client.session.setConsumerPrefetch(1, 1)],
    ['shares a prefetch from now on', () => client.session.setPrefetch('session', PREFETCH)],
    [
      'returns a message',
      () => client.session.settle(1, client.taken.at(-1)!.number, client.taken.at(-1)!.number, 'return'),
    ],
  ])('loses it at once when it %s', async (_, act) => {
    await fill(300);
    await client.consume('q', 1, { window: PREFETCH });
    await work(60, 1);
    expect(parked()).toBeGreaterThan(0);
    void act();
    await client.flush();
    const isReturned = client.taken.at(-1)!.redelivered;
    expect(shardOverview(gateway.machine('shard')).messages.checkedOut).toBe(PREFETCH);
    const seen = places(client);
    expect(isReturned ? seen.slice(0, -1) : seen).toEqual(upTo(isReturned ? seen.length - 1 : seen.length));
  });

  it('keeps little from an idle one once it has become slow', async () => {
    await fill(500);
    await client.consume('q', 1, { window: PREFETCH });
    await work(60, 1);
    expect(parked()).toBeGreaterThan(0);
    for (let ms = 0; ms < 140; ms += 35) {
      clock.advance(35);
      const { number } = client.taken[settled++]!;
      client.session.settle(1, number, number, 'settle');
      await client.flush();
    }
    expect(parked()).toBe(0);
  });

  it('may settle messages while they are delivered', async () => {
    await fill(300);
    const settlements = new Settlements(client.session);
    client.deliver = ({ consumer, number }) => settlements.add(consumer, number, 'settle');
    await client.consume('q', 1, { window: PREFETCH });
    for (let i = 0; i < 200; i++) {
      clock.advance(1);
      settlements.flush();
      clock.advance(1);
      await client.flush();
    }
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ ready: 0, checkedOut: 0 });
  });

  it.each([8, 17, 128])('gets all messages when consumers share a prefetch in the middle, seed %i', async seed => {
    const random = new SeededRandom(seed);
    const settle = (max: number): void => {
      const news = client.taken.slice(settled, settled + max);
      settled += news.length;
      for (const { handle, number } of news) client.session.settle(handle, number, number, 'settle');
    };
    const step = async (): Promise<void> => {
      clock.advance(1);
      settle(99);
      clock.advance(1);
      await client.flush();
    };
    await fill(300);
    await client.declare('empty');
    const window = random.integer(1, 4);
    await client.consume('q', 1, { window });
    await client.consume('empty', 2, { window });
    for (let steps = random.integer(40, 69); steps > 0; steps--) await step();
    settle(random.integer(0, 3));
    if (random.integer(0, 1) === 0) client.connection.flushed(client.connection.deliveredMark());
    client.session.setPrefetch('session', random.integer(1, 14));
    await client.flush();
    for (let i = 0; i < 330 && client.taken.length < 300; i++) await step();
    expect(client.taken).toHaveLength(300);
  });

  it('leaves nothing behind when its connection ends', async () => {
    await fill(300);
    await client.consume('q', 1, { window: PREFETCH });
    await work(60, 1);
    await gateway.answer(client.connection.close());
    expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ checkedOut: 0, ready: 300 - settled });
    clock.advance(100);
    expect(clock.timerCount).toBe(0);
  });

  it('loses it unmarked when its connection ends, and what it has seen marked', async () => {
    await fill(300, new Map([['x-delivery-limit', { type: 'int32', value: 3 }]]));
    await client.consume('q', 1, { window: PREFETCH });
    await work(60, 1);
    expect(parked()).toBeGreaterThan(0);
    await gateway.answer(client.connection.close());
    const other = await Client.connect();
    await other.consume('q', 1, { window: 5 });
    expect(other.taken.map(({ body, deliveryCount }) => [body, deliveryCount])).toEqual(
      [1, 1, 0, 0, 0].map((count, i) => [`m-${settled + i}`, count]),
    );
  });

  it('loses it marked, but not counted, when its node stops, because later messages may have overtaken it', async () => {
    await fill(300, new Map([['x-delivery-limit', { type: 'int32', value: 3 }]]));
    await client.consume('q', 1, { window: PREFETCH });
    await work(60, 1);
    const held = parked() + PREFETCH;
    expect(held).toBeGreaterThan(PREFETCH);
    const other = await Client.connect();
    await other.consume('q', 1, { window: 300 });
    await gateway.answer(client.connection.close('dismissed'));
    for (let i = 0; i < 10; i++) await other.flush();
    const unmarked = other.taken.filter(({ redelivered }) => !redelivered).map(({ body }) => Number(body.slice(2)));
    expect(unmarked).toEqual(upTo(other.taken.length - held).map(i => settled + held + i));
    expect(new Set(other.taken.map(({ deliveryCount }) => deliveryCount))).toEqual(new Set([0]));
  });

  it.each([
    { isSingle: false, isLate: true },
    { isSingle: true, isLate: false },
  ])(
    'leaves unmarked messages that come late to another consumer, unless one is active at a time: %j',
    async ({ isSingle, isLate }) => {
      await fill(300, new Map([['x-single-active-consumer', { type: 'boolean', value: isSingle }]]));
      await client.consume('q', 1, { window: PREFETCH });
      await work(60, 1);
      expect(parked()).toBeGreaterThan(0);
      const other = await Client.connect();
      await other.consume('q', 1, { window: 300 });
      await gateway.answer(client.connection.close());
      for (let i = 0; i < 10; i++) await other.flush();
      const unmarked = other.taken.filter(({ redelivered }) => !redelivered).map(({ body }) => Number(body.slice(2)));
      expect(unmarked.length).toBeGreaterThan(PREFETCH);
      expect(unmarked.some((place, i) => place < unmarked[i - 1]!)).toBe(isLate);
    },
  );

  it.each<[string, FieldTable]>([
    ['single active consumer', new Map([['x-single-active-consumer', { type: 'boolean', value: true }]])],
    ['delivery limit', new Map([['x-delivery-limit', { type: 'int32', value: 1 }]])],
    ['retries', new Map([['x-delayed-retry-min', { type: 'int32', value: 1_000 }]])],
  ])('gets its next messages at once of a queue with a %s', async (_, queueArguments) => {
    await fill(300, queueArguments);
    await client.consume('q', 1, { window: PREFETCH });
    await work(60, 1);
    expect(acknowledge()).toHaveLength(PREFETCH);
    expect(places(client)).toEqual(upTo(client.taken.length));
  });

  it.each<[string, boolean, FieldTable, boolean]>([
    [
      'of a queue that gives up what is lost once',
      true,
      new Map([['x-delivery-limit', { type: 'int32', value: 0 }]]),
      false,
    ],
    [
      'as the only consumer of a queue with a delivery limit',
      true,
      new Map([['x-delivery-limit', { type: 'int32', value: 3 }]]),
      true,
    ],
    ['of a queue with priorities', true, new Map([['x-max-priority', { type: 'int32', value: 3 }]]), false],
    ['of a queue in the memory of a node', false, new Map(), false],
  ])('gets nothing ahead %s', async (_, isDurable, queueArguments, exclusive) => {
    await fill(300, queueArguments, isDurable);
    await client.consume('q', 1, { window: PREFETCH, exclusive });
    for (let i = 0; i < 80; i++) {
      await work(1, 2);
      expect(parked(isDurable ? 'shard' : 'volatile')).toBe(0);
    }
  });
});

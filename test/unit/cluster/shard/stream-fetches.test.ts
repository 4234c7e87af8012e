import { expect, it } from 'vitest';
import type { Decision } from '../../../../src/broker/gateway/gateway.ts';
import { ShardClient } from '../../../../src/cluster/shard/shard-client.ts';
import { utf8Decode } from '../../../../src/lib/bytes.ts';
import { consumerId, incarnation } from '../../../../src/lib/ids.ts';
import { OLDEST_VERSION } from '../../../../src/lib/versions.ts';
import { decodeMessageBlock } from '../../../../src/message/message-block.ts';
import { type Credit, writeCommand } from '../../../../src/queue/commands/command-table.ts';
import { Settlement } from '../../../../src/queue/commands/commands.ts';
import type { QueueConfig } from '../../../../src/queue/commands/queue-config.ts';
import type { StreamOffset } from '../../../../src/queue/commands/stream-offset.ts';
import { LeadingShard } from '../../../harness/cluster/leading-shard.ts';
import { ALICE, concat, declare, dump, message, QUEUE, restoreMachine } from '../../../harness/queue/shard-driver.ts';

const CREDIT = { prefetch: 0, deliverThrough: 100, bytesThrough: 1e9 };
const SUSPENDED = { prefetch: 0, deliverThrough: 0, bytesThrough: 0 };
const [ONE, OTHER] = [consumerId(1), consumerId(2)];

/** A stream whose leader is on the node of its readers. */
function stream(config: Partial<QueueConfig> = {}) {
  const shard = new LeadingShard();
  const limits = {
    batchBytesMax: 100_000,
    bytesMax: 1e7,
    commandsMax: 1_000,
    attachTimeoutMs: 100,
    reportAfterMs: 1e9,
  };
  const client = new ShardClient(
    { node: ALICE, incarnation: incarnation(1), ...limits },
    {
      topologyIndex: () => 1,
      leader: () => shard.leader,
      wake: () => {},
      monotonicMs: () => shard.timeMs,
      isShortOfMemory: () => false,
      mayServe: () => true,
      fenced: expect.fail,
    },
  );
  const run = (): void => {
    for (let turn = 0; turn < 4; turn++) {
      client.process();
      shard.commitAll();
    }
  };
  const publish = (...bodies: string[]): void => {
    for (const body of bodies) client.publish([QUEUE], message(body), undefined, 0);
    run();
  };
  /** The list gets the body, the offset and the stream's end of each delivery. */
  const read = (consumer = ONE, credit: Partial<Credit> = {}, offset: StreamOffset = { from: 'first' }): string[] => {
    const got: string[] = [];
    const command = { queue: QUEUE, tag: '', exclusive: false, priority: 0, isReader: true, ...CREDIT, ...credit };
    client.consume(
      consumer,
      { ...command, offset },
      {
        deliver: ({ content, more, offset, streamEnd = '?' }) =>
          got.push(`${utf8Decode(decodeMessageBlock(concat([content, ...more])).body)} ${offset}/${streamEnd}`),
        cancelled: () => got.push('cancelled'),
      },
      () => {},
    );
    run();
    return got;
  };
  const pause = (isPaused: boolean): void => {
    client.request(out => writeCommand(out, { kind: 'pause', queue: QUEUE, isPaused }), undefined);
    run();
  };
  client.requireVersion(OLDEST_VERSION);
  client.request(declare(QUEUE, { stream: {}, ...config }), undefined);
  /** Returns the number of messages that have no references then. */
  const bundle = async (): Promise<number> => {
    for (let tick = 0; tick < 10; tick++) {
      shard.leader.reconcile();
      await new Promise(setImmediate);
      run();
    }
    return shard.machine.streamView(QUEUE)!.firstReference;
  };
  return { shard, client, run, publish, read, pause, bundle };
}

it('reads within the prefetch without an entry, and reports the totals after a second', () => {
  const { shard, client, run, publish, read } = stream();
  publish('a', 'b', 'c', 'd');
  const got = read(ONE, { prefetch: 2 });
  const { index } = shard;
  for (let i = 0; i < 2; i++) client.settle(ONE, Settlement.settle, [2, 2]);
  run();
  expect([got, shard.index]).toEqual([['a 0/4', 'b 1/4', 'c 2/4'], index]);
  shard.clock.advance(1_000);
  run();
  expect(shard.machine.queueTraffic(QUEUE)).toMatchObject({ delivered: 3, settled: 1 });
});

it('continues with a new leader, whatever the old one was reading', () => {
  const { shard, run, publish, read } = stream();
  const got = read();
  publish('a');
  shard.areBodiesAtHand = false;
  publish('b');
  shard.changeLeader();
  run();
  shard.readBodies();
  expect(got).toEqual(['a 0/1', 'b 1/2']);
});

it('gives a waiting reader a burst that exceeds the retention, and a late one what is left', () => {
  const { publish, read } = stream({ stream: { maxBytes: 1 } });
  const got = read();
  publish('a', 'b', 'c');
  expect([got, read(OTHER)]).toEqual([['a 0/3', 'b 1/3', 'c 2/3'], ['c 2/3']]);
});

it('skips a message that was dropped and deleted while it was being read', async () => {
  const { shard, publish, read } = stream({ stream: { maxBytes: 1 } });
  publish('a');
  shard.areBodiesAtHand = false;
  const got = read();
  shard.log.clear();
  shard.areBodiesAtHand = true;
  publish('b');
  shard.readBodies();
  await new Promise(setImmediate);
  expect(got).toEqual(['b 1/2']);
});

it('reads a message from its bundle if its first body was deleted while it was being read', async () => {
  const { shard, publish, read, bundle } = stream();
  publish(...'abc');
  const entry = shard.index;
  publish(...'defghi');
  shard.areBodiesAtHand = false;
  const got = read();
  shard.areBodiesAtHand = true;
  expect(await bundle()).toBe(3);
  shard.log.delete(entry);
  shard.readBodies();
  await new Promise(setImmediate);
  expect(got).toEqual([...'abcdefghi'].map((body, offset) => `${body} ${offset}/9`));
});

it('begins by time within a bundle, also after a restart of the leader', async () => {
  const { shard, client, run, publish, read, bundle } = stream();
  publish('a');
  shard.clock.advance(10);
  publish(...'bcdefghi');
  expect(await bundle()).toBe(3);
  const got = read(ONE, { deliverThrough: 0 }, { from: 'age', ageMs: 5 });
  shard.machine.become(restoreMachine(dump(shard.machine, shard.index), { term: 1, index: shard.index }));
  shard.changeLeader();
  client.credit(ONE, { ...CREDIT, deliverThrough: 3 });
  run();
  expect(got).toEqual(['b 1/9', 'c 2/9', 'd 3/9']);
});

it('reads a bundle once for a reader with a small prefetch, even if no cache has it', async () => {
  const { shard, client, run, publish, read, bundle } = stream();
  publish(...'abcdefghi');
  expect(await bundle()).toBe(3);
  const got = read(ONE, { prefetch: 1 });
  shard.areBodiesAtHand = false;
  for (const number of [1, 2]) {
    client.settle(ONE, Settlement.settle, [number, number]);
    run();
  }
  expect(got).toEqual(['a 0/9', 'b 1/9', 'c 2/9']);
});

it('bundles a small stream only when memory is short, and none while a disk is', async () => {
  const { shard, publish, bundle } = stream();
  publish(...'abcdefgh');
  expect(await bundle()).toBe(0);
  shard.leader.bundler!.hurry();
  shard.isDiskShort = true;
  expect(await bundle()).toBe(0);
  shard.isDiskShort = false;
  expect(await bundle()).toBe(3);
});

it('makes no copies while a replica has no room for them, unless memory is short', async () => {
  const { shard, publish, bundle } = stream();
  publish(...'abcdefghi');
  shard.leader.bundler!.pause();
  expect(await bundle()).toBe(0);
  shard.leader.bundler!.hurry();
  expect(await bundle()).toBe(3);
});

it('bundles the messages after a lost body, and leaves the report to their readers', async () => {
  const { shard, publish, bundle } = stream();
  publish('a');
  shard.log.clear();
  publish(...'bcdefghijkl');
  expect(await bundle()).toBe(6);
  expect([0, 3].map(offset => shard.machine.streamView(QUEUE)!.bundleAt(offset)?.count)).toEqual([undefined, 3]);
});

it('puts a message together that is larger than the cache', () => {
  const { shard, publish, read } = stream();
  const body = '0123456789'.repeat(50_000);
  publish(body, 'b');
  shard.areBodiesAtHand = false;
  const got = read();
  for (let i = 0; i < 20; i++) shard.readBodies();
  expect(got.map(one => one.replace(body, 'large'))).toEqual(['large 0/2', 'b 1/2']);
});

it('holds a fetch while the stream is paused', () => {
  const { publish, read, pause } = stream();
  const got = read();
  pause(true);
  publish('a');
  expect(got).toEqual([]);
  pause(false);
  expect(got).toEqual(['a 0/1']);
});

it('serves only the single active reader, which a suspended client is not', () => {
  const { client, run, publish, read } = stream({ singleActive: true });
  const got = [read(ONE), read(OTHER)];
  client.credit(ONE, SUSPENDED);
  client.credit(ONE, CREDIT);
  publish('a');
  expect(got).toEqual([[], ['a 0/1']]);
  client.closeConsumer(OTHER);
  run();
  expect(got).toEqual([['a 0/1'], ['a 0/1']]);
});

it('answers a drain after the messages that were published before it, and when the reader ends', () => {
  const { shard, client, run, read } = stream();
  read();
  const outcomes: (Decision | undefined)[] = [];
  shard.areBodiesAtHand = false;
  client.publish([QUEUE], message('a'), undefined, 0);
  client.grant(ONE, CREDIT, outcome => outcomes.push(outcome), true);
  run();
  expect(outcomes).toEqual([]);
  shard.readBodies();
  client.grant(ONE, CREDIT, outcome => outcomes.push(outcome), true);
  client.closeConsumer(ONE);
  run();
  expect(outcomes).toEqual([{ kind: 'credit-left', last: 1 }, undefined]);
});

it('sends a message later that was on its way when the client was suspended', () => {
  const { shard, client, run, publish, read } = stream({ singleActive: true });
  shard.areBodiesAtHand = false;
  publish('a');
  const got = [read(ONE), read(OTHER)];
  client.credit(ONE, SUSPENDED);
  shard.readBodies();
  run();
  expect(got).toEqual([[], ['a 0/1']]);
  client.credit(ONE, CREDIT);
  client.closeConsumer(OTHER);
  run();
  expect(got[0]).toEqual(['a 0/1']);
});

it('keeps bursts beyond the retention for a reader whose link is busy', () => {
  const { shard, client, publish, read } = stream({ stream: { maxBytes: 1 } });
  const got = read();
  Object.assign(client, { isBusy: true });
  publish('a', 'b');
  publish('c', 'd');
  expect(got).toEqual([]);
  Object.assign(client, { isBusy: false });
  shard.leader.reconcile();
  expect(got).toEqual(['a 0/4', 'b 1/4', 'c 2/4', 'd 3/4']);
});

it('reads messages that were published alone together, also with a prefetch of 1', () => {
  const { shard, client, run, publish, read } = stream();
  for (const body of 'ab') publish(body);
  shard.areBodiesAtHand = false;
  const got = read(ONE, { prefetch: 1 });
  shard.readBodies();
  client.settle(ONE, Settlement.settle, [1, 1]);
  run();
  expect(got).toEqual(['a 0/2', 'b 1/2']);
});

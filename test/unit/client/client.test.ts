import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { connect, type Message, type Warren } from '../../../src/client/client.ts';
import { SystemClock } from '../../../src/lib/clock.ts';
import { DEFAULT_LIMITS, type GrpcLimits, GrpcServer } from '../../../src/protocols/grpc/grpc-server.ts';
import { MemoryBroker } from '../../harness/broker/memory-broker.ts';
import { listen } from '../../harness/clients/client-port.ts';
import { connectionSlots } from '../../harness/clients/connection-slots.ts';
import { operatorApi } from '../../harness/clients/operator-api.ts';
import { propertyCodec } from '../../harness/clients/property-codec.ts';

const logger = { info() {}, warn() {}, error() {} };

/** Two nodes of one broker. */
let broker: MemoryBroker;
let servers: GrpcServer[];
let warren: Warren;

const newServer = (limits: Partial<GrpcLimits> = {}): GrpcServer =>
  new GrpcServer(limits, {
    broker,
    clock: new SystemClock(),
    logger,
    propertyCodec,
    slots: connectionSlots(),
    status: { status: async () => undefined },
    management: () => undefined,
    api: operatorApi(broker),
  });

beforeEach(async () => {
  broker = new MemoryBroker();
  servers = [newServer(), newServer()];
  const ports = await Promise.all(servers.map(server => listen(server)));
  warren = await connect(ports.map(port => `127.0.0.1:${port}`));
});

afterEach(async () => {
  await warren.close();
  await Promise.all(servers.map(server => server.close()));
});

/** The node that the client talks to ends. */
async function endNode(): Promise<void> {
  const [server] = servers.filter(({ connectionCount }) => connectionCount > 0);
  servers.splice(servers.indexOf(server!), 1);
  await server!.close();
}

async function take(messages: AsyncIterator<Message, undefined>): Promise<Message> {
  const { value } = await messages.next();
  if (value === undefined) throw new Error('the consumer has ended');
  return value;
}

it('brings bodies and properties to consumers as they were', async () => {
  const queue = await warren.queue('q');
  const timestamp = new Date('2026-01-02T03:04:05Z');
  await queue.publish('text', { headers: { try: 1 }, messageId: 'm', timestamp });
  await queue.publish({ a: [1] });
  await queue.publish(new Uint8Array([1, 2]));
  const messages = queue.consume();
  const [text, json, bytes] = [await take(messages), await take(messages), await take(messages)];
  expect(text).toMatchObject({ headers: { try: 1 }, messageId: 'm', timestamp, redelivered: false });
  expect([text.text(), json.json(), [...bytes.body]]).toEqual(['text', { a: [1] }, [1, 2]]);
  expect(json.contentType).toBe('application/json');
  expect(text.body).toBeInstanceOf(Buffer);
});

describe('a consumer', () => {
  it('settles each message once, and gives back what it leaves', async () => {
    const queue = await warren.queue('q');
    expect(await queue.publishAll(['a', 'b', 'c'])).toBe(3);
    for await (const message of queue.consume()) {
      expect([message.ack(), message.retry()]).toEqual([true, false]);
      break;
    }
    await expect.poll(() => queue.count()).toMatchObject({ messages: 2, consumers: 0 });
  });

  it('goes on at another node, and knows that what it holds comes again', async () => {
    const queue = await warren.queue('q');
    await queue.publish('a');
    const messages = queue.consume();
    const first = await take(messages);
    await endNode();
    const again = await take(messages);
    expect(first.ack()).toBe(false);
    expect([again.text(), again.redelivered, again.ack()]).toEqual(['a', true, true]);
  });

  it('asks for its time again if it reconnects before its first message, and later for the next offset', async () => {
    const queue = await warren.queue('q');
    broker.streams.add('q');
    const consumers = () => broker.queues.get('q')!.consumers;
    const startAfterReconnect = async () => {
      await expect.poll(consumers).toHaveLength(1);
      const [earlier] = consumers();
      // The answer follows `opened` on the connection.
      await queue.count();
      for (const { listener } of [...broker.connections]) listener.dismissed('closed', 'administration');
      await expect.poll(() => consumers().some(one => one !== earlier)).toBe(true);
      return consumers().at(-1)!.request.arguments.get('x-stream-offset');
    };
    const first = take(queue.consume({ from: new Date(7_000) }));
    expect(await startAfterReconnect()).toEqual({ type: 'timestamp', value: 7n });
    await queue.publish('a');
    await first;
    expect(await startAfterReconnect()).toMatchObject({ value: 1 });
  });

  const listeners = () => [...broker.connections].map(({ listener }) => listener);
  it.each<[end: string, act: () => unknown]>([
    ['its node is stopped', endNode],
    ['an operator closes it', () => listeners().map(one => one.dismissed('closed', 'administration'))],
    ['its node loses its lease, and resets it', () => listeners().map(one => one.closed('no lease'))],
  ])('saves progress on a later connection, whatever handlers of this one do: %s', async (_, end) => {
    const queue = await warren.queue('q');
    await queue.publish('a');
    const messages = queue.consume();
    const first = await take(messages);
    const unanswered = first.saveProgress(0).catch(({ code }) => code);
    await end();
    const again = await take(messages);
    const saved = [again.saveProgress(1), again.step('next', () => 2)];
    await expect(first.saveProgress(1)).rejects.toMatchObject({ code: 'CANCELLED' });
    await expect(first.step('next', () => 2)).rejects.toMatchObject({ code: 'CANCELLED' });
    expect(await Promise.all([...saved, again.saveProgress(3)])).toEqual([undefined, 2, undefined]);
    expect([undefined, 'CANCELLED']).toContain(await unanswered);
    expect(again.ack()).toBe(true);
  });

  it('stops when the messages that have begun are settled, and gives the others back at once', async () => {
    const queue = await warren.queue('q');
    await queue.publishAll(['a', 'b', 'c']);
    const messages = queue.consume({ prefetch: 2 });
    const begun = await take(messages);
    const stopped = messages.stop();
    expect(await messages.next()).toEqual({ done: true, value: undefined });
    await expect.poll(() => queue.count()).toMatchObject({ messages: 2 });
    expect(begun.ack()).toBe(true);
    await stopped;
    expect(broker.queues.get('q')!.ready.map(({ deliveryCount }) => deliveryCount)).toEqual([0, 0]);
    expect(await queue.count()).toMatchObject({ messages: 2, consumers: 0 });
  });

  it('waits for settlements only until its time is over, and then gives the messages back without a failure', async () => {
    const queue = await warren.queue('q');
    await queue.publish('a');
    const messages = queue.consume();
    const begun = await take(messages);
    await messages.stop({ timeoutMs: 1 });
    expect(begun.ack()).toBe(false);
    await expect.poll(() => queue.count()).toMatchObject({ messages: 1, consumers: 0 });
    expect(broker.queues.get('q')!.ready[0]!.deliveryCount).toBe(0);
    expect(() => messages.stop({ timeoutMs: -1 })).toThrow('timeoutMs');
  });

  it('stops although it has just been opened, or its node has ended', async () => {
    const queue = await warren.queue('q');
    await queue.publish('a');
    const opened = queue.consume();
    void opened.next();
    await opened.stop();
    const broken = queue.consume();
    await take(broken);
    const stopped = broken.stop();
    await endNode();
    await stopped;
    await expect.poll(() => queue.count()).toMatchObject({ messages: 1, consumers: 0 });
  });

  it('returns messages that are not at fault without a failure', async () => {
    const queue = await warren.queue('q');
    await queue.publish('a');
    const messages = queue.consume();
    expect((await take(messages)).retry({ counts: false, afterMs: 5 })).toBe(true);
    await warren.stop();
    expect(broker.queues.get('q')!.ready).toMatchObject([{ isRedelivered: true, deliveryCount: 0 }]);
  });

  it('ends all loops when it is closed', async () => {
    const messages = (await warren.queue('q')).consume();
    const waiting = [messages.next(), messages.next()];
    await messages.close();
    expect(await Promise.all(waiting)).toEqual([
      { done: true, value: undefined },
      { done: true, value: undefined },
    ]);
  });
});

describe('a publish', () => {
  it('waits until it is safe, whatever happens to its node', async () => {
    const queue = await warren.queue('q');
    for (const { listener } of broker.connections) listener.held({ kind: 'backlog' });
    await endNode();
    await queue.publish('a');
    expect(await queue.count()).toMatchObject({ messages: 1 });
  });

  it('can be given up', async () => {
    const queue = await warren.queue('q');
    await expect(queue.publish('a', { signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'ABORTED' });
  });

  it('without a queue is an error, unless that is allowed', async () => {
    const nowhere = warren.existingQueue('nowhere');
    await expect(nowhere.publish('a')).rejects.toMatchObject({ name: 'WarrenError', code: 'UNROUTABLE' });
    await nowhere.publish('a', { mandatory: false });
  });

  it('of the maximum size is accepted behind others', async () => {
    const queue = await warren.queue('q');
    await queue.publishAll([200_000, DEFAULT_LIMITS.messageBytesMax].map(bytes => new Uint8Array(bytes)));
    expect(await queue.count()).toMatchObject({ messages: 2 });
  });

  it('that is too large fails alone', async () => {
    const queue = await warren.queue('q');
    const tooMany = DEFAULT_LIMITS.messageBytesMax + 2 ** 20;
    const published = [
      queue.publish('first'),
      queue.publish(new Uint8Array(tooMany)),
      queue.publish('second'),
      queue.publish('', { headers: { padding: new Uint8Array(tooMany) } }),
      queue.publish(new Uint8Array(300_000)),
    ];
    const codes = await Promise.all(published.map(one => one.catch(({ code }) => code)));
    expect(codes).toEqual([undefined, 'TOO_LARGE', undefined, 'TOO_LARGE', undefined]);
  });

  it('is accepted although it is too large together with others', async () => {
    const server = newServer({ messageBytesMax: 50_000 });
    servers.push(server);
    await warren.close();
    warren = await connect(`127.0.0.1:${await listen(server)}`);
    const queue = await warren.queue('q');
    await Promise.all(Array.from({ length: 10 }, () => queue.publish(new Uint8Array(40_000))));
    expect(await queue.count()).toMatchObject({ messages: 10 });
  });

  it('that cannot be written down is refused at once', async () => {
    const queue = await warren.queue('q');
    await expect(queue.publish((() => 1) as never)).rejects.toMatchObject({ code: 'INVALID' });
  });
});

it('explains a refused login, and that there is no broker', async () => {
  const nowhere = connect('127.0.0.1:1', { timeoutMs: 50 });
  await expect(nowhere).rejects.toMatchObject({ code: 'UNAVAILABLE', message: expect.stringContaining('127.0.0.1:1') });
  await expect(connect([])).rejects.toMatchObject({ code: 'INVALID' });
});

import { equal } from 'node:assert';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { Code, Key } from '../../../src/protocols/stream/spec.ts';
import { HELLO_BYTES, RawClient, spoken } from '../clients/raw-amqp-client.ts';
import { data, entry, StreamClient } from '../clients/stream-client.ts';
import { eventually } from '../waiting.ts';
import { ask, type Limit, type LimitedNode, type Limits, must, statusOf, times } from './limit.ts';

const BATCH = 2_000;
/** Stands for the number of a message in its fields. */
const NUMBER = '#';

/** A channel with confirms. It copies the bytes of one message, because a library would take more CPU than the node. */
class Channel {
  readonly #client: RawClient;
  #sent = 0;

  private constructor(client: RawClient) {
    this.#client = client;
  }

  static async open({ amqp }: LimitedNode): Promise<Channel> {
    const client = await RawClient.open(amqp);
    client.send(spoken('1 confirm.select'));
    await client.until('confirm.select-ok');
    return new Channel(client);
  }

  /** Returns `basic.ack` if all messages are confirmed, or else the first other answer. */
  async publish(fields: string, count: number, first = 1): Promise<string> {
    for (let next = first; next < first + count;) {
      const digits = String(next).length;
      const size = Math.min(BATCH, first + count - next, 10 ** digits - next);
      const message = Buffer.from(spoken(`1 basic.publish ${fields.replace(NUMBER, NUMBER.repeat(digits))} body=1`));
      const numberAt = message.lastIndexOf(NUMBER) - digits + 1;
      const bytes = Buffer.alloc(size * message.length, message);
      if (fields.includes(NUMBER))
        for (let i = 0; i < size; i++) bytes.write(String(next + i), i * message.length + numberAt);
      this.#client.send(bytes);
      next += size;
      this.#sent += size;
      for (let line = ''; !line.includes(`deliveryTag=${this.#sent}`);) {
        line = await this.#client.next();
        if (!line.includes('basic.ack')) return line;
      }
    }
    return 'basic.ack';
  }

  /** Receives messages, and acknowledges none. */
  async hold(queue: string, count: number): Promise<void> {
    this.#client.send(spoken(`1 basic.qos prefetchCount=${count}`));
    this.#client.send(spoken(`1 basic.consume queue=${queue}`));
    for (let i = 0; i < count; i++) await this.#client.until('  "1"');
  }
}

const declaration = (name: string, table: object = {}) =>
  ['PUT', `queues/%2F/${name}`, { durable: true, arguments: table }] as const;

async function publish(node: LimitedNode, ...messages: Parameters<Channel['publish']>): Promise<void> {
  equal(await (await Channel.open(node)).publish(...messages), 'basic.ack');
}

/** Uses a queue with the highest value of an argument. */
const highest = (name: string, max: number, use: (node: LimitedNode) => Promise<void>, more = {}): Limit => ({
  answer: new RegExp(`^400 .*${name}.*to ${max}`),
  async fill(node) {
    await must(node, ...declaration('full', { [name]: max, ...more }));
    await use(node);
    return () => ask(node, ...declaration('beyond', { [name]: max + 1, ...more }));
  },
});

/** A further record replaces the oldest one, which the status reports. */
const remembered = (setting: string, count: number, more: object): Limit => ({
  answer: new RegExp(setting),
  async fill(node) {
    await must(node, ...declaration('full', { [`x-${setting}`]: count, ...more }));
    const consume = Buffer.concat([HELLO_BYTES, spoken('1 basic.consume queue=full noAck=true')]);
    connect(node.amqp, '127.0.0.1')
      .on('error', () => {})
      .resume()
      .write(consume);
    await publish(node, `routingKey=full messageId=${NUMBER}`, count);
    let next = count + 1;
    return async () => {
      await publish(node, `routingKey=full messageId=${NUMBER}`, 1, next++);
      return statusOf(node);
    };
  },
});

/** Gives a stream 1,000 names. `told`: what a user sees after a further one. */
const streamNames =
  (
    add: (client: StreamClient, name: string) => Promise<void> | void,
    query: number,
    told: (node: LimitedNode, knownCount: number) => Promise<string> | string,
  ): Limit['fill'] =>
  async node => {
    const names: string[] = [];
    const addSome = async (count: number): Promise<number> => {
      const client = await StreamClient.open(node.stream);
      for (let i = 0; i < count; i++) {
        names.push(String(names.length).padEnd(255, 'x'));
        await add(client, names.at(-1)!);
      }
      const found = await Promise.all(names.map(name => client.query(query, 'full', name)));
      return found.filter(({ value }) => value === 1).length;
    };
    await must(node, ...declaration('full', { 'x-queue-type': 'stream' }));
    await publish(node, 'routingKey=full', 3);
    equal(await addSome(1_000), 1_000);
    return async () => told(node, await addSome(1));
  };

async function publishAs(client: StreamClient, name: string): Promise<void> {
  equal(await client.declare(0, 'full', name), Code.ok);
  client.publish(0, [entry(1, data('a'))]);
  equal(await client.code(Key.deletePublisher, Buffer.of(0)), Code.ok);
}

async function saveProgress(node: LimitedNode, queue: string, count: number): Promise<string> {
  await publish(node, `routingKey=${queue}`, count);
  const worker = await Channel.open(node);
  await worker.hold(queue, count);
  return worker.publish(`routingKey=amq.progress.${NUMBER}`, count);
}

/** The counts of a queue and of a shard. `records`: the number of ids and of job states. */
export const queueLimits = (records: number): Limits => ({
  // One node has at most 16 shards, and so a queue has 16 partitions.
  partitions: {
    ...highest('x-parts', 64, node => publish(node, 'routingKey=full', BATCH)),
    configuration: 'shardsPerNode: 16',
  },
  'group-concurrency': highest(
    'x-group-concurrency',
    10_000,
    async node => {
      await publish(node, 'routingKey=full headers=customer:S:one', 10_001);
      await Promise.all(times(10, async () => (await Channel.open(node)).hold('full', 1_000)));
    },
    { 'x-group-header': 'customer' },
  ),
  'super-stream': {
    answer: /^400 .*partitions.*1000/,
    async fill(node) {
      await must(node, 'PUT', 'stream/super-streams/%2F/full', { partitions: 1_000 });
      return () => ask(node, 'PUT', 'stream/super-streams/%2F/beyond', { partitions: 1_001 });
    },
  },
  'stream-offsets': {
    answer: /maximum of 1000 names/,
    fill: streamNames((client, name) => client.store('full', name, 1), Key.queryOffset, statusOf),
  },
  'stream-publishers': {
    answer: /^1000 are known/,
    fill: streamNames(publishAs, Key.queryPublisherSequence, (_, count) => `${count} are known`),
  },
  progress: {
    answer: /basic.nack.*at most 250000 in a shard/,
    configuration: 'shardsPerNode: 1',
    async fill(node) {
      for (const name of ['full', 'beyond']) await must(node, ...declaration(name));
      for (let done = 0; done < 250_000; done += BATCH) equal(await saveProgress(node, 'full', BATCH), 'basic.ack');
      const logged = () => /the progress of a job is dropped.*/.exec(readFileSync(node.logFile, 'utf8'))?.[0];
      return async () => `${await saveProgress(node, 'beyond', 1)} ${await eventually('a warning', logged)}`;
    },
  },
  'dead-letters': {
    answer: /basic\.nack.*has 1,0[01]\d,\d{3} dead letters/s,
    async fill(node) {
      await must(
        node,
        ...declaration('full', {
          'x-message-ttl': 0,
          'x-dead-letter-exchange': 'amq.direct',
          'x-dead-letter-strategy': 'at-least-once',
        }),
      );
      await publish(node, 'routingKey=full', 1_000_000);
      // The queue refuses publishes when its last room for dead letters has been full for a minute.
      await (await Channel.open(node)).publish('routingKey=full', 10_000 + 2 * BATCH);
      return async () => {
        const channel = await Channel.open(node);
        const refusal = async () => /basic\.nack/.exec(await channel.publish('routingKey=full', 1))?.[0];
        return `${await eventually('a refusal', refusal, { timeoutMs: 120_000, pauseMs: 1_000 })} ${await statusOf(node)}`;
      };
    },
  },
  ids: remembered('cache-size', records, {
    'x-message-deduplication': true,
    'x-deduplication-header': 'message-id',
    'x-cache-ttl': 86_400_000,
  }),
  states: remembered('track-max', records, { 'x-track': '1D' }),
});

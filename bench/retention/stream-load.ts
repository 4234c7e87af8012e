import { connect } from 'amqplib';
import { data, entry, StreamClient } from '../../test/harness/clients/stream-client.ts';
import { processorSeconds } from '../../test/harness/process/process-resources.ts';
import { delay, eventually } from '../../test/harness/waiting.ts';

export const BODY_BYTES = 100;
export const STREAM = 'retention.events';
export const WAIT = { timeoutMs: 3 * 3_600_000 };
const BATCH = 1_000;
const PREFETCH = 1_000;
/** A node is idle if it uses less than this share of a core for this time. */
const IDLE = { share: 0.05, ms: 4_000 };

/** Warren or RabbitMQ. */
export interface Broker {
  readonly amqpPort: number;
  readonly streamPort: number;
  readonly pids: () => number[];
  /** Afterwards, no body is in memory. */
  readonly restart?: () => Promise<void>;
}

export const bodyOf = (number: number): string => String(number).padEnd(BODY_BYTES);
const usedSeconds = ({ pids }: Broker): number => pids().reduce((sum, pid) => sum + processorSeconds(pid), 0);

/** Waits until work in the background has ended, such as cleaning. Returns the CPU time of the broker at that moment. */
export async function idle(broker: Broker): Promise<number> {
  for (;;) {
    const seconds = usedSeconds(broker);
    await delay(IDLE.ms);
    if (usedSeconds(broker) - seconds < (broker.pids().length * IDLE.share * IDLE.ms) / 1_000) return seconds;
  }
}

export async function measure(broker: Broker, what: string, count: number, work: () => Promise<void>): Promise<void> {
  const before = usedSeconds(broker);
  await work();
  console.log(`${what}: ${((((await idle(broker)) - before) * 1e6) / count).toFixed(1)} us of CPU per message`);
}

export async function openChannel({ amqpPort }: Pick<Broker, 'amqpPort'>) {
  const client = await connect(`amqp://127.0.0.1:${amqpPort}`, { noDelay: true });
  return { client, channel: await client.createConfirmChannel() };
}

/** Each body has its offset. */
export async function writeStream({ streamPort }: Broker, first: number, count: number): Promise<void> {
  const client = await StreamClient.open(streamPort);
  await client.create(STREAM);
  await client.declare(0, STREAM);
  let confirmed = 0;
  const confirmsOf = async (wanted: number): Promise<void> => {
    for (; confirmed < wanted; confirmed += client.confirmed.splice(0).length) {
      if (client.errors.length > 0) throw new Error(`a publish failed with code ${client.errors[0]![1]}`);
      await new Promise(resolve => client.socket.once('data', resolve));
    }
  };
  const entries = Array.from({ length: BATCH }, () => entry(0, data(bodyOf(0))));
  for (let sent = 0; sent < count; sent += BATCH) {
    for (const [i, bytes] of entries.entries()) {
      bytes.writeUInt32BE(first + sent + i, 4);
      bytes.write(String(first + sent + i), bytes.length - BODY_BYTES, 'latin1');
    }
    client.publish(0, entries);
    await confirmsOf(sent - 2 * BATCH);
  }
  await confirmsOf(count);
  client.socket.destroy();
}

export async function readStream({ streamPort }: Broker, count: number): Promise<void> {
  const client = await StreamClient.open(streamPort);
  let next = 0;
  const take = (messages: readonly { readonly offset: number; readonly body: string }[]): void => {
    for (const { offset, body } of messages)
      if (offset !== next++ || Number.parseInt(body.slice(-BODY_BYTES), 10) !== offset)
        throw new Error(`${offset} is wrong`);
    client.credit(0, 1);
  };
  await client.subscribe(0, STREAM, { take }, { credit: 10 });
  await eventually('all messages', () => next === count, WAIT);
  client.socket.destroy();
}

export async function consume(broker: Broker, queue: string, count: number): Promise<void> {
  const { client, channel } = await openChannel(broker);
  await channel.prefetch(PREFETCH);
  let next = 0;
  const take: Parameters<typeof channel.consume>[1] = message => {
    if (Number(message!.content) !== next++) throw new Error(`${message!.content} is out of order`);
    if (next % 100 === 0) channel.ack(message!, true);
  };
  await channel.consume(queue, take, queue === STREAM ? { arguments: { 'x-stream-offset': 'first' } } : {});
  await eventually('all messages', () => next === count, WAIT);
  await client.close();
}

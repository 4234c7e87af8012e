import { parseArgs } from 'node:util';
import { connect as connectAmqp } from 'amqplib';
import { connect, Offset } from 'rabbitmq-stream-js-client';
import { creditsOnChunkCompleted } from 'rabbitmq-stream-js-client/dist/consumer_credit_policy.js';
import { processorSeconds } from '../test/harness/process/process-resources.ts';
import { nowMs } from '../test/harness/waiting.ts';

/**
 * Writes a stream with confirms and reads it from its beginning, with RabbitMQ's client for the stream protocol and with amqplib. The broker,
 * Warren or RabbitMQ, must run on this machine with the usual ports. `--pids` names its processes, for their CPU time.
 *
 *   npm run bench -- stream-protocol --pids PID[,PID...] [--messages 200000] [--bytes 100] [--rounds 3]
 */
const { values } = parseArgs({
  args: process.argv.slice(2),
  options: {
    pids: { type: 'string', default: '' },
    messages: { type: 'string', default: '200000' },
    bytes: { type: 'string', default: '100' },
    rounds: { type: 'string', default: '3' },
  },
});
const MESSAGES = Number(values.messages);
const BODY = Buffer.alloc(Number(values.bytes));
const IN_FLIGHT = 2_000;
const PIDS = values.pids.split(',').filter(Boolean).map(Number);

const amqp = await connectAmqp('amqp://guest:guest@localhost');
const client = await connect({ hostname: 'localhost', port: 5552, username: 'guest', password: 'guest', vhost: '/' });

/** Counts the answers of the broker. */
class Counter {
  #count = 0;
  #waiting: { readonly count: number; readonly resolve: () => void } | undefined;

  add(count = 1): void {
    this.#count += count;
    if (this.#waiting !== undefined && this.#count >= this.#waiting.count) this.#waiting.resolve();
  }

  reached(count: number): Promise<void> | undefined {
    if (this.#count >= count) return undefined;
    return new Promise(resolve => {
      this.#waiting = { count, resolve };
    });
  }
}

async function sendAll(confirms: Counter, send: () => unknown): Promise<void> {
  for (let sent = 1; sent <= MESSAGES; sent++) {
    await send();
    if (sent % (IN_FLIGHT / 2) === 0) await confirms.reached(sent - IN_FLIGHT / 2);
  }
  await confirms.reached(MESSAGES);
}

/** `credit` is the number of chunks that the broker may send ahead. The client's default is 1. */
async function read(stream: string, done: Counter, credit: number): Promise<void> {
  const options = { stream, offset: Offset.first(), creditPolicy: creditsOnChunkCompleted(credit, 1) };
  const consumer = await client.declareConsumer(options, () => done.add());
  await done.reached(MESSAGES);
  await client.closeConsumer(consumer.extendedId);
}

const LOADS: Readonly<Record<string, (stream: string, done: Counter) => Promise<void>>> = {
  'stream protocol, writing': async (stream, done) => {
    const publisher = await client.declarePublisher({ stream });
    publisher.on('publish_confirm', (error, ids) => done.add(error === null ? ids.length : 0));
    await sendAll(done, () => publisher.send(BODY));
  },
  'stream protocol, reading with a credit of 10': (stream, done) => read(stream, done, 10),
  'stream protocol, reading': (stream, done) => read(stream, done, 1),
  'AMQP, writing': async (stream, done) => {
    const channel = await amqp.createConfirmChannel();
    await sendAll(done, () => channel.sendToQueue(stream, BODY, {}, error => done.add(error ? 0 : 1)));
    await channel.close();
  },
  'AMQP, reading': async (stream, done) => {
    const channel = await amqp.createChannel();
    await channel.prefetch(IN_FLIGHT);
    const take: Parameters<typeof channel.consume>[1] = message => {
      if (message!.fields.deliveryTag % 100 === 0) channel.ack(message!, true);
      done.add();
    };
    await channel.consume(stream, take, { arguments: { 'x-stream-offset': 'first' } });
    await done.reached(MESSAGES);
    await channel.close();
  },
};

const brokerSeconds = (): number => PIDS.reduce((sum, pid) => sum + processorSeconds(pid), 0);
const median = (all: readonly number[]): number => all.toSorted((a, b) => a - b)[Math.floor(all.length / 2)]!;
const results = new Map(Object.keys(LOADS).map(load => [load, [] as { wall: number; broker: number; own: number }[]]));

/** The time of day, and the CPU times of the broker and of this process, in microseconds per message. */
function times() {
  const { user, system } = process.cpuUsage();
  return {
    wall: (nowMs() * 1e3) / MESSAGES,
    broker: (brokerSeconds() * 1e6) / MESSAGES,
    own: (user + system) / MESSAGES,
  };
}

// Round 0 is a warm-up.
for (let round = 0; round <= Number(values.rounds); round++) {
  for (const [load, run] of Object.entries(LOADS)) {
    const stream = `bench-${process.pid}-${round}-${load.slice(0, 4)}`;
    if (load.endsWith('writing')) await client.createStream({ stream });
    const start = times();
    await run(stream, new Counter());
    const { wall, broker, own } = times();
    if (round > 0)
      results.get(load)!.push({ wall: wall - start.wall, broker: broker - start.broker, own: own - start.own });
    if (load.endsWith('reading')) await client.deleteStream({ stream });
  }
}
for (const [load, rounds] of results) {
  const of = (name: 'wall' | 'broker' | 'own'): number => median(rounds.map(round => round[name]));
  const cpu = `${of('broker').toFixed(1)} us in the broker, ${of('own').toFixed(1)} us in the client`;
  console.log(`${load}: ${Math.round(1e6 / of('wall'))}/s; CPU per message: ${cpu}`);
}
process.exit(0);

import { parseArgs } from 'node:util';
import { connect as connectAmqp } from 'amqplib';
import { connect, Offset } from 'rabbitmq-stream-js-client';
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

const LOADS: Readonly<Record<string, (stream: string, done: Counter) => Promise<void>>> = {
  'stream protocol, writing': async (stream, done) => {
    const publisher = await client.declarePublisher({ stream });
    publisher.on('publish_confirm', (error, ids) => done.add(error === null ? ids.length : 0));
    await sendAll(done, () => publisher.send(BODY));
  },
  'stream protocol, reading': async (stream, done) => {
    const consumer = await client.declareConsumer({ stream, offset: Offset.first() }, () => done.add());
    await done.reached(MESSAGES);
    await client.closeConsumer(consumer.extendedId);
  },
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
const results = new Map(Object.keys(LOADS).map(load => [load, { rates: [] as number[], micros: [] as number[] }]));

// Round 0 is a warm-up.
for (let round = 0; round <= Number(values.rounds); round++) {
  for (const [load, run] of Object.entries(LOADS)) {
    const stream = `bench-${process.pid}-${round}-${load.slice(0, 4)}`;
    if (load.endsWith('writing')) await client.createStream({ stream });
    const [startMs, startSeconds] = [nowMs(), brokerSeconds()];
    await run(stream, new Counter());
    if (round > 0) {
      results.get(load)!.rates.push((MESSAGES * 1_000) / (nowMs() - startMs));
      results.get(load)!.micros.push(((brokerSeconds() - startSeconds) * 1e6) / MESSAGES);
    }
    if (load.endsWith('reading')) await client.deleteStream({ stream });
  }
}
for (const [load, { rates, micros }] of results) {
  console.log(
    `${load}: ${Math.round(median(rates))}/s; ${median(micros).toFixed(1)} us of the broker's CPU per message`,
  );
}
process.exit(0);

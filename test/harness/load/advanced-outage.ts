import { connect } from 'amqplib';
import { startBroker } from '../../../src/client/testing.ts';
import { delay, eventually } from '../waiting.ts';

const WORKERS = 10;
/** Test brokers jump over longer times than 5.5 s only. */
const STEP_S = 10;
/** The real time that workers have for the probes of a step. */
const STEP_MS = 100;
const WINDOW = 2_000;

export interface MovedOutageReport {
  readonly callsWithoutProvider: number;
  readonly done: number;
  readonly parked: number;
}

/** Ten workers with a prefetch of 1, whose provider is down for `downS` seconds of the time of a test broker. */
export async function runMovedOutage(count: number, downS: number): Promise<MovedOutageReport> {
  const broker = await startBroker();
  try {
    const client = await connect(broker.amqpUrl, { noDelay: true });
    const publisher = await client.createConfirmChannel();
    await publisher.assertQueue('parked');
    const dead = { deadLetterExchange: '', deadLetterRoutingKey: 'parked' };
    await publisher.assertQueue('jobs', { ...dead, arguments: { 'x-circuit-breaker': 10, 'x-delivery-limit': 4 } });
    for (let job = 1; job <= count; job++) {
      publisher.sendToQueue('jobs', Buffer.from(`${job}`), { persistent: true });
      if (job % WINDOW === 0) await publisher.waitForConfirms();
    }
    await publisher.waitForConfirms();
    let isDown = true;
    let callsWithoutProvider = 0;
    const done = new Set<string>();
    for (let worker = 0; worker < WORKERS; worker++) {
      const channel = await client.createChannel();
      await channel.prefetch(1);
      await channel.consume('jobs', message => {
        if (isDown) callsWithoutProvider++;
        else done.add(`${message!.content}`);
        if (isDown) channel.reject(message!, true);
        else channel.ack(message!);
      });
    }
    for (let s = 0; s < downS; s += STEP_S) {
      await broker.advance(`${STEP_S}s`);
      await delay(STEP_MS);
    }
    isDown = false;
    await broker.advance('1m');
    const parked = async (): Promise<number> => (await publisher.checkQueue('parked')).messageCount;
    await eventually('the end of all jobs', async () => done.size + (await parked()) >= count, {
      timeoutMs: 300_000,
      pauseMs: 500,
    });
    return { callsWithoutProvider, done: done.size, parked: await parked() };
  } finally {
    await broker.stop();
  }
}

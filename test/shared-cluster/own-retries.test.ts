import { createServer } from 'node:http';
import { afterAll, beforeAll, describe, it, type TestContext } from 'vitest';
import { connect, type JobOptions, PermanentError, type Warren } from '../../src/client/client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { startWork } from '../harness/clients/work-process.ts';
import { LoopbackServer } from '../harness/nodes/loopback-server.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

let cluster: RunningCluster;
let warren: Warren;
const nodeAddress = (): string => `127.0.0.1:${cluster.ports[0]!.grpc}`;

beforeAll(async () => {
  cluster = await RunningCluster.start(1, { push: { hosts: ['127.0.0.1'] } });
  warren = await connect(nodeAddress(), { onError() {} });
});
afterAll(async () => {
  await warren.close();
  await cluster.stop();
});

const HOUR_MS = 3_600_000;
const QUEUE = { attempts: 4, retryAfterMs: HOUR_MS, retryMultiplier: 2, retryAfterMsMax: 10 * HOUR_MS, retryJitter: 0 };

/** The options of a job that always fails, and its delays in hours. It has one attempt more than delays. */
const FAILURES: readonly [id: string, options: JobOptions, hours: readonly number[]][] = [
  ['plain', {}, [1, 2, 4]],
  ['permanent', {}, []],
  ['one attempt', { attempts: 1 }, []],
  ['two attempts', { attempts: 2 }, [1]],
  ['own delay', { attempts: 3, retryAfterMs: 3 * HOUR_MS }, [3, 6]],
  ['constant delay', { attempts: 3, retryMultiplier: 1 }, [1, 1]],
  ['up to the maximum', { retryAfterMs: 2 * HOUR_MS, retryMultiplier: 3 }, [2, 6, 10]],
  ['above the maximum', { attempts: 3, retryAfterMs: 12 * HOUR_MS }, [12, 12]],
];

/** Called with the id of a job for each attempt. Returns whether the failure is permanent. */
type Attempt = (id: string) => boolean;

async function failingUrl(attempt: Attempt, { onTestFinished }: TestContext): Promise<string> {
  const server = new LoopbackServer(
    createServer((request, response) =>
      response.writeHead(attempt(`${request.headers['x-message-id']}`) ? 410 : 422).end(),
    ),
  );
  await server.open();
  onTestFinished(() => server.close());
  return `http://${server.authority}/`;
}

const CONSUMERS: Record<string, (queue: string, attempt: Attempt, context: TestContext) => Promise<unknown>> = {
  'jobs.work': async (queue, attempt) =>
    (await warren.jobs(queue, QUEUE)).work((_, { id }) => {
      throw attempt(id!) ? new PermanentError('gone') : new Error('down');
    }),
  'warren work': async (queue, attempt, context) => {
    const work = startWork([queue, '--url', await failingUrl(attempt, context), '--address', nodeAddress()]);
    context.onTestFinished(() => work.kill());
  },
  webhook: async (queue, attempt, context) => {
    const value = { 'src-uri': 'amqp://', 'src-queue': queue, 'dest-uri': await failingUrl(attempt, context) };
    await new HttpTestClient(cluster.ports[0]!.management).ask('PUT', `/api/parameters/shovel/%2F/${queue}`, { value });
  },
  AMQP: async (queue, attempt) => {
    const channel = await (await cluster.connect('guest')).createChannel();
    await channel.consume(queue, job => job && channel.nack(job, false, !attempt(job.properties.messageId)));
  },
};

describe.concurrent('the queue decides what follows a failure', () => {
  it.for(Object.keys(CONSUMERS))('gives %s the same attempts and delays', async (consumer, context) => {
    const jobs = await warren.jobs(consumer.replace(' ', '-'), QUEUE);
    const attemptsMs = new Map<string, number[]>();
    const attempt: Attempt = id => {
      attemptsMs.getOrInsert(id, []).push(Date.now());
      return id === 'permanent';
    };
    await CONSUMERS[consumer]!(jobs.queue.name, attempt, context);
    for (const [id, options, expected] of FAILURES) {
      const job = await jobs.publish(1, { ...options, id });
      const hours: number[] = [];
      for (;;) {
        const { state, time } = await eventually(`attempt ${hours.length + 1} of '${id}'`, async () => {
          const status = await job.status();
          return status.attempts === hours.length + 1 && ['delayed', 'failed'].includes(status.state) && status;
        });
        if (state === 'failed') break;
        hours.push(Math.round((10 * (time!.getTime() - attemptsMs.get(id)!.at(-1)!)) / HOUR_MS) / 10);
        await jobs.retry({ state: 'delayed' });
      }
      context.expect([id, hours, attemptsMs.get(id)!.length]).toEqual([id, expected, expected.length + 1]);
    }
  });

  it.for([
    ['job', QUEUE, { attempts: 1 }],
    ['queue', { attempts: 1 }, {}],
  ] as const)(
    'sends the single attempt of a %s once to a webhook that crashes on a connection which has worked before',
    async ([whose, settings, own], context) => {
      const name = `payments-${whose}`;
      const jobs = await warren.jobs(name, settings);
      const called: unknown[] = [];
      const server = new LoopbackServer(
        createServer((request, response) => {
          const isFirst = called.push(request.headers['x-message-id']) === 1;
          request.resume().on('end', () => (isFirst ? response.end() : request.socket.destroy()));
        }),
      );
      await server.open();
      context.onTestFinished(() => server.close());
      const value = { 'src-uri': 'amqp://', 'src-queue': name, 'dest-uri': `http://${server.authority}/` };
      await new HttpTestClient(cluster.ports[0]!.management).ask('PUT', `/api/parameters/shovel/%2F/${name}`, {
        value,
      });
      await (await jobs.publish(1, { id: 'first' })).result();
      const job = await jobs.publish(1, { id: 'once', ...own });
      await eventually('the job to fail', async () => (await job.status()).state === 'failed');
      context.expect(called).toEqual(['first', 'once']);
    },
  );

  it('lists the own attempts of a failed job that has no state', async ({ expect }) => {
    const jobs = await warren.jobs('unnamed', { retryAfterMs: 1 });
    jobs.work(() => Promise.reject(new Error('down')));
    await jobs.queue.publish('1', { headers: { 'x-warren-attempts': 2 } });
    await expect.poll(() => Array.fromAsync(jobs.list({ state: 'failed' }))).toMatchObject([{ attempts: 2 }]);
  });

  it('runs the steps of workFailed again after a redrive, and keeps those of the job', async ({ expect }) => {
    const jobs = await warren.jobs('orders');
    const ran: string[] = [];
    jobs.work(async (_, { step }) => {
      await step('check', () => ran.push('check'));
      ran.push('reserve');
      throw new PermanentError('out of stock');
    });
    let mails = 0;
    jobs.workFailed(async (_, { step }) => {
      await step('release', () => ran.push('release'));
      if (++mails === 1) throw new Error('the mail server is down');
    });
    await jobs.publish(1);
    await eventually('the first mail', () => mails === 1);
    await eventually('the redrive', async () => (await jobs.retry({ state: 'failed' })) === 1);
    await eventually('the second mail', () => mails === 2);
    expect(ran).toEqual(['check', 'reserve', 'release', 'reserve', 'release']);
  });

  it('reports a cancelled job to onEnd as cancelled', async ({ expect }) => {
    const jobs = await warren.jobs('cancelled');
    const ended = Promise.withResolvers<string>();
    jobs.work(
      (_, { id, signal }) => {
        void jobs.job(id!).cancel();
        return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
      },
      { onEnd: ({ outcome }) => ended.resolve(outcome) },
    );
    await jobs.publish(1);
    expect(await ended.promise).toBe('cancelled');
  });
});

import type { Message as AmqpMessage, Channel } from 'amqplib';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { connect, type Message, type Queue, type Warren } from '../../src/client/client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { left } from '../harness/clients/left.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const DELIVERY_LIMIT = 4;

let cluster: RunningCluster;
let warren: Warren;
let jobs: Queue;
let parked: Queue;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
});

afterAll(() => cluster?.stop());

beforeEach(async context => {
  warren = await connect(`127.0.0.1:${cluster.ports[0]!.grpc}`);
  parked = await warren.queue(`deploys.parked ${context.task.id}`);
  jobs = await warren.queue(`deploys ${context.task.id}`, {
    deliveryLimit: DELIVERY_LIMIT,
    deadLetterExchange: '',
    deadLetterRoutingKey: parked.name,
  });
  return async () => {
    await jobs.delete();
    await parked.delete();
    await warren.close();
  };
});

const taken = async (messages: AsyncIterator<Message, undefined>): Promise<Message> => (await messages.next()).value!;

/** Ends consumers until a job is parked, and returns their number. */
async function endsUntilParked(work: () => Promise<void>): Promise<number> {
  for (let ends = 1; ; ends++) {
    await work();
    // The job has returned, or was given up.
    await eventually('the job', async () => {
      const { messages, consumers } = await jobs.count();
      return consumers === 0 && messages + (await parked.count()).messages === 1;
    });
    if ((await parked.count()).messages === 1) return ends;
  }
}

it('a job that runs when its worker stops is finished there, and begins nowhere else', async () => {
  await jobs.publishAll(['charge a card', 'next']);
  const [old, next] = [jobs.consume(), jobs.consume()];
  const charge = await taken(old);
  const stopped = old.stop();
  const other = await taken(next);
  expect([other.text(), other.failures]).toEqual(['next', 0]);
  expect([charge.ack(), other.ack()]).toEqual([true, true]);
  await stopped;
  await next.stop();
  expect(await jobs.count()).toEqual({ messages: 0, consumers: 0 });
});

it('twenty restarts in a row count no failure of jobs that stop() returns, and keep the progress of a running one', async () => {
  await jobs.publishAll(['a long job', 'b', 'c']);
  for (let restart = 1; restart <= 20; restart++) {
    const messages = jobs.consume();
    const job = await taken(messages);
    expect([job.text(), job.failures, job.progress]).toEqual([
      'a long job',
      0,
      restart === 1 ? undefined : restart - 1,
    ]);
    await job.saveProgress(restart);
    await messages.stop({ timeoutMs: 0 });
  }
  await eventually('all jobs', async () => (await jobs.count()).messages === 3);
  expect((await parked.count()).messages).toBe(0);
});

it.each<[client: string, work: (progress: number) => Promise<void>]>([
  [
    'warren-client',
    async progress => {
      for await (const job of jobs.consume()) {
        await job.saveProgress(progress);
        break;
      }
    },
  ],
  [
    'basic.consume',
    progress => {
      const take = (channel: Channel) =>
        new Promise<AmqpMessage>(resolve => void channel.consume(jobs.name, message => resolve(message!)));
      return workByAmqp(take, progress);
    },
  ],
  [
    'basic.get',
    progress => {
      const take = (channel: Channel) => eventually('the job', async () => (await channel.get(jobs.name)) || undefined);
      return workByAmqp(take, progress);
    },
  ],
])('a job is not parked while each worker makes progress before it ends in an orderly manner: %s', async (_, work) => {
  await jobs.publish('a long job');
  for (let progress = 1; progress <= 2 * DELIVERY_LIMIT + 3; progress++) await work(progress);
  const { value: job } = await jobs.consume().next();
  expect([job!.progress, job!.failures]).toEqual([2 * DELIVERY_LIMIT + 3, 0]);
});

async function workByAmqp(take: (channel: Channel) => Promise<AmqpMessage>, progress: number): Promise<void> {
  const client = await cluster.connect('guest');
  const channel = await client.createConfirmChannel();
  const { fields } = await take(channel);
  channel.publish('', `amq.progress.${fields.deliveryTag}`, Buffer.from(`${progress}`));
  await channel.waitForConfirms();
  await client.close();
}

it('twenty restarts in a row park no job that had not begun, if workers only close their connection', async () => {
  await jobs.publishAll(Array.from({ length: 30 }, (_, i) => i));
  for (let restart = 0; restart < 20; restart++) {
    const client = await cluster.connect('guest');
    const channel = await client.createChannel();
    await channel.prefetch(10);
    const began: string[] = [];
    await channel.consume(jobs.name, message => began.push(`${message!.content}`) === 1 && channel.ack(message!));
    await eventually('jobs', () => began.length > 1 || restart === 29);
    expect(began[0]).toBe(`${restart}`);
    await channel.close();
    await client.close();
  }
  expect((await jobs.count()).messages).toBe(10);
  expect((await parked.count()).messages).toBe(0);
});

it('a job that ends each loop of warren-client is parked', async () => {
  await jobs.publish('poison');
  const ends = await endsUntilParked(async () => {
    const loop = async () => {
      for await (const message of jobs.consume()) throw new Error(message.text());
    };
    await expect(loop()).rejects.toThrow('poison');
  });
  // Its first two ends do not count.
  expect(ends).toBe(DELIVERY_LIMIT + 3);
});

it('a job whose handler throws in amqplib is parked', async () => {
  await jobs.publish('poison');
  const ends = await endsUntilParked(async () => {
    const client = await cluster.connect('guest');
    const channel: Channel = await client.createChannel();
    const failed = new Promise(resolve => {
      client.on('error', resolve);
      channel.on('error', resolve);
    });
    await channel.consume(jobs.name, message => {
      throw new Error(`${message!.content}`);
    });
    await failed;
    await left(client);
  });
  // amqplib closes with an error, which counts from the first time on.
  expect(ends).toBe(DELIVERY_LIMIT + 1);
});

it('the list of consumers shows the one worker among ten that fails', async () => {
  const clients = await Promise.all(
    Array.from({ length: 10 }, (_, i) => connect(`127.0.0.1:${cluster.ports[0]!.grpc}`, { name: `pay-${i}` })),
  );
  let done = 0;
  const workers = clients.map(async (client, i) => {
    for await (const message of client.existingQueue(jobs.name).consume({ prefetch: 1 })) {
      if (i === 7) message.retry({ reason: 'no certificate' });
      else if (message.ack()) done++;
    }
  });
  await eventually('all workers', async () => (await jobs.count()).consumers === 10);
  const node = new HttpTestClient(cluster.ports[0]!.management);
  const failing = await eventually('a failure', async () => {
    await jobs.publishAll(Array.from({ length: 20 }, (_, i) => i));
    const rows = await node.get<Record<string, unknown>[]>('/api/consumers/%2F');
    const failed = rows.filter(row => Number(row.messages_failed) > 0);
    return failed.length > 0 && done > 0 ? failed : undefined;
  });
  expect(failing).toMatchObject([{ messages_succeeded: 0, channel_details: { user_provided_name: 'pay-7' } }]);
  await Promise.all(clients.map(client => client.stop()));
  await Promise.all(workers);
});

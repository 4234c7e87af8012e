import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { connect } from 'amqplib';
import { disown, own } from '../harness/nodes/owned-processes.ts';
import { go, java, npm, type Program, python } from './programs.ts';

/** Publishes jobs and works on them with a client library as it comes, as fast as that goes. */
export interface WorkerProgram extends Program {
  readonly speaks: 'amqp' | 'grpc' | 'redis';
}

const node =
  (file: string, ...environment: readonly string[]) =>
  (): readonly string[] => ['/usr/bin/env', ...environment, process.execPath, `${import.meta.dirname}/workers/${file}`];

export const WORKER_PROGRAMS: readonly WorkerProgram[] = [
  { name: 'amqplib', speaks: 'amqp', packages: [], needs: [], command: node('amqplib-worker.mjs') },
  {
    name: 'amqplib, `noDelay: true`',
    speaks: 'amqp',
    packages: [],
    needs: [],
    command: node('amqplib-worker.mjs', 'NO_DELAY=1'),
  },
  {
    name: 'rabbitmq-client',
    speaks: 'amqp',
    packages: [],
    needs: [],
    command: npm('workers/rabbitmq-client-worker.mjs', 'rabbitmq-client@5.2.0'),
  },
  {
    name: 'pika',
    speaks: 'amqp',
    packages: [],
    needs: [],
    command: python('workers/pika_worker.py'),
  },
  {
    name: 'Java client',
    speaks: 'amqp',
    packages: [],
    needs: [],
    command: java('workers/JavaWorker'),
  },
  {
    name: 'amqp091-go',
    speaks: 'amqp',
    packages: [],
    needs: [],
    command: go('workers/go_worker.go'),
  },
  { name: 'warren-client', speaks: 'grpc', packages: [], needs: [], command: node('warren-worker.mjs') },
  {
    name: 'BullMQ',
    speaks: 'redis',
    packages: ['redis-server'],
    needs: ['/usr/bin/redis-server'],
    command: npm('workers/bullmq-worker.mjs', 'bullmq@6.9.14', 'ioredis@6.2.0', 'pg@8.23.1'),
  },
];

/** The work of a program in each place: the number of jobs, the time for publishing them, and the time for the work. */
export interface Load {
  readonly jobs: number;
  readonly seconds: number;
  readonly prefetches: readonly number[];
}

/** In a second. */
export interface Rates {
  readonly prefetch: number;
  readonly published: number;
  readonly worked: number;
}

/** Runs a program that is ready with a queue, once for each prefetch. */
export async function ratesOf(
  command: readonly string[],
  url: string,
  queue: string,
  { jobs, seconds, prefetches }: Load,
): Promise<readonly Rates[]> {
  const places = prefetches.map(prefetch => `${queue}:${prefetch}`);
  const child = spawn(command[0]!, [...command.slice(1), url, String(jobs), String(seconds), ...places], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  own(child.pid!);
  const rates = new Map<string, number>();
  for await (const line of createInterface({ input: child.stdout })) {
    const [, what, rate] = /^(.*) (\d+)$/.exec(line) ?? [];
    if (what !== undefined) rates.set(what, Number(rate));
  }
  disown(child.pid!);
  return prefetches.map((prefetch, i) => {
    const [published, worked] = [rates.get(`published ${places[i]}`), rates.get(`worked ${places[i]}`)];
    if (published === undefined || worked === undefined)
      throw new Error(`${command.join(' ')} said nothing of ${places[i]}`);
    return { prefetch, published, worked };
  });
}

/** Declares an empty queue, and deletes it when `use` is done with it. */
export async function withQueue<Result>(
  url: string,
  queue: string,
  queueArguments: Readonly<Record<string, unknown>>,
  use: () => Promise<Result>,
): Promise<Result> {
  const connection = await connect(url);
  const channel = await connection.createChannel();
  await channel.deleteQueue(queue);
  await channel.assertQueue(queue, { arguments: queueArguments });
  try {
    return await use();
  } finally {
    await channel.deleteQueue(queue);
    await connection.close();
  }
}

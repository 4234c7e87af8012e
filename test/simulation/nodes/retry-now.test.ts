import { expect, it } from 'vitest';
import { positionText } from '../../../src/admin/messages/queued-message.ts';
import type { DryRunPage } from '../../../src/admin/tasks/dry-run.ts';
import type { QueuePosition } from '../../../src/broker/operators/queued-message.ts';
import { DEFAULT_VHOST as vhost } from '../../../src/broker/port/names.ts';
import { FAILURE_TRACE } from '../../../src/message/death-headers.ts';
import { DEFERRED_TIME, QUEUE_DELAYS } from '../../../src/message/delivery-time.ts';
import { retryIdOf } from '../../../src/message/job-id.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { STACK_TRACE_BYTES_MAX } from '../../../src/message/stack-trace.ts';
import { tasksIn } from '../../../src/service-definitions/task.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { seeds } from '../../harness/runs.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';
import { bodiesIn, endOfTask } from './task-controllers.ts';
import { equip } from './watched-cluster.ts';
import { Scene } from './watched-scene.ts';

/**
 * Jobs fail, and wait a day for each retry, so only an operator makes them run. Each request is sent to several nodes, one of which may
 * crash while the task runs. The worker's node stays, so each job has an exact number of attempts.
 */

const JOBS = 60;
const GROUPS = 20;
const DELIVERY_LIMIT = 3;
const DAY_MS = 86_400_000;
const ROUNDS_MAX = 60;

class Run {
  readonly #cluster: ShellCluster;
  readonly #client: ShellClient;
  readonly #isGrouped: boolean;
  readonly #nodes;
  /** By job: how often it fails, and how often it was tried. */
  readonly #failures: number[];
  readonly #attempts = new Array<number>(JOBS).fill(0);
  readonly #retriedByRequest = new Set<number>();
  readonly #faults: string[] = [];

  constructor(cluster: ShellCluster, client: ShellClient) {
    const { random, names } = cluster;
    this.#cluster = cluster;
    this.#client = client;
    this.#isGrouped = random.next() < 0.5;
    this.#failures = Array.from({ length: JOBS }, () => random.integer(0, DELIVERY_LIMIT + 1));
    this.#nodes = new Map(names.map(name => [name, equip(cluster, cluster.node(name))]));
  }

  #attemptsDue = (job: number): number => Math.min(this.#failures[job]!, DELIVERY_LIMIT) + 1;
  #hasEnded = (job: number): boolean => this.#attempts[job]! >= this.#attemptsDue(job);

  get isOver(): boolean {
    return this.#attempts.every((_, job) => this.#hasEnded(job));
  }

  async fill(): Promise<void> {
    const client = this.#client;
    await client.declare('dead');
    const settings = {
      'x-delayed-retry-min': int(DAY_MS),
      'x-delivery-limit': int(DELIVERY_LIMIT),
      'x-dead-letter-exchange': text(''),
      'x-dead-letter-routing-key': text('dead'),
      ...(this.#isGrouped && { 'x-group-header': text('group') }),
    };
    await client.declare('jobs', { arguments: table(settings) });
    const tomorrow = { type: 'int64', value: BigInt(Math.round(client.node.clock.wallMs()) + DAY_MS) } as const;
    for (let job = 0; job <= JOBS; job++) {
      const headers = table(job < JOBS ? { group: text(`${job % GROUPS}`) } : { 'x-opt-delivery-time': tomorrow });
      client.publish('jobs', `${job}`, '', { headers: () => headers, properties: encodeProperties({ headers }) });
    }
    client.onDelivery = received => {
      const job = Number(received.body);
      if (job === JOBS || this.#hasEnded(job)) this.#faults.push(`job ${job} runs, although it must not`);
      if (this.#isGrouped && job >= GROUPS && !this.#hasEnded(job - GROUPS)) this.#faults.push(`job ${job} overtakes`);
      if (this.#retriedByRequest.has(job)) this.#faults.push(`one request has skipped two delays of job ${job}`);
      if (this.#attempts[job]!++ > 0) this.#retriedByRequest.add(job);
      client.settle(received, this.#attempts[job]! > this.#failures[job]! ? 'settle' : 'return');
    };
    await client.consume('jobs', 1);
    await this.#cluster.world.run(1_000);
  }

  ask(name: string, requestId: string) {
    return this.#nodes.get(name)!.management.redrives.retry({ vhost, queue: 'jobs', user: 'guest', requestId });
  }

  /** One request, with its repetitions. */
  async round(requestId: string): Promise<void> {
    const cluster = this.#cluster;
    const { world, random } = cluster;
    const [first, victim] = [`node-${random.integer(0, 2)}`, `node-${random.integer(1, 2)}`];
    this.#retriedByRequest.clear();
    void this.ask(first, requestId);
    // A crash is worst when the task has chosen its jobs.
    const { parameters } = this.#client.gateway;
    const hasChosen = () => tasksIn(parameters).some(({ worker, end }) => worker?.passed && end === undefined);
    for (let leftMs = random.integer(0, 100); leftMs > 0 && !hasChosen(); leftMs--) await world.run(1);
    await world.run(random.integer(0, 8));
    const isCrash = random.next() < 0.5;
    if (isCrash) cluster.kill(victim, random.next() < 0.5 ? 'power' : 'process');
    for (let answers = 0; answers < 2;) {
      const started = await world.answer('the repeated request', this.ask('node-0', requestId));
      await world.run(500);
      if (!started.ok) continue;
      await world.until('the task ends', () => endOfTask(cluster, started.value) !== undefined);
      answers++;
    }
    if (isCrash) {
      const node = cluster.start(victim);
      await cluster.allReady();
      this.#nodes.set(victim, equip(cluster, node));
    }
    await world.run(3_000);
    expect(this.#faults).toEqual([]);
  }

  async checkEnd(): Promise<void> {
    const jobs = this.#attempts.map((_, job) => job);
    expect(this.#attempts).toEqual(jobs.map(this.#attemptsDue));
    const dead = (await bodiesIn(this.#cluster, 'dead')).map(Number).sort((a, b) => a - b);
    expect(dead).toEqual(jobs.filter(job => this.#failures[job]! > DELIVERY_LIMIT));
    const { management } = this.#nodes.get('node-0')!;
    const queue = this.#client.gateway.topology.queue(vhost, 'jobs')!;
    const { counts } = (await this.#client.answer('the numbers', management.queueRows([queue])))(queue);
    expect(counts).toMatchObject({ ready: 0, unacked: 0, resting: 1, retrying: 0 });
  }
}

it.each(seeds(20))('retrying now loses, doubles and reorders no job, and skips one delay, with seed %i', async seed => {
  const cluster = await ShellCluster.formed({ seed });
  const run = new Run(cluster, await cluster.client('node-0'));
  await run.fill();
  for (let round = 0; round < ROUNDS_MAX && !run.isOver; round++) await run.round(`request ${round}`);
  await run.checkEnd();
});

it('counts and retries the jobs that a moved queue has left in its former shard', async () => {
  const scene = await Scene.begin();
  const { management } = scene.watched;
  await scene.queue('jobs', { 'x-delayed-retry-min': int(DAY_MS) });
  await scene.publish('jobs', 3);
  const worker = await scene.worker('jobs', 'return');
  await scene.shell.world.run(1_000);
  await scene.move('jobs');
  await scene.publish('jobs', 2);
  await scene.shell.world.run(5_000);
  const queue = scene.recordOf('jobs');
  expect(queue.previous).toBeDefined();
  const rowOf = await scene.client.answer('the numbers', management.queueRows([queue]));
  expect(rowOf(queue).counts).toMatchObject({ resting: 5, retrying: 5 });
  await scene.done(management.redrives.retry({ vhost, queue: 'jobs', user: 'guest' }));
  await scene.shell.world.run(10_000);
  expect(worker.received).toHaveLength(10);
});

it('retries chosen jobs in all partitions of a queue, and counts them before', async () => {
  const scene = await Scene.begin();
  const { messages, redrives } = scene.watched.management;
  await scene.queue('jobs', { 'x-delayed-retry-min': int(DAY_MS), 'x-parts': int(3) });
  const worker = await scene.worker('jobs', 'return');
  for (let i = 0; i < 9; i++) await scene.publish('jobs', 1);
  await scene.shell.world.run(3_000);
  const { rows } = await scene.done(
    messages.browse({ vhost, queue: 'jobs', from: undefined, count: 9, bodyBytesMax: 0 }),
  );
  const order = { vhost, queue: 'jobs', user: 'guest', positions: rows.slice(2).map(positionText) };
  let [counted, from] = [0, undefined as QueuePosition | undefined];
  do {
    const page: DryRunPage = await scene.done(redrives.dryRun('retry', order, from));
    [counted, from] = [counted + page.messages, page.next];
  } while (from !== undefined);
  await scene.done(redrives.retry(order));
  await scene.shell.world.run(3_000);
  expect([counted, worker.received.length]).toEqual([7, 9 + 7]);
});

it.each(['plain', 'divided', 'moved'])(
  'skips one delay of a worker that publishes its retries, in a %s queue',
  async kind => {
    // With their traces, these retries fill several portions of the task.
    const count = 400;
    const scene = await Scene.begin();
    const { shell, client } = scene;
    await scene.queue('jobs', kind === 'divided' ? { 'x-parts': int(3) } : {});
    const headers = table({
      [DEFERRED_TIME]: { type: 'int64', value: BigInt(Math.round(client.node.clock.wallMs()) + DAY_MS) },
      [QUEUE_DELAYS]: int(1),
      [FAILURE_TRACE]: text('x'.repeat(STACK_TRACE_BYTES_MAX)),
    });
    const retries = new Array<number>(count).fill(0);
    const publishRetry = (job: number) => {
      const properties = encodeProperties({ headers, messageId: retryIdOf(`${job}`, ++retries[job]!) });
      client.publish('jobs', `${job}`, '', { headers: () => headers, properties });
    };
    for (let job = 0; job < count; job++) {
      publishRetry(job);
      await shell.world.until('the confirm', () => client.unanswered === 0);
      if (kind === 'moved' && job === count - 50) await scene.move('jobs');
    }
    const worker = await scene.worker('jobs', 'keep', count);
    worker.onDelivery = received => {
      if (retries[Number(received.body)]! < 3) publishRetry(Number(received.body));
      worker.settle(received);
    };
    const task = await scene.done(scene.watched.management.redrives.retry({ vhost, queue: 'jobs', user: 'guest' }));
    await shell.world.until('the task ends', () => endOfTask(shell, task) !== undefined);
    await shell.world.run(3_000);
    expect([endOfTask(shell, task)!.done, new Set(retries)]).toEqual([count, new Set([2])]);
  },
);

it('leaves a job for later that a lost node has held for an operator', async () => {
  const scene = await Scene.begin();
  const { shell, client } = scene;
  const { redrives, messages } = scene.watched.management;
  await scene.queue('jobs', { 'x-delivery-time-header': text('due') });
  await scene.publish('jobs', 1, { due: text(new Date(client.node.clock.wallMs() + DAY_MS).toISOString()) });
  const lost = scene.watched.nodes[2]!.management.messages;
  await client.answer('the job', lost.hold(scene.recordOf('jobs'), { position: 0 }));
  shell.kill('node-2');
  await shell.world.run(60_000);
  const order = { vhost, queue: 'jobs', user: 'guest' };
  expect(await scene.done(redrives.dryRun('retry', order, undefined))).toMatchObject({ messages: 0 });
  const task = await scene.done(redrives.retry(order));
  await shell.world.until('the task ends', () => endOfTask(shell, task) !== undefined);
  const { rows } = await scene.done(messages.browse({ ...order, from: undefined, count: 1, bodyBytesMax: 0 }));
  expect(rows).toMatchObject([{ returns: 1, isReady: false, restsUntilMs: expect.any(Number) }]);
});

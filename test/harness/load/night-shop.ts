import { spawn } from 'node:child_process';
import { copyFileSync, mkdirSync, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { connect, type Message } from 'amqplib';
import { at } from '../../../src/http-api/paths.ts';
import { asserted } from '../../../src/lib/assert.ts';
import type { Database } from '../../../src/services/outbox/database.ts';
import { providePython } from '../../clients/libraries.ts';
import { samplesIn, warrenCommandsIn } from '../documents/samples.ts';
import { freePort } from '../nodes/free-port.ts';
import type { OwnDatabase } from '../nodes/own-database.ts';
import { own, signal } from '../nodes/owned-processes.ts';
import type { ServerCluster } from '../nodes/warren-cluster.ts';
import { delay, eventually } from '../waiting.ts';
import { below, type Criterion, none, note, progress } from './acceptance.ts';

const ROOT = join(import.meta.dirname, '../../..');
export const CELERY_PACKAGE = 'integrations/celery/src';
export const ORDERS_PER_SECOND = 5;
const CUSTOMERS = 50;
const INVOICE_SECONDS_MAX = 60;
const RESULTS_PER_REQUEST = 500;
/** A queue for tasks as applications declare it without the preset for jobs. */
const TASK_QUEUE = {
  'x-delayed-retry-min': 5_000,
  'x-delayed-retry-multiplier': 2,
  'x-delivery-limit': 4,
  'x-dead-letter-exchange': '',
  'x-dead-letter-routing-key': 'jobs.failed',
  'x-group-header': 'customer',
  'x-message-deduplication': true,
  'x-deduplication-header': 'message-id',
  'x-cache-ttl': 3_600_000,
};
/** Each schedule publishes to the queue `reports`. */
const SCHEDULES = [
  { name: 'stock', seconds: 5, words: ['*/5 * * * * *', '--missed', 'all'] },
  { name: 'prices', seconds: 7, words: ['7s'] },
];

const isRolledBack = (order: number): boolean => order % 50 === 0;
/** `night-charge.py` refuses these orders until the file `repaired` exists. */
const isRefused = (order: number): boolean => order % 100 === 13;

const samples = samplesIn('sh', 'python');
const sample = (place: string): string => asserted(samples.get(`docs/use/${place}`), `the manual has ${place}`);

/** Runs `warren` with these words, and returns its output. */
type Warren = (...words: readonly string[]) => Promise<string>;

interface CeleryWorker {
  readonly nodes: readonly string[];
  /** The checkout of the previous release, if it uses that `warren_celery`. It has no leases. */
  readonly root?: string;
}

interface TaskRun {
  /** Whether its worker has the `warren_celery` of this checkout. */
  readonly isPresent: boolean;
  readonly order: number;
  readonly retries: number;
  readonly isRedelivered: boolean;
  readonly atMs: number;
}

/** A criterion that names some of the things that break it. */
export function noneOf(name: string, found: readonly unknown[]): Criterion {
  if (found.length > 0) progress(`${name}: ${JSON.stringify(found.slice(0, 10))}`);
  return none(name, found.length);
}

/**
 * A shop made of the manual's recipes. The transaction of an order writes two rows into an outbox. One becomes a Celery task, whose invoice
 * goes to a webhook. The other waits in `payments` until the end, as the runs of schedules do in `reports`: without a consumer and without
 * deduplication, these two queues show exactly what the cluster has stored. Times are those of the system clock.
 */
export class NightShop {
  /** The time of the commit, by order. */
  readonly committed = new Map<number, number>();
  /** The runs of tasks, and the times of the webhook's calls, by order. */
  readonly #runs = new Map<number, TaskRun[]>();
  readonly #calls = new Map<number, number[]>();
  readonly #cluster: ServerCluster;
  readonly #warren: Warren;
  readonly #pids: number[] = [];
  readonly #ended: string[] = [];
  #table!: Database;
  #ordering: Promise<void> = Promise.resolve();
  #isOpen = true;
  #openedMs = 0;

  constructor(cluster: ServerCluster, warren: Warren) {
    this.#cluster = cluster;
    this.#warren = warren;
  }

  async open(database: OwnDatabase, workers: readonly CeleryWorker[]): Promise<void> {
    const warren = this.#warren;
    await warren('users', 'add', 'shop', 'secret', '--preset', 'celery');
    for (const queue of ['jobs.failed', 'payments', 'reports']) await warren('queues', 'declare', queue);
    await warren('queues', 'declare', 'jobs', '--arguments', JSON.stringify(TASK_QUEUE));
    await warren('policies', 'set', 'tasks', '^jobs$', '{"track":"1D"}', '--additive');
    for (const { name, words } of SCHEDULES) await warren('schedules', 'set', name, ...words, '--key', 'reports');
    this.#openedMs = Date.now();
    await this.#startWebhook();
    this.#startWorkers(workers);
    this.#table = await database.createOutbox();
    await this.#table.query('CREATE TABLE orders (id INTEGER PRIMARY KEY)');
    const outbox = { 'src-uri': database.readerUri, 'src-table': 'warren_outbox', 'dest-uri': 'amqp://' };
    await warren('shovels', 'add', 'shop-outbox', JSON.stringify(outbox));
    this.#ordering = this.#takeOrders();
    await eventually('the first invoice', () => this.#calls.size > 0);
  }

  /** Orders that still need their invoice. */
  get waiting(): number[] {
    return [...this.committed.keys()].filter(order => !isRefused(order) && !this.#calls.has(order));
  }

  /** Takes no more orders, and accounts for all of them. `isNearFault`: whether a node of the primary failed at about this time. */
  async close(isNearFault: (atMs: number) => boolean): Promise<Criterion[]> {
    this.#isOpen = false;
    await this.#ordering;
    const closedMs = Date.now();
    for (const { name } of SCHEDULES) await this.#warren('schedules', 'delete', name);
    await this.#settled();
    const orders = [...this.committed.keys()];
    const seconds = [...this.#calls].map(([order, [firstMs]]) => (firstMs! - this.committed.get(order)!) / 1_000);
    seconds.sort((a, b) => a - b);
    const criteria = [
      note('committed orders', orders.length),
      noneOf('workers and receivers that have ended', this.#ended),
      noneOf('orders without an invoice', this.waiting),
      note('from the commit to the webhook, median', `${seconds[seconds.length >> 1]!.toFixed(2)} s`),
      below('from the commit to the webhook, at most', seconds.at(-1)!, INVOICE_SECONDS_MAX, ' s'),
      ...this.#repetitions(isNearFault),
      ...(await this.#redrive(orders.filter(isRefused))),
      noneOf('orders without the result SUCCESS', await this.#withoutSuccess(orders)),
    ];
    const payments = (await this.#take('payments')).map(({ content }) => Number(String(content)));
    const reports = await this.#take('reports');
    return [
      ...criteria,
      noneOf('payments that are missing, doubled or rolled back', differences(orders, payments)),
      noneOf('tasks of orders that were rolled back', [...this.#runs.keys()].filter(isRolledBack)),
      none('rows that are left in the outbox', await this.#rows()),
      note('runs of schedules', reports.length),
      noneOf('runs of schedules that are missing or doubled', this.#wrongRuns(reports, closedMs)),
    ];
  }

  /** Ends the workers with their processes, and the receiver. */
  async stop(): Promise<void> {
    this.#isOpen = false;
    await this.#ordering;
    for (const pid of this.#pids) signal(-pid, 'SIGKILL');
  }

  async #type(code: string): Promise<void> {
    for (const words of warrenCommandsIn(code)) await this.#warren(...words);
  }

  #start(name: string, [program, ...words]: readonly string[], more: object, onLine: (line: string) => void): void {
    const cwd = this.#cluster.directory;
    const log = openSync(join(cwd, `${name}.log`), 'a');
    const env = { ...process.env, ...more };
    const child = spawn(program!, words, { cwd, env, stdio: ['ignore', 'pipe', log], detached: true });
    own(-child.pid!);
    this.#pids.push(child.pid!);
    createInterface({ input: child.stdout! }).on('line', onLine);
    child.once('exit', (code, how) => this.#ended.push(`${name} with ${code ?? how}`));
  }

  async #startWebhook(): Promise<void> {
    const port = String(await freePort());
    const webhook = { 'src-uri': 'amqp://', 'src-queue': 'invoices', 'dest-uri': `http://127.0.0.1:${port}/` };
    await this.#warren('shovels', 'add', 'invoices', JSON.stringify(webhook));
    const secret = await this.#warren('shovels', 'secret', 'invoices');
    const receiver = [process.execPath, join(ROOT, 'examples/webhooks/receiver.mjs')];
    this.#start('receiver', receiver, { SECRET: secret, PORT: port }, line => {
      const order = asserted(/^invoice-(\d+): \1 /.exec(line)?.[1], 'an invoice has the id of its order');
      this.#calls.getOrInsertComputed(Number(order), () => []).push(Date.now());
    });
  }

  #startWorkers(workers: readonly CeleryWorker[]): void {
    const { directory } = this.#cluster;
    copyFileSync(join(import.meta.dirname, 'night-charge.py'), join(directory, 'charge.py'));
    for (const [at, { nodes, root = ROOT }] of workers.entries()) {
      const name = `worker-${at + 1}`;
      const isPresent = root === ROOT;
      const code = sample('frameworks/celery.md, Worker').replace(
        /10\.0\.0\.(\d):5672/g,
        (_, number) => `127.0.0.1:${this.#cluster.node(nodes[number % nodes.length]!).amqp}`,
      );
      const folder = join(directory, name);
      mkdirSync(folder);
      writeFileSync(join(folder, 'shop.py'), code);
      const PYTHONPATH = [folder, directory, join(root, CELERY_PACKAGE)].join(':');
      const environment = { PYTHONPATH, PYTHONDONTWRITEBYTECODE: '1' };
      const words = [providePython(), '-m', 'celery', '-A', 'shop', 'worker', '-c', '2', '-n', name];
      this.#start(name, words, environment, line => {
        if (!line.startsWith('run ')) return;
        const run: TaskRun = { ...JSON.parse(line.slice('run '.length)), isPresent, atMs: Date.now() };
        this.#runs.getOrInsertComputed(run.order, () => []).push(run);
      });
    }
  }

  async #takeOrders(): Promise<void> {
    const insert = `INSERT INTO warren_outbox (routing_key, body, content_type, headers, message_id)
      VALUES ('jobs', ?, 'application/json', ?, ?), ('payments', ?, NULL, NULL, NULL)`;
    const startMs = Date.now();
    for (let order = 1; this.#isOpen; order++) {
      const id = `order-${order}`;
      const headers = { task: 'shop.charge', id, customer: `customer-${order % CUSTOMERS}` };
      await this.#table.query('BEGIN');
      await this.#table.query('INSERT INTO orders (id) VALUES (?)', [order]);
      await this.#table.query(insert, [JSON.stringify([[order], {}, {}]), JSON.stringify(headers), id, String(order)]);
      if (!isRolledBack(order)) this.committed.set(order, Date.now());
      await this.#table.query(isRolledBack(order) ? 'ROLLBACK' : 'COMMIT');
      await delay(Math.max(0, startMs + (order * 1_000) / ORDERS_PER_SECOND - Date.now()));
    }
  }

  async #rows(): Promise<number> {
    return Number((await this.#table.query('SELECT count(*) AS count FROM warren_outbox')).rows[0]!.count);
  }

  /** Waits until no work is left. If some stays, the criteria name it. */
  async #settled(): Promise<void> {
    const isIdle = async (): Promise<boolean> => {
      const { queues, resting } = await this.#cluster.status();
      const busy = queues!.filter(({ name }) => name === 'jobs' || name === 'invoices');
      return resting === 0 && busy.every(({ ready, unacked }) => ready === 0 && unacked === 0);
    };
    const isDone = async () => this.waiting.length === 0 && (await this.#rows()) === 0 && (await isIdle());
    await eventually('the end of all work', isDone, { pauseMs: 1_000 }).catch(error => progress(String(error)));
  }

  /** A task may run again if its worker has lost its node. A call may be repeated after such a task, or if a node fails during it. */
  #repetitions(isNearFault: (atMs: number) => boolean): Criterion[] {
    const tasks = [...this.#runs.values()].flatMap(runs =>
      runs.flatMap((run, at) => {
        const earlier = runs.slice(0, at).findLast(({ retries }) => retries === run.retries);
        return earlier === undefined ? [] : [{ ...run, earlierMs: earlier.atMs, isPresent: earlier.isPresent }];
      }),
    );
    const calls = [...this.#calls].flatMap(([order, times]) => times.slice(0, -1).map(atMs => ({ order, atMs })));
    const all = [...this.#runs.values()].flat();
    // The present worker has no leases before its first connection after the upgrade. The time tells whether that is the cause.
    for (const { order, earlierMs } of tasks.filter(({ isPresent }) => isPresent))
      progress(`the task of order ${order} ran again after its run at ${new Date(earlierMs).toISOString()}`);
    return [
      ...[false, true].flatMap(isPresent => {
        const count = (runs: readonly TaskRun[]) => runs.filter(run => run.isPresent === isPresent).length;
        return [
          note(`tasks of the Celery worker of the ${isPresent ? 'present' : 'earlier'} release`, count(all)),
          note('  of which were repeated', count(tasks)),
        ];
      }),
      noneOf(
        'repeated tasks without a fault, or not marked as redelivered',
        tasks.filter(({ isRedelivered, earlierMs }) => !isRedelivered || !isNearFault(earlierMs)),
      ),
      note('repeated calls of the webhook', calls.length),
      noneOf(
        'repeated calls without a fault',
        calls.filter(({ atMs }) => !isNearFault(atMs)),
      ),
    ];
  }

  /** Compares the dead letters with the refused orders, repairs the cause, and sends them back. */
  async #redrive(refused: readonly number[]): Promise<Criterion[]> {
    const letters = (await this.#take('jobs.failed', false)).map(({ content }) => JSON.parse(String(content))[0][0]);
    writeFileSync(join(this.#cluster.directory, 'repaired'), '');
    await this.#type(sample('frameworks/celery.md, Failed tasks'));
    await this.#settled();
    return [
      note('dead-lettered tasks', letters.length),
      noneOf('dead letters that are missing, doubled or not intended', differences(refused, letters)),
      noneOf(
        'redriven orders without exactly one invoice',
        refused.filter(order => this.#calls.get(order)?.length !== 1),
      ),
    ];
  }

  async #withoutSuccess(orders: readonly number[]): Promise<string[]> {
    const all = orders.map(order => `order-${order}`);
    const left = new Set(all);
    const path = at('warren/results/:vhost/:queue', '/', 'jobs');
    for (let at = 0; at < all.length;) {
      const ids = all.slice(at, at + RESULTS_PER_REQUEST);
      const { results, read } = await this.#cluster.ask(client => client.api('POST', path, { ids }));
      for (const { id, payload } of results) if (JSON.parse(payload).status === 'SUCCESS') left.delete(id);
      at += read;
    }
    return [...left];
  }

  /** Returns the due times, in seconds, that have no run or several, from the opening of the shop until `closedMs`. */
  #wrongRuns(reports: readonly Message[], closedMs: number): string[] {
    return SCHEDULES.flatMap(({ name, seconds }) => {
      const own = reports.filter(({ properties }) => properties.headers!['x-schedule'] === name);
      const times: number[] = own.map(({ properties }) => properties.timestamp);
      if (times.length === 0) return [name];
      let due = Math.min(...times);
      while (due - seconds > this.#openedMs / 1_000) due -= seconds;
      const wanted: number[] = [];
      // A run that is due in the last second may not be published before the schedule is deleted.
      for (const last = Math.max(...times, closedMs / 1_000 - 2); due <= last; due += seconds) wanted.push(due);
      return differences(wanted, times).map(time => `${name} at ${time}`);
    });
  }

  /** Returns all messages of a queue. Unless they are acknowledged, they stay in it. */
  async #take(queue: string, isAcknowledged = true): Promise<Message[]> {
    const client = await connect(this.#cluster.url('warren-0'), { noDelay: true });
    const channel = await client.createChannel();
    const messages: Message[] = [];
    const { messageCount } = await channel.checkQueue(queue);
    await channel.consume(queue, message => {
      messages.push(message!);
      if (isAcknowledged) channel.ack(message!);
    });
    await eventually(`the messages of ${queue}`, () => messages.length >= messageCount);
    await channel.close();
    await client.close();
    return messages;
  }
}

/** Returns the numbers that are not found exactly as often as they are wanted. */
function differences(wanted: readonly number[], found: readonly number[]): number[] {
  const counts = new Map(wanted.map(number => [number, 1]));
  for (const number of found) counts.set(number, (counts.get(number) ?? 0) - 1);
  return [...counts].filter(([, count]) => count !== 0).map(([number]) => number);
}

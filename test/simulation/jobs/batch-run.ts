import type { Management } from '../../../src/admin/management.ts';
import { StoredIdentity } from '../../../src/broker/access/stored-users.ts';
import type { BrokerSession, Delivery, Result } from '../../../src/broker/port/broker.ts';
import { brokerErrorText } from '../../../src/broker/port/broker-error.ts';
import {
  BatchPublisher,
  type ParentCalls,
  type PartQueue,
  type SavedBatch,
} from '../../../src/client/jobs/batch-publisher.ts';
import { assert } from '../../../src/lib/assert.ts';
import { utf8Decode } from '../../../src/lib/bytes.ts';
import type { Random } from '../../../src/lib/random.ts';
import { recordIdOf } from '../../../src/message/batch.ts';
import { type FieldTable, text } from '../../../src/message/field-table.ts';
import { ID_HEADER } from '../../../src/message/job-key.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { decodeProperties, encodeProperties } from '../../../src/message/properties.ts';
import { plainPublish } from '../../harness/broker/plain-publish.ts';
import {
  BATCH_NAMES,
  BATCH_PROMISES,
  BATCH_QUEUES,
  type BatchApplication,
  BatchOrders,
  type Piece,
} from '../../harness/orders/batch-orders.ts';
import { SITE, untilFollowed } from '../nodes/operator.ts';
import { ShellClient, ShellCluster } from '../nodes/shell-cluster.ts';
import { equip } from '../nodes/watched-cluster.ts';
import { consume, openSession } from './workers.ts';

const CLIENTS_NODE = 'node-0';
const VHOST = '/';
const RUN_MS_MAX = 3_600_000;
const READ_EVERY_MS = 10;
/** The chance that a parent dies in an attempt, and the number of its calls among which it does. */
const CRASH_CHANCE = 0.3;
const CRASH_CALLS = 25;

/** What happens to the jobs on hold: their queues move to other shards, are restored from a backup, or a standby takes over. */
export const UPHEAVALS = ['move', 'restore', 'standby'] as const;

const tableOf = (values: object): FieldTable =>
  new Map(Object.entries(values).map(([name, value]) => [name, text(`${value}`)]));

function jobIn({ content }: Delivery) {
  const { body, properties } = decodeMessageBlock(content);
  return { id: decodeProperties(properties)!.messageId!, piece: JSON.parse(utf8Decode(body)) as Piece };
}

/** What outlasts a site. `saved` stands for the steps of the parents. */
interface Run {
  readonly shell: ShellCluster;
  readonly random: Random;
  readonly orders: BatchOrders;
  readonly saved: Map<string, SavedBatch>;
  requests: number;
  crashes: number;
}

/** Starts the application at one node, with its workers. Parents run the `BatchPublisher` of the client. */
async function openSite(run: Run, node: string, management: Management) {
  const { shell, random, orders, saved } = run;
  const { world } = shell;
  const connect = async () => ShellClient.connect(shell, shell.node(node));
  const shop = await connect();
  const access = management.accessOf(new StoredIdentity('guest', shop.gateway.access), VHOST);
  const wait = (ms: number) => new Promise<void>(resolve => world.schedule(ms, resolve));
  const recordOf = (name: string) => shop.gateway.topology.queue(VHOST, name)!;
  /** Repeats a request as the client does. */
  const answer = async <Value>(ask: () => Promise<Result<Value>>): Promise<Value> => {
    for (; ; await wait(100)) {
      const result = await ask();
      if (result.ok) return result.value;
      const reason = brokerErrorText(result.error);
      assert(result.error.code === 'unavailable' || reason.includes('wait for its end'), reason);
    }
  };
  for (const [name, given] of Object.entries(BATCH_QUEUES)) {
    const request = { vhost: VHOST, name, ...given, arguments: tableOf(given.arguments) };
    await answer(() => management.jobQueues.declare(request, access, queue => shop.session.declareQueue(queue)));
  }

  const publisher = openSession(shop.connection, () => {});
  let sequence = 0;
  const publish = async (queue: string, data: unknown, messageId: string, given: object): Promise<unknown> => {
    const headers = tableOf({ ...given, [ID_HEADER]: messageId });
    while (!shop.connection.mayPublish) await wait(10);
    const message = {
      ...plainPublish(queue, JSON.stringify(data), { sequence: ++sequence }),
      properties: encodeProperties({ headers, messageId }),
      headers: () => headers,
      origin: { isUnique: true },
    };
    return new Promise(resolve => assert(publisher.publish(message, resolve) === 'routed', 'a job is refused'));
  };
  const status = async (queue: string, id: string) => {
    const { found, knownSinceMs } = await answer(() =>
      management.states.read(access, { vhost: VHOST, queue, id, withoutResult: true }),
    );
    const { state = 'unknown', atMs = 0, isCancelled = false } = found[0] ?? {};
    return { state, isCancelled, time: new Date(atMs), trackedSince: new Date(knownSinceMs!) };
  };
  const newRequest = () => ({ user: 'guest', requestId: `${++run.requests}` });
  const application: BatchApplication = {
    wait,
    publish: (queue, piece, id) => publish(queue, piece, id, { customer: piece.order }),
    cancel: id => answer(() => management.messages.cancel(access, { vhost: VHOST, queue: 'parents', id })),
    progress: id => answer(() => management.messages.batch(access, { vhost: VHOST, queue: 'parents', id })),
    async retry(queue, state) {
      const request = { ...newRequest(), state, id: undefined };
      while ((await answer(() => management.jobOperations.retry(access, recordOf(queue), request))) === undefined);
    },
    async redrive(queue) {
      const request = { vhost: VHOST, queue, ...newRequest() };
      await management.tasks.ended(await answer(() => management.redrives.redrive(request)), RUN_MS_MAX);
    },
    counts: queue => answer(() => management.jobOverview.counts(recordOf(queue))),
  };

  const clients = new Set<ShellClient>();
  let isOpen = true;
  const work = async (
    queue: string,
    window: number,
    handle: (delivery: Delivery, crash: () => void) => Promise<boolean>,
  ): Promise<void> => {
    const client = await connect();
    clients.add(client);
    const crash = (): void => {
      run.crashes++;
      clients.delete(client);
      void client.connection.close('failed');
      world.schedule(200, () => isOpen && void work(queue, window, handle));
    };
    const session: BrokerSession = openSession(client.connection, delivery => {
      const { number } = delivery;
      if (!clients.has(client)) return;
      void handle(delivery, crash).then(isDone => {
        if (isDone) session.settle(1, number, number, 'settle');
        else session.settle(1, number, number, 'fail', { reason: 'the bank is down' });
      });
    });
    await consume(session, queue, window);
  };
  const runPiece = async (delivery: Delivery): Promise<boolean> => {
    const { piece } = jobIn(delivery);
    if (piece.index === undefined) orders.finish(piece);
    await wait(random.integer(0, 10));
    return piece.index === undefined || orders.run(piece);
  };
  const runParent = async (delivery: Delivery, crash: () => void): Promise<boolean> => {
    const { id, piece } = jobIn(delivery);
    let callsLeft = random.next() < CRASH_CHANCE ? random.integer(1, CRASH_CALLS) : Number.POSITIVE_INFINITY;
    /** The last call of a parent that dies has its effect, but no answer. */
    const mortal =
      <Given extends unknown[], Value>(call: (...given: Given) => Promise<Value>) =>
      (...given: Given): Promise<Value> => {
        if (--callsLeft > 0) return call(...given);
        if (callsLeft === 0) void call(...given).then(crash);
        return new Promise(() => {});
      };
    const parent: ParentCalls = {
      id,
      queue: 'parents',
      rootId: id,
      saved: saved.get(id),
      newBatchId: () => `batch-${++run.requests}`,
      save: mortal(state => wait(2).then(() => saved.set(id, state))),
      status: mortal(() => status('parents', id)),
      record: mortal((kind, record) => {
        const result = { contentType: undefined, body: Buffer.from(JSON.stringify(record)) };
        return answer(() => management.results.write(recordOf('parents'), recordIdOf(id, kind), result, false));
      }),
      cancel: mortal(() => application.cancel(id)),
    };
    const parts: PartQueue = {
      queue: { name: 'parts', status: mortal(part => status('parts', part)) },
      publish: mortal((data, options) => publish('parts', data, options!.id, options!.headers)),
    };
    const unbroken = new AbortController().signal;
    return new BatchPublisher(parent, parts, () => unbroken).publish(orders.items(piece), 'final', piece).then(
      () => true,
      (error: Error) => {
        assert(/the database is down|was cancelled/.test(error.message), error.message);
        return false;
      },
    );
  };
  const read = async (): Promise<void> => {
    for (; isOpen; await wait(READ_EVERY_MS))
      for (const { connection } of clients) connection.flushed(connection.deliveredMark());
  };

  return {
    application,
    shop,
    async startWorkers(): Promise<void> {
      void read();
      for (const queue of ['parents', 'parents', 'parents']) await work(queue, 1, runParent);
      for (const queue of ['parts', 'parts', 'bookings', 'bookings']) await work(queue, 20, runPiece);
    },
    async close(): Promise<void> {
      isOpen = false;
      await Promise.all([...clients].map(({ connection }) => connection.close('failed')));
    },
  };
}

function okOf<Value>(result: Result<Value>): Value {
  if (!result.ok) throw new Error(brokerErrorText(result.error));
  return result.value;
}

/** Reads all queues as a backup does, and deletes them. The returned function restores them when they exist again. */
async function backUp({ stored }: Management, { session }: ShellClient): Promise<() => Promise<void>> {
  const placeOf = (queue: string) => ({ vhost: VHOST, queue, exchange: undefined });
  const states = await Array.fromAsync(stored.readJobStates(), okOf);
  const messages = await Promise.all(BATCH_NAMES.map(name => Array.fromAsync(stored.read(placeOf(name)), okOf)));
  for (const name of BATCH_NAMES) okOf(await session.deleteQueue({ name, ifUnused: false, ifEmpty: false }));
  return async () => {
    const storer = stored.jobStateStorer();
    for (const { queue, page } of states) okOf(await storer.store(VHOST, queue.name, page));
    for (const [i, pages] of messages.entries())
      for (const pieces of pages) okOf(await stored.storer().store(placeOf(BATCH_NAMES[i]!), pieces));
  };
}

/** Batches and bookings on three simulated nodes. The clients' node fails only with the whole site; the others and the parents fail often. */
export async function runBatches(seed: number, count: number, upheaval: (typeof UPHEAVALS)[number]) {
  const shell = await ShellCluster.formed({ seed });
  const { world } = shell;
  const random = shell.random.fork('batches');
  const orders = new BatchOrders(random);
  const run: Run = { shell, random, orders, saved: new Map(), requests: 0, crashes: 0 };
  const until = async <Value>(what: string, promise: Promise<Value>): Promise<Value> => {
    let isOver = false;
    const over = (): void => {
      isOver = true;
    };
    promise.then(over, over);
    await world.until(what, () => isOver, RUN_MS_MAX);
    return promise;
  };
  let { management } = shell.names.map(name => equip(shell, shell.node(name)))[0]!;
  if (upheaval === 'standby') shell.follow(SITE);
  let site = await until('the first site', openSite(run, CLIENTS_NODE, management));
  const { wait } = site.application;

  let [isPlaying, kills] = [true, 0];
  const disturb = async (): Promise<void> => {
    for (await wait(500); isPlaying; await wait(random.integer(1_000, 5_000))) {
      const name = `node-${random.integer(1, 2)}`;
      kills++;
      shell.kill(name);
      await wait(random.integer(100, 3_000));
      const node = shell.start(name);
      while (!node.isReady) await wait(100);
      equip(shell, node);
    }
  };
  const play = async (): Promise<void> => {
    await site.startWorkers();
    await orders.begin(site.application, count);
    isPlaying = false;
    await site.close();
  };
  await until('only jobs on hold are left', Promise.all([play(), disturb()]));

  const restore = upheaval === 'restore' ? await until('the backup', backUp(management, site.shop)) : undefined;
  if (upheaval === 'move') {
    for (const name of BATCH_NAMES) {
      const { id } = site.shop.gateway.topology.queue(VHOST, name)!;
      await until('the move', shell.node(CLIENTS_NODE).cluster!.members.queueMoves.relocate(id));
    }
  } else if (upheaval === 'standby') {
    await untilFollowed(shell);
    for (const name of [...shell.names, SITE]) shell.kill(name);
    await shell.failOver(SITE);
    shell.start(SITE);
    await shell.allReady();
    ({ management } = equip(shell, shell.node(SITE)));
  }
  site = await until('the second site', openSite(run, shell.names[0]!, management));
  if (restore) await until('the restore', restore());
  await until('the workers', site.startWorkers());
  // Nothing on hold may run by itself.
  const { failures } = orders.counts;
  await world.run(2_000);
  const hasRun = orders.counts.failures > failures;
  await until('all orders have ended', orders.end(site.application));
  const [broken] = orders.broken;
  const violation = broken && `${BATCH_PROMISES[broken.promise]}: ${broken.text}`;
  return {
    seed,
    upheaval,
    ...orders.counts,
    crashes: run.crashes,
    kills,
    violation: hasRun ? `a job on hold has run after the ${upheaval}` : violation,
  };
}

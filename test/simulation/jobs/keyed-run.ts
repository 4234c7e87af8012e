import { hasEnded } from '../../../src/admin/messages/message-states.ts';
import { StoredIdentity } from '../../../src/broker/access/stored-users.ts';
import type { BrokerConnection, BrokerSession, Delivery, Result } from '../../../src/broker/port/broker.ts';
import { brokerErrorText } from '../../../src/broker/port/broker-error.ts';
import { order } from '../../../src/broker/session/declaring/queue-orders.ts';
import { addRetryHeaders } from '../../../src/client/jobs/retry-rules.ts';
import { assert } from '../../../src/lib/assert.ts';
import { utf8Decode } from '../../../src/lib/bytes.ts';
import { failedQueueOf } from '../../../src/message/failed-queue.ts';
import { type FieldTable, text, textOf } from '../../../src/message/field-table.ts';
import { KEY_HEADER } from '../../../src/message/job-key.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { PROBE_MARK } from '../../../src/message/note-headers.ts';
import { decodeProperties, encodeProperties } from '../../../src/message/properties.ts';
import { plainPublish } from '../../harness/broker/plain-publish.ts';
import {
  KEYED_NAMES,
  KEYED_PROMISES,
  KEYED_QUEUES,
  type KeyedApplication,
  type KeyedJob,
  KeyedOrders,
} from '../../harness/orders/keyed-orders.ts';
import { startServices } from '../nodes/node-services.ts';
import { ShellClient, ShellCluster } from '../nodes/shell-cluster.ts';
import { WatchedCluster } from '../nodes/watched-cluster.ts';
import { consume, openSession } from './workers.ts';

const CLIENTS_NODE = 'node-0';
const VHOST = '/';
const AT_ONCE = 15;
const POISON_EVERY = 300;
const READ_EVERY_MS = 10;
const RUN_MS_MAX = 3_600_000;

const tableOf = (values: object): FieldTable =>
  new Map(Object.entries(values).map(([name, value]) => [name, text(`${value}`)]));

function jobIn({ content }: Delivery) {
  const { body, properties } = decodeMessageBlock(content);
  const fields = [...(decodeProperties(properties)?.headers ?? [])];
  const headers = Object.fromEntries(fields.map(([name, field]) => [name, textOf(field) ?? '']));
  return { job: JSON.parse(utf8Decode(body)) as KeyedJob, headers };
}

/** Keyed orders on three simulated nodes. The clients' node never fails, and the others do. */
export async function runKeyedJobs(seed: number, count: number) {
  const shell = await ShellCluster.formed({ seed });
  const { world } = shell;
  const random = shell.random.fork('keys');
  const { management } = new WatchedCluster(shell);
  const shop = await shell.client(CLIENTS_NODE);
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
  for (const name of KEYED_NAMES) {
    const request = { vhost: VHOST, name, ...KEYED_QUEUES[name], arguments: tableOf(KEYED_QUEUES[name].arguments) };
    const declare = () => management.jobQueues.declare(request, access, queue => shop.session.declareQueue(queue));
    await world.answer('the declaration', answer(declare));
  }

  const connections = new Set<BrokerConnection>();
  const connect = async (): Promise<BrokerConnection> => {
    const { connection } = await ShellClient.connect(shell, shell.node(CLIENTS_NODE));
    connections.add(connection);
    return connection;
  };
  const letters = await connect();
  let letterSessions: BrokerSession[] = [];
  let [requests, sequence, crashes, kills] = [0, 0, 0, 0];
  const publisher = openSession(await connect(), () => {});

  const application: KeyedApplication = {
    nowMs: () => world.nowMs,
    wait,
    async publish(queue, job, { key, group, ...rules }) {
      const values = { [KEY_HEADER]: true, ...(group && { customer: group }) };
      addRetryHeaders(values, rules);
      const headers = tableOf(values);
      while (!shop.connection.mayPublish) await wait(10);
      return new Promise(resolve => {
        const publish = {
          ...plainPublish(queue, JSON.stringify(job), { sequence: ++sequence }),
          properties: encodeProperties({ headers, messageId: key }),
          headers: () => headers,
          origin: { isUnique: true },
          isKeyed: true,
        };
        assert(publisher.publish(publish, end => resolve(end === 'duplicate')) === 'routed', 'a job is refused');
      });
    },
    async ended(queue, id) {
      const read = () => management.states.read(access, { vhost: VHOST, queue, id, withoutResult: true });
      while (!(await answer(read)).found.every(hasEnded)) await wait(random.integer(20, 200));
    },
    async cancel(queue, id) {
      await answer(() => management.messages.cancel(access, { vhost: VHOST, queue, id }));
    },
    async retry(queue, { state, id }) {
      const request = { user: 'guest', requestId: `${++requests}`, state, id };
      for (;;) {
        const retried = await answer(() => management.jobRetries.retry(access, recordOf(queue), request));
        if (retried !== undefined) return retried;
      }
    },
    async redrive(queue) {
      const request = { vhost: VHOST, queue: failedQueueOf(queue), user: 'guest', requestId: `${++requests}` };
      await management.tasks.ended(await answer(() => management.redrives.redrive(request)), RUN_MS_MAX);
    },
    async pause(queue, isPaused) {
      await answer(() => management.orderQueue(VHOST, queue, order('pause', isPaused)));
    },
    workFailed(isWorking) {
      for (const session of letterSessions) void session.close();
      letterSessions = (isWorking ? KEYED_NAMES : []).map(queue => {
        const session: BrokerSession = openSession(letters, delivery => {
          const { number } = delivery;
          orders.reachedWorkFailed(jobIn(delivery).job.number);
          world.schedule(0, () => letterSessions.includes(session) && session.settle(1, number, number, 'settle'));
        });
        void consume(session, failedQueueOf(queue), 10);
        return session;
      });
    },
    async left(queue) {
      const { waiting, delayed, running, failed } = await answer(() => management.jobOverview.counts(recordOf(queue)));
      return waiting + delayed + running + failed;
    },
  };
  const orders = new KeyedOrders(application, random, POISON_EVERY);

  /** A process with the rules of `jobs.work`. */
  const startWorker = (connection: BrokerConnection): void => {
    const running = new Set<ReturnType<KeyedOrders['began']>>();
    const crash = (): void => {
      crashes++;
      for (const end of running) end(world.nowMs, false);
      connections.delete(connection);
      void connection.close('failed');
      world.schedule(200, () => void connect().then(startWorker));
    };
    for (const queue of KEYED_NAMES) {
      const session: BrokerSession = openSession(connection, delivery => {
        if (!connections.has(connection)) return;
        const { job, headers } = jobIn(delivery);
        const [number, attempt, isProbe] = [delivery.number, delivery.deliveryCount + 1, PROBE_MARK in headers];
        const end = orders.began(job.number, world.nowMs);
        running.add(end);
        world.schedule(job.takesMs, () => {
          if (!connections.has(connection)) return;
          if (job.isPoison && !isProbe) return crash();
          const isDone = world.nowMs > job.outageUntilMs && (isProbe || attempt > job.fails);
          running.delete(end);
          end(world.nowMs, isDone);
          if (isDone) session.settle(1, number, number, 'settle');
          else session.settle(1, number, number, 'fail', { reason: 'the bank is down' });
        });
      });
      void consume(session, queue, 20);
    }
  };
  for (let i = 0; i < 2; i++) startWorker(await connect());

  let isOver = false;
  const read = async (): Promise<void> => {
    for (; !isOver; await wait(READ_EVERY_MS)) for (const one of connections) one.flushed(one.deliveredMark());
  };
  const disturb = async (): Promise<void> => {
    for (await wait(500); orders.counts.stored < count; await wait(random.integer(1_000, 5_000))) {
      const name = `node-${random.integer(1, 2)}`;
      kills++;
      shell.kill(name);
      await wait(random.integer(100, 3_000));
      shell.start(name);
      startServices(shell, name);
      while (!shell.node(name).isReady) await wait(100);
    }
  };
  const played = Promise.all([orders.play(count, AT_ONCE), disturb()]).finally(() => {
    isOver = true;
  });
  void played.catch(() => {});
  void read();
  await world.until('all orders have ended', () => isOver, RUN_MS_MAX);
  await played;
  const [broken] = orders.broken;
  return {
    seed,
    ...orders.counts,
    crashes,
    kills,
    violation: broken && `${KEYED_PROMISES[broken.promise]}: ${broken.text}`,
  };
}

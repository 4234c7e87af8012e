import { hasEnded } from '../../../src/admin/messages/message-states.ts';
import { ADMINISTRATOR } from '../../../src/admin/parameters/agreed-work.ts';
import { StoredIdentity } from '../../../src/broker/access/stored-users.ts';
import type {
  BrokerConnection,
  BrokerSession,
  Delivery,
  OnPublishEnd,
  Result,
} from '../../../src/broker/port/broker.ts';
import { brokerErrorText } from '../../../src/broker/port/broker-error.ts';
import { order } from '../../../src/broker/session/declaring/queue-orders.ts';
import { addRetryHeaders } from '../../../src/client/jobs/retry-rules.ts';
import { assert } from '../../../src/lib/assert.ts';
import { utf8Decode } from '../../../src/lib/bytes.ts';
import { derivedUuid } from '../../../src/lib/digest.ts';
import { OLDEST_VERSION, VERSIONS } from '../../../src/lib/versions.ts';
import { failedQueueOf } from '../../../src/message/failed-queue.ts';
import { type FieldTable, text, textOf } from '../../../src/message/field-table.ts';
import { ID_HEADER, KEY_HEADER, RUN_HEADER } from '../../../src/message/job-key.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { PROBE_HEADER } from '../../../src/message/note-headers.ts';
import { decodeProperties, encodeProperties } from '../../../src/message/properties.ts';
import { plainPublish } from '../../harness/broker/plain-publish.ts';
import {
  KEYED_NAMES,
  KEYED_PROMISES,
  KEYED_QUEUES,
  type KeyedApplication,
  type KeyedJob,
  KeyedOrders,
  type KeyedQueue,
} from '../../harness/orders/keyed-orders.ts';
import { startServices } from '../nodes/node-services.ts';
import { ShellClient, ShellCluster } from '../nodes/shell-cluster.ts';
import { WatchedCluster } from '../nodes/watched-cluster.ts';
import { INDEX, INDEX_QUEUE, LastChanges } from './last-changes.ts';
import { OwnIds } from './own-ids.ts';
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

/** The queue with a schedule and a history, whose jobs are replayed. */
const REPORTS = 'reports';
const HISTORY = { 'x-history-max-age': '1h' };
const SCHEDULE = {
  every: '1s',
  body: 'run',
  'id-header': RUN_HEADER,
  properties: { message_id: 'run', headers: { [ID_HEADER]: 'run' } },
};
/** The time after an upgrade within which all nodes learn of it, or lose their leases. */
const LEARNT_MS = 10_000;

/**
 * Keyed orders, changes with `keepLast`, scheduled runs and replays on three simulated nodes. The clients' node never fails, and the others do. With `isUpgraded`,
 * the cluster begins with the behaviour of the previous release, and finishes its upgrade after a third of the jobs.
 */
export async function runKeyedJobs(seed: number, count: number, isUpgraded: boolean) {
  const shell = await ShellCluster.formed({ seed, version: isUpgraded ? OLDEST_VERSION : undefined });
  const { world } = shell;
  const random = shell.random.fork('keys');
  const { management } = new WatchedCluster(shell);
  for (const name of shell.names) startServices(shell, name);
  const shop = await shell.client(CLIENTS_NODE);
  const ids = new OwnIds();
  const hasOwnIds = (): boolean => shop.gateway.version >= VERSIONS.v2_0_0;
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
  const queues = { ...KEYED_QUEUES, [REPORTS]: { settings: {}, arguments: HISTORY }, [INDEX]: INDEX_QUEUE };
  for (const [name, given] of Object.entries(queues)) {
    const request = { vhost: VHOST, name, ...given, arguments: tableOf(given.arguments) };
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
  let [requests, sequence, kills] = [0, 0, 0];
  const publisher = openSession(await connect(), () => {});

  const application: KeyedApplication = {
    nowMs: () => world.nowMs,
    wait,
    async publish(queue, job, { key, group, ...rules }) {
      const values = { [KEY_HEADER]: key, ...(group && { customer: group }) };
      addRetryHeaders(values, rules);
      const headers = tableOf(values);
      while (!shop.connection.mayPublish) await wait(10);
      return new Promise(resolve => {
        const [body, isUpgraded, sentMs] = [JSON.stringify(job), hasOwnIds(), shop.node.clock.wallMs()];
        const attempts = rules.attempts ?? KEYED_QUEUES[queue].settings['delivery-limit'] + 1;
        const publish = {
          ...plainPublish(queue, body, { sequence: ++sequence }),
          properties: encodeProperties({ headers, messageId: key }),
          headers: () => headers,
          origin: { isUnique: true },
          isKeyed: true,
          ownId: derivedUuid(job.number),
        };
        const ended: OnPublishEnd = (end, id) => {
          ids.published({ queue, key, id, body, isDuplicate: end === 'duplicate', isUpgraded, sentMs, attempts });
          resolve(end === 'duplicate');
        };
        assert(publisher.publish(publish, ended) === 'routed', 'a job is refused');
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
        const retried = await answer(() => management.jobOperations.retry(access, recordOf(queue), request));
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
      ids.crashesMs.push(shop.node.clock.wallMs());
      for (const end of running) end(world.nowMs, false);
      connections.delete(connection);
      void connection.close('failed');
      world.schedule(200, () => void connect().then(startWorker));
    };
    for (const queue of KEYED_NAMES) {
      const session: BrokerSession = openSession(connection, delivery => {
        if (!connections.has(connection)) return;
        const { job, headers } = jobIn(delivery);
        const [number, attempt, isProbe] = [delivery.number, delivery.deliveryCount + 1, PROBE_HEADER in headers];
        const name = ids.delivered(delivery);
        const end = orders.began(job.number, world.nowMs);
        running.add(end);
        world.schedule(job.takesMs, () => {
          if (!connections.has(connection)) return;
          if (job.isPoison && !isProbe) return crash();
          const isDone = world.nowMs > job.outageUntilMs && (isProbe || attempt > job.fails);
          running.delete(end);
          end(world.nowMs, isDone);
          if (isDone)
            session.publish({ ...plainPublish('', name, { sequence: 0 }), resultOf: { consumer: 1, number } });
          if (isDone) session.settle(1, number, number, 'settle');
          else session.settle(1, number, number, 'fail', { reason: 'the bank is down' });
        });
      });
      void consume(session, queue, 20);
    }
  };
  for (let i = 0; i < 2; i++) startWorker(await connect());

  const reporter: BrokerSession = openSession(await connect(), delivery => {
    const { number } = delivery;
    const takesMs = ids.delivered(delivery).startsWith('run') ? random.integer(0, 1_500) : 0;
    world.schedule(takesMs, () => reporter.settle(1, number, number, 'settle'));
  });
  void consume(reporter, REPORTS, 20);
  let ownIdsFromMs = isUpgraded ? Number.POSITIVE_INFINITY : 0;
  ids.ownRunsFromS = ownIdsFromMs;
  /** Each round publishes a report, and replays all reports and runs so far. At least one round follows the upgrade. */
  const report = async (): Promise<void> => {
    const { jobQueues, replays, tasks } = management;
    const queue = { vhost: VHOST, name: REPORTS };
    await answer(() => jobQueues.schedule(queue, 'runs', SCHEDULE, access, ADMINISTRATOR));
    for (let round = 1; orders.counts.stored < count || ids.ownReplays === 0; round++) {
      const messageId = `report-${round}`;
      while (!shop.connection.mayPublish) await wait(10);
      const publish = {
        ...plainPublish(REPORTS, messageId, { sequence: ++sequence }),
        properties: encodeProperties({ messageId }),
      };
      await new Promise(resolve => publisher.publish(publish, resolve));
      await wait(random.integer(1_000, 8_000));
      const isOwn = world.nowMs >= ownIdsFromMs;
      const order = {
        vhost: VHOST,
        queue: REPORTS,
        to: undefined,
        user: 'guest',
        messages: {},
        rate: undefined,
        requestId: `${++requests}`,
      };
      await tasks.ended(await answer(() => replays.start(order)), RUN_MS_MAX);
      if (isOwn) ids.ownReplays += round;
    }
    await answer(() => jobQueues.unschedule(queue, 'runs', access));
    while ((await application.left(REPORTS as KeyedQueue)) > 0) await wait(200);
  };
  const upgrade = async (): Promise<void> => {
    if (!isUpgraded) return;
    while (orders.counts.stored < count / 3) await wait(100);
    for (; !hasOwnIds(); await wait(200)) void shell.leaderOf()?.cluster?.upgrade.finish();
    ownIdsFromMs = world.nowMs + LEARNT_MS;
    ids.ownRunsFromS = (shop.node.clock.wallMs() + LEARNT_MS) / 1_000;
  };

  const changes = new LastChanges(world, shell.random.fork('changes'), await connect());
  const change = async (): Promise<void> => {
    while (!hasOwnIds()) await wait(200);
    await changes.play(count / 2);
    while ((await application.left(INDEX as KeyedQueue)) > 0) await wait(200);
    changes.judge();
  };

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
  const played = Promise.all([orders.play(count, AT_ONCE), disturb(), report(), upgrade(), change()])
    .then(() => ids.judge(management, access, answer))
    .finally(() => {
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
    ...ids.counts,
    ...changes.counts,
    crashes: ids.crashesMs.length,
    kills,
    violation: broken ? `${KEYED_PROMISES[broken.promise]}: ${broken.text}` : (ids.broken[0] ?? changes.broken[0]),
  };
}

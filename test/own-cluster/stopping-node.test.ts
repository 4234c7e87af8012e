import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type Channel, type ConsumeMessage, connect as connectAmqp, type GetMessage, type Options } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RheaClient } from '../harness/clients/rhea-client.ts';
import { RawStompClient } from '../harness/clients/stomp-client.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, eventually } from '../harness/waiting.ts';

/** Far longer than a node keeps a worker without jobs. */
const QUIET_MS = 400;
const BODY = Buffer.from('job');

let cluster: RunningCluster;

/** A connection of amqplib, with the messages that its consumers have received. */
async function client(node: number, name = '') {
  const connection = await cluster.connect('guest', { node, name });
  const channel = await connection.createConfirmChannel();
  channel.on('error', () => {});
  const self = {
    connection,
    channel,
    isOpen: true,
    closed: new Promise<unknown>(resolve => connection.once('close', resolve)),
    async consume(queue: string, options: Options.Consume = {}, on: Channel = channel): Promise<ConsumeMessage[]> {
      const received: ConsumeMessage[] = [];
      await on.consume(queue, message => message && received.push(message), options);
      return received;
    },
    async publish(queue: string, options: Options.Publish = {}): Promise<void> {
      channel.sendToQueue(queue, BODY, options);
      await channel.waitForConfirms();
    },
    async fill(queue: string, count: number, table: object = {}): Promise<void> {
      await channel.assertQueue(queue, { durable: true, arguments: table });
      for (let i = 0; i < count; i++) await self.publish(queue, { headers: { group: 'one' } });
    },
    ready: async (queue: string): Promise<number> => (await channel.checkQueue(queue)).messageCount,
  };
  connection.once('close', () => {
    self.isOpen = false;
  });
  return self;
}

/** A worker with one running job of a new queue. */
async function busyWorker(queue: string, node = 0, table: object = {}) {
  const worker = await client(node, queue);
  await worker.fill(queue, 1, table);
  await worker.channel.prefetch(1);
  const jobs = await worker.consume(queue);
  await eventually('the job', () => jobs.length === 1);
  return Object.assign(worker, { jobs, finish: () => worker.channel.ack(jobs[0]!) });
}

/** A worker of `jobs.work` with one running job. */
async function leasedWorker(queue: string) {
  const own = await connect(`127.0.0.1:${cluster.ports[0]!.grpc}`, { onError() {} });
  const jobs = await own.jobs(queue);
  const runs: (() => void)[] = [];
  jobs.work(() => new Promise<void>(resolve => runs.push(resolve)));
  await jobs.publish({});
  return { own, finish: await eventually('the job', () => runs[0]) };
}

function stopping(node = 0) {
  const state = { isOver: false, stopped: cluster.nodes[node]!.stop({ waitsForJobs: true }) };
  void state.stopped.then(() => {
    state.isOver = true;
  });
  return state;
}

const warren = (node: number, ...words: readonly string[]) =>
  runHere([...words, '--address', `127.0.0.1:${cluster.ports[node]!.grpc}`]);
/** Each request has a new connection. */
const api = (path: string, node = 1, body?: object) =>
  fetch(`http://127.0.0.1:${cluster.ports[node]!.management}/api/${path}`, {
    headers: { authorization: `Basic ${btoa('guest:guest')}`, connection: 'close' },
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
  });
const isSafeToStop = async (node: number): Promise<boolean> =>
  (await fetch(`http://127.0.0.1:${cluster.ports[node]!.metrics}/safe-to-stop`)).ok;
const cutOff = (): string[] => cluster.warnings.splice(0).filter(text => text.includes('cut off'));

async function restart(node = 0): Promise<void> {
  await cluster.restart(node, {});
  for (const one of cluster.nodes.keys()) await eventually('all replicas', () => isSafeToStop(one));
}

describe('a node of three that stops', () => {
  beforeAll(async () => {
    cluster = await RunningCluster.start(3, { stopTimeoutMs: '10m', push: { hosts: ['127.0.0.1'] } });
  });
  afterAll(() => cluster.stop());

  it('delivers no more jobs, and closes each worker when its last job has ended', async () => {
    const other = await client(1);
    const [slow, quick, parted] = [
      await busyWorker('slow'),
      await busyWorker('quick'),
      await busyWorker('parted', 0, { 'x-parts': 2 }),
    ];
    const [idle, publisher, getter, poller] = [await client(0), await client(0), await client(0), await client(0)];
    for (const queue of ['idle', 'polled']) await other.fill(queue, 0);
    for (const queue of ['got', 'stomp', 'rhea', 'grpc']) await other.fill(queue, 1);
    await idle.consume('idle');
    const got = await getter.channel.get('got');
    const stomp = await RawStompClient.enter(cluster.ports[0]!.stomp);
    stomp.send('SUBSCRIBE', { id: 1, destination: '/amq/queue/stomp', ack: 'client-individual' });
    const stompJob = await stomp.next('MESSAGE');
    const rhea = await RheaClient.connect(cluster.ports[0]!.amqp);
    const receiver = await rhea.receiver('/queues/rhea');
    const rheaJob = await receiver.next();
    const own = await connect(`127.0.0.1:${cluster.ports[0]!.grpc}`, { onError() {} });
    const ownJob = (await own.existingQueue('grpc').consume({ prefetch: 1 })[Symbol.asyncIterator]().next()).value;

    const node = stopping();
    expect(String(await idle.closed)).toMatch(/320.*shutdown/);
    const queues = ['slow', 'quick', 'parted', 'got', 'stomp', 'rhea', 'grpc', 'polled'];
    for (const queue of queues) await publisher.publish(queue);
    // A client without jobs must not take the queue for empty.
    await expect(poller.channel.get('polled')).rejects.toThrow();
    expect(await getter.channel.get('got')).toBe(false);
    await receiver.drain();
    await expect(cluster.connect('guest')).rejects.toThrow(/ECONNREFUSED/);

    // The publish after the last acknowledgement is confirmed.
    quick.finish();
    await quick.publish('idle');
    await quick.closed;
    parted.finish();
    getter.channel.ack(got as GetMessage);
    stomp.send('ACK', { id: stompJob.headers.ack });
    rheaJob.delivery.accept();
    expect(ownJob!.ack()).toBe(true);
    const rheaClosed = new Promise(resolve => rhea.connection.once('connection_close', resolve));
    await Promise.all([parted.closed, getter.closed, rheaClosed]);
    expect(await stomp.closed()).toEqual(['ERROR']);
    await delay(QUIET_MS);
    expect([node.isOver, slow.isOpen, publisher.isOpen]).toEqual([false, true, true]);

    slow.finish();
    await node.stopped;
    await own.close();
    expect([slow.jobs.length, quick.jobs.length, parted.jobs.length, receiver.waiting]).toEqual([1, 1, 1, 0]);
    for (const queue of queues) {
      expect([queue, await other.ready(queue)]).toEqual([queue, 1]);
      expect(await other.channel.get(queue)).toMatchObject({ fields: { redelivered: false } });
    }
    expect(cutOff()).toEqual([]);
    await restart();
  });

  it('lets a job get its replies, and other workers get everything else', async () => {
    const other = await client(1);
    const worker = await busyWorker('asking');
    for (const queue of ['requests', 'replies', 'polled-replies', 'automatic']) await other.fill(queue, 0);
    await other.fill('single', 0, { 'x-single-active-consumer': true });
    await other.fill('grouped', 1, { 'x-group-header': 'group' });
    const grouped = await worker.consume('grouped');
    await eventually('the first of the group', () => grouped.length === 1);
    const [replies, automatic] = [await worker.consume('replies'), await worker.consume('automatic', { noAck: true })];
    await worker.consume('single');
    const [singles, nextOfGroup] = [await other.consume('single'), await other.consume('grouped')];
    const [second, publisher] = [await worker.connection.createChannel(), await client(0)];

    const node = stopping();
    await delay(QUIET_MS);
    await worker.publish('requests', { replyTo: 'replies' });
    await publisher.publish('requests', { replyTo: '/queues/polled-replies' });
    worker.channel.ack(grouped[0]!);
    for (const queue of ['replies', 'polled-replies', 'automatic', 'single']) await other.publish(queue);
    await other.publish('grouped', { headers: { group: 'one' } });
    await eventually('all messages', () => [replies, automatic, singles, nextOfGroup].every(one => one.length === 1));
    await eventually('the polled reply', () => worker.channel.get('polled-replies', { noAck: true }));

    // A consumer that begins now gets nothing, and the last reply counts as a job.
    await other.publish('asking');
    const late = await worker.consume('asking', {}, second);
    worker.finish();
    await delay(QUIET_MS);
    expect([worker.isOpen, late.length]).toEqual([true, 0]);
    worker.channel.ack(replies[0]!);
    await node.stopped;
    expect([await other.ready('replies'), await other.ready('asking')]).toEqual([0, 1]);
    await restart();
  });

  it('is shown as stopping, counts as down, and can be told to wait no longer', async () => {
    // Without a prefetch, only the stop keeps further jobs from this worker.
    const worker = await client(0, 'holding');
    await worker.fill('holding', 1);
    const jobs = await worker.consume('holding');
    await eventually('the job', () => jobs.length === 1);
    const node = stopping();
    const awaited = 'client holding of user guest with 1 job of queue holding';
    await eventually('the other nodes to know', async () => !(await isSafeToStop(1)) && !(await isSafeToStop(2)));
    for (const asked of [0, 1]) {
      const { out: status } = await warren(asked, 'status');
      expect(status).toMatch(/node-0 +\d+ +stopping/);
      expect(status).toContain(`stopping node node-0 waits for ${awaited}`);
      expect(status).not.toContain('does not answer');
      const { out: members } = await warren(asked, 'cluster', 'members');
      expect(members).toMatch(/node-0 +stopping/);
      expect(members).toContain(`node-0 is stopping, and waits for ${awaited}.`);
      expect(members).toContain('Keep node-1, node-2 running');
    }
    await (await client(1)).publish('holding');
    await expect
      .poll(async () => (await warren(1, 'queues', 'explain', 'holding')).out)
      .toContain('its node is stopping');
    expect(await (await api('nodes/rabbit@node-0')).json()).toMatchObject({
      running: false,
      stopping: { waits_for: [awaited] },
    });
    for (const check of ['reached-target-cluster-size', 'node-is-quorum-critical'])
      expect((await api(`health/checks/${check}`)).status).toBe(503);

    // The command begins at the stopping node, and must go on at the other one.
    const addresses = cluster.ports.slice(0, 2).map(({ grpc }) => `127.0.0.1:${grpc}`);
    const waited = runHere(['cluster', 'members', '--wait', '--address', addresses.join()]);
    await delay(2 * QUIET_MS);
    await cluster.nodes[0]!.stop();
    expect(node.isOver).toBe(true);
    expect(cutOff()).toEqual([expect.stringContaining('the wait was interrupted')]);
    await restart();
    expect(await waited).toMatchObject({ code: 0, out: expect.stringContaining('You can stop any one node') });
  });

  it('waits for a lease of AMQP, and serves HTTP meanwhile, where its health checks fail', async () => {
    const worker = await client(0);
    await worker.fill('receipts', 2);
    const jobs = await worker.consume('receipts', { arguments: { 'x-lease': true } });
    await eventually('the jobs', () => jobs.length === 2);
    const node = stopping();
    // Requests share the cluster's state, so the first one can get that from before the stop.
    await eventually('the node to report its stop', async () => !(await api('health/checks/is-in-service', 0)).ok);
    await delay(QUIET_MS);
    expect([node.isOver, worker.isOpen]).toEqual([false, true]);
    const checks = ['is-in-service', 'local-alarms', 'protocol-listener/amqp'].map(name => `health/checks/${name}`);
    for (const path of [...checks, 'aliveness-test/%2F'])
      expect([path, (await api(path, 0)).status]).toEqual([path, 503]);
    expect((await fetch(`http://127.0.0.1:${cluster.ports[0]!.metrics}/readyz`)).status).toBe(503);
    worker.channel.ack(jobs[0]!);
    await worker.publish('nowhere');
    const deliveries = [{ receipt: jobs[1]!.properties.headers!['x-receipt'], outcome: 'ack' }];
    expect((await api('warren/leases/%2F', 0, { deliveries })).status).toBe(200);
    await node.stopped;
    expect([cutOff(), await (await client(1)).ready('receipts')]).toEqual([[], 0]);
    await restart();
  });

  it('waits for a lease of gRPC if the other nodes are no majority', async () => {
    const { own, finish } = await leasedWorker('needed');
    await cluster.nodes[2]!.end();
    const node = stopping();
    await delay(QUIET_MS);
    expect(node.isOver).toBe(false);
    finish();
    await Promise.all([node.stopped, own.stop()]);
    await Promise.all([cluster.restart(2, {}), restart()]);
    expect(await (await api('queues/%2F/needed')).json()).toMatchObject({ messages: 0 });
  });

  it('waits for no lease of gRPC, stream or temporary queue', async () => {
    const { own } = await leasedWorker('leased');
    const reader = await client(0);
    await reader.fill('stream', 1, { 'x-queue-type': 'stream' });
    await reader.channel.prefetch(1);
    const held = [await reader.consume('stream', { arguments: { 'x-stream-offset': 'first' } })];
    for (const options of [{ exclusive: true }, { autoDelete: true }]) {
      const { queue } = await reader.channel.assertQueue('', options);
      held.push(await reader.consume(queue));
      await reader.publish(queue);
    }
    await eventually('all deliveries', () => held.every(one => one.length === 1));
    await stopping().stopped;
    expect(cutOff()).toEqual([]);
    await own.stop({ timeoutMs: 0 });
    await restart();
  });

  const idleWorker = async () => {
    const worker = await client(0);
    await worker.fill('none', 0);
    await worker.consume('none');
    return worker;
  };
  /** A connection that is no worker declares a non-durable queue at this node. */
  const declareAt = async (node: number, queue: string, options: Options.AssertQueue, consumers: number) => {
    const owner = await client(node);
    await owner.channel.assertQueue(queue, { durable: false, ...options });
    for (let i = 0; i < consumers; i++) await owner.consume(queue, { noAck: true });
    return owner;
  };

  it('keeps its workers while it has a queue in its memory that their programs would declare again, and lose', async () => {
    const [busy, idle, other] = [await busyWorker('keeping'), await idleWorker(), await client(1)];
    await declareAt(0, 'own', {}, 1);
    // A client that does not answer keeps the node alive after the others are disconnected.
    const silent = await RawStompClient.enter(cluster.ports[0]!.stomp);
    const node = stopping();
    await delay(QUIET_MS);
    expect(idle.isOpen).toBe(true);

    busy.finish();
    await idle.closed;
    await other.channel.assertQueue('own', { durable: false });
    const notices = await other.consume('own', { noAck: true });
    silent.drop();
    await node.stopped;
    await cluster.nodes[0]!.end();
    await other.publish('own');
    await eventually('the notice', () => notices.length === 1);
    await restart();
  });

  it.each([0, 2])('keeps its workers for an auto-delete queue with %i consumers, and for no other', async consumers => {
    const [busy, idle] = [await busyWorker(`keeping-${consumers}`), await idleWorker()];
    const owner = await declareAt(0, 'shared', { autoDelete: true }, consumers);
    await declareAt(0, 'alone', { autoDelete: true }, 1);
    await declareAt(0, `exclusive-${consumers}`, { exclusive: true }, 0);
    await declareAt(1, 'elsewhere', {}, 0);
    const node = stopping();
    await delay(QUIET_MS);
    expect(idle.isOpen).toBe(true);

    await owner.channel.deleteQueue('shared');
    await idle.closed;
    expect(node.isOver).toBe(false);
    busy.finish();
    await node.stopped;
    await restart();
  });

  it('waits for the calls of webhooks, and so does a change of their settings', async () => {
    const calls: { readonly path: string; readonly response: ServerResponse }[] = [];
    const server = createServer(({ url }, response) => calls.push({ path: url!, response })).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const http = new HttpTestClient(cluster.ports[1]!.management);
    const define = (name: string, path: string) => {
      const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`;
      const value = { 'src-uri': 'amqp://', 'src-queue': name, 'dest-uri': uri, 'dest-timeout': 60 };
      return http.ask('PUT', `/api/parameters/shovel/%2F/${name}`, { value });
    };
    const publisher = await client(1);
    for (const name of ['stopped', 'changed']) {
      await publisher.fill(name, 1);
      await define(name, `/${name}`);
    }
    await eventually('both calls', () => calls.length === 2);
    const { node: name } = await http.get<{ node: string }>('/api/shovels/vhost/%2F/stopped');
    const caller = Number(name.at(-1));
    await define('changed', '/new');
    const node = stopping(caller);
    // Other shovels get five seconds.
    await delay(7_000);
    expect((await warren((caller + 1) % 3, 'status')).out).toContain('1 call of the webhook of queue stopped');
    expect([node.isOver, calls.length]).toEqual([false, 2]);
    for (const { response } of calls) response.end();
    await node.stopped;
    await restart(caller);
    await (await client(1)).publish('changed');
    (await eventually('a call with the new settings', () => calls[2])).response.end();
    expect(calls.map(({ path }) => path).sort()).toEqual(['/changed', '/new', '/stopped']);
    for (const queue of ['stopped', 'changed'])
      await expect.poll(async () => (await api(`queues/%2F/${queue}`)).json()).toMatchObject({ messages: 0 });
    server.close();
  }, 60_000);

  it('still votes when a second node goes, and waits no longer without a majority', async () => {
    const [first, second] = [await busyWorker('first'), await busyWorker('second')];
    const node = stopping();
    await cluster.nodes[2]!.end();
    const other = await client(1);
    first.finish();
    await other.publish('second');
    await first.closed;
    expect([node.isOver, second.isOpen, await other.ready('first')]).toEqual([false, true, 0]);
    await cluster.nodes[1]!.end();
    await node.stopped;
    expect(cutOff()).toEqual([expect.stringContaining('no majority')]);
  });
});

describe('the only node that stops', () => {
  beforeAll(async () => {
    cluster = await RunningCluster.start(1, { stopTimeoutMs: '10m' });
  });
  afterAll(() => cluster.stop());

  it('stays open, and delivers replies to any connection', async () => {
    const worker = await busyWorker('jobs');
    const node = stopping();
    const late = await client(0);
    const lateJobs = await late.consume('jobs');
    await late.fill('replies', 1);
    await worker.publish('jobs', { replyTo: 'replies' });
    const replies = await late.consume('replies');
    late.channel.ack(await eventually('the reply', () => replies[0]));
    await delay(QUIET_MS);
    expect([node.isOver, late.isOpen, lateJobs.length]).toEqual([false, true, 0]);
    const checks = ['health/checks/alarms', 'aliveness-test/%2F', 'health/checks/is-in-service'];
    expect(await Promise.all(checks.map(async path => (await api(path, 0)).status))).toEqual([200, 200, 503]);
    worker.finish();
    await node.stopped;
    await cluster.restart(0, { stopTimeoutMs: '8s' });
    expect(await (await client(0)).ready('jobs')).toBe(1);
  });

  it('waits for a job of jobs.work', async () => {
    const { own, finish } = await leasedWorker('leased');
    const node = stopping();
    await delay(QUIET_MS);
    expect(node.isOver).toBe(false);
    finish();
    await Promise.all([node.stopped, own.stop()]);
    await cluster.restart(0, { stopTimeoutMs: '8s' });
    expect(await (await api('queues/%2F/leased', 0)).json()).toMatchObject({ messages: 0 });
  });

  it('waits for a lease whose connection has ended, and accepts its renewals over AMQP', async () => {
    const worker = await client(0, 'cut');
    await worker.fill('cut', 1);
    const jobs = await worker.consume('cut', { arguments: { 'x-lease': true } });
    const receipt = (await eventually('the job', () => jobs[0])).properties.headers!['x-receipt'];
    const renew = async (outcome?: string): Promise<void> => {
      const { channel } = await client(0);
      channel.sendToQueue('amq.lease', Buffer.from(JSON.stringify({ deliveries: [{ receipt, outcome }] })));
      await channel.waitForConfirms();
    };
    await cluster.nodes[0]!.stop();
    await cluster.restart(0, { stopTimeoutMs: '10m' });
    await renew();
    const node = stopping();
    await delay(QUIET_MS);
    expect(node.isOver).toBe(false);
    expect((await warren(0, 'status')).out).toMatch(/waits for client cut.* with a lease for 1 job of queue cut/);
    await renew('ack');
    await node.stopped;
    await cluster.restart(0, { stopTimeoutMs: '8s' });
    expect([cutOff(), await (await client(0)).ready('cut')]).toEqual([[], 0]);
  });

  it('advises a lower prefetch, and no stop of minutes, for a worker with a backlog', async () => {
    const worker = await client(0);
    await worker.fill('backlog', 60);
    const jobs = await worker.consume('backlog');
    await eventually('all jobs', () => jobs.length === 60);
    const node = stopping();
    worker.channel.ack(jobs[0]!);
    await node.stopped;
    const [advice] = cutOff();
    expect(advice).toContain('lower the prefetch');
    expect(advice).not.toContain('stopTimeoutMs');
    await cluster.restart(0, { stopTimeoutMs: '8s' });
  });

  it('names the time that would have covered the workers that its deadline cuts off', async () => {
    const worker = await client(0);
    await worker.fill('two', 2);
    const jobs = await worker.consume('two');
    await eventually('two jobs', () => jobs.length === 2);
    const node = stopping();
    worker.channel.ack(jobs[0]!);
    await node.stopped;
    expect(cutOff()).toEqual([expect.stringContaining('"stopTimeoutMs: 10s" would have covered them')]);
  });
});

it('a process waits after SIGTERM until it gets SIGINT, and logs the workers that it cuts off', async () => {
  const server = await ServerCluster.start({ nodes: 1, configuration: 'stopTimeoutMs: 10m' });
  try {
    const connection = await connectAmqp(server.url('warren-0'), { clientProperties: { connection_name: 'mailer' } });
    const channel = await connection.on('error', () => {}).createConfirmChannel();
    await channel.assertQueue('mails', { durable: true });
    channel.sendToQueue('mails', BODY);
    await eventually('the job', () => channel.get('mails'));
    const log = (): string => readFileSync(server.logFile('warren-0'), 'utf8');
    server.kill('warren-0', 'SIGTERM');
    await eventually('the wait', () => log().includes('waiting for running jobs'));
    await server.stopNode('warren-0', 'SIGINT');
    expect(log()).toMatch(/client mailer of user guest with 1 job of queue mails.*cut off.*interrupted/);
  } finally {
    await server.stop();
  }
});

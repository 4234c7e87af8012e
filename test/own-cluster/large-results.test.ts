import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connect, type Warren } from '../../src/client/client.ts';
import type { JobStates, ManyResults } from '../../src/http-api/jobs.ts';
import type { MessagePage } from '../../src/http-api/messages.ts';
import { GrpcTestClient } from '../harness/clients/grpc-client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { startWork } from '../harness/clients/work-process.ts';
import { CuttablePort } from '../harness/nodes/cuttable-port.ts';
import { LoopbackServer } from '../harness/nodes/loopback-server.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const BYTES_MAX = 2 * 1024 * 1024;
const LISTED = 65_536;
const dropped = (bytes: number, bytesMax = `${BYTES_MAX}`): string =>
  `the result is dropped: it has ${bytes} bytes; at most ${bytesMax}`;

let cluster: RunningCluster;
let warren: Warren;
const http = (node = 0) => new HttpTestClient(cluster.ports[node]!.management);
const clientAt = (node: number) => connect(`127.0.0.1:${cluster.ports[node]!.grpc}`, { onError() {} });
/** Random, so that a piece in a wrong place is noticed. */
const textOf = (bytes: number): string => randomBytes(bytes).toString('hex').slice(0, bytes);

beforeAll(async () => {
  cluster = await RunningCluster.start(3, { messageBytesMax: BYTES_MAX });
  warren = await clientAt(0);
});

afterAll(async () => {
  await warren.close();
  await cluster.stop();
});

/** Each of these stores a result for the only job of a queue, and acknowledges the job. */
const WORKERS = {
  async AMQP(queue: string, result: Buffer) {
    const channel = await (await cluster.connect('guest')).createChannel();
    const message = (await channel.get(queue)) || expect.unreachable();
    channel.sendToQueue(`amq.result.${message.fields.deliveryTag}`, result);
    channel.ack(message);
  },
  async gRPC(queue: string, result: Buffer) {
    const client = new GrpcTestClient(cluster.ports[0]!.grpc);
    const stream = client.consume();
    onTestFinished(() => {
      stream.call.cancel();
      client.close();
    });
    stream.send({ request: { case: 'open', value: { queue, window: 1 } } });
    await stream.until(() => stream.responses.length >= 2);
    expect(stream.responses[0]!.response.value).toMatchObject({ resultBytesMax: BYTES_MAX });
    stream.send({ request: { case: 'settle', value: { first: 1n, last: 1n, result: { body: result } } } });
  },
  async renewal(queue: string, result: Buffer) {
    const channel = await (await cluster.connect('guest')).createChannel();
    const { promise, resolve } = Promise.withResolvers<string>();
    const options = { arguments: { 'x-lease': true } };
    await channel.consume(queue, message => resolve(message?.properties.headers?.['x-receipt']), options);
    const delivery = {
      receipt: await promise,
      outcome: 'ack',
      result: result.toString('base64'),
      content_type: 'text/plain',
    };
    expect((await http(1).ask('POST', '/api/warren/leases/%2F', { deliveries: [delivery] })).status).toBe(200);
  },
};

async function endAfter(way: keyof typeof WORKERS, result: string, before = async () => {}) {
  const name = `${way}-${result.length}`;
  const job = await (await warren.jobs(name)).publish(1);
  await before();
  await WORKERS[way](name, Buffer.from(result));
  const path = `/api/warren/messages/%2F/${job.id}?queue=${name}&wait=60`;
  const [end] = (await http(2).get<JobStates>(path)).states;
  return { state: end?.state, reason: end?.reason, isWhole: end?.result?.payload === result };
}

it.each(['AMQP', 'gRPC', 'renewal'] as const)('stores a result as large as a job with %s', async way => {
  for (const bytes of [LISTED + 1, BYTES_MAX])
    expect(await endAfter(way, textOf(bytes))).toEqual({ state: 'done', reason: undefined, isWhole: true });
});

it.each(['gRPC', 'renewal'] as const)('drops a larger result of %s, and ends its job', async way => {
  expect(await endAfter(way, textOf(BYTES_MAX + 1))).toMatchObject({ state: 'done', reason: dropped(BYTES_MAX + 1) });
});

it.each(['AMQP', 'gRPC'] as const)(
  'takes an acknowledgement of %s with a large result in a memory alarm',
  async way => {
    onTestFinished(() => {
      cluster.memory[0]!.share = 0.1;
    });
    const raiseAlarm = async (): Promise<void> => {
      cluster.memory[0]!.share = 0.9;
      await eventually(
        'the alarm',
        async () => (await http().ask('GET', '/api/health/checks/local-alarms')).status > 200,
      );
    };
    expect(await endAfter(way, textOf(1_000_000), raiseAlarm)).toMatchObject({ state: 'done', isWhole: true });
  },
);

it('stores what a handler returns, and drops more than a job can have', async () => {
  const jobs = await warren.jobs<number, string>('returned');
  const text = textOf(2 * BYTES_MAX);
  const worker = jobs.work(length => text.slice(0, length));
  const [fits, exceeds] = [await jobs.publish(BYTES_MAX), await jobs.publish(2 * BYTES_MAX)];
  expect((await fits.result()) === text.slice(0, BYTES_MAX)).toBe(true);
  await expect(exceeds.result()).rejects.toThrow(dropped(2 * BYTES_MAX));
  expect(await exceeds.status()).toMatchObject({ state: 'done', attempts: 1 });
  await worker.stop();
});

it('drops a response of a handler behind warren work that is larger than a job', async () => {
  const job = await (await warren.jobs('posted')).publish(1);
  const handler = new LoopbackServer(createServer((_, response) => response.end(Buffer.alloc(2 * BYTES_MAX))));
  await handler.open();
  onTestFinished(() => handler.close());
  const work = startWork([
    'posted',
    '--url',
    `http://${handler.authority}/`,
    '--address',
    `127.0.0.1:${cluster.ports[0]!.grpc}`,
  ]);
  onTestFinished(() => work.kill());
  await expect(job.result()).rejects.toThrow(dropped(2 * BYTES_MAX));
});

it('returns whole results on each node, and lists only their beginning', async () => {
  await runWarren(
    cluster,
    'queues',
    'declare',
    'reports',
    '--preset',
    'jobs',
    '--arguments',
    '{"x-history-max-age":"1D"}',
  );
  const queue = warren.existingQueue('reports');
  const results = [textOf(BYTES_MAX), textOf(300_000), 'small', textOf(700_000)];
  const ids = results.map((_, i) => `report-${i}`);
  for (const messageId of ids) await queue.publish('', { messageId });
  const channel = await (await cluster.connect('guest')).createChannel();
  for (const [i, payload] of results.entries()) {
    const message = (await channel.get('reports')) || expect.unreachable();
    const path = `/api/warren/messages/%2F/${ids[i]}/result?queue=reports`;
    expect((await http().ask('PUT', path, { payload, content_type: 'text/plain' })).status).toBe(204);
    channel.ack(message);
  }
  for (const node of [0, 1, 2]) {
    const client = await clientAt(node);
    const found = await Promise.all(ids.map(id => client.existingQueue('reports').result(id)));
    await client.close();
    expect(found.map((one, i) => one === results[i])).toEqual([true, true, true, true]);
  }

  const start = { payload: results[0]!.slice(0, LISTED), truncated: true };
  const short = await http(1).get<JobStates>('/api/warren/messages/%2F/report-0?queue=reports&short_result=true');
  expect(short.states[0]!.result).toMatchObject(start);
  const listed = await http(1).ask('POST', '/api/warren/queues/%2F/reports/history', { count: 1, truncate: 500_000 });
  expect((listed.json as MessagePage).messages[0]!.job!.result).toMatchObject(start);
});

it('keeps large results under any id, also in a backup, and refuses one above the limit', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-results-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  await warren.jobs('kept');
  const put = (id: string, payload: string) => http().ask('PUT', `/api/warren/results/%2F/kept/${id}`, { payload });
  const results = { a: textOf(BYTES_MAX), b: 'small', c: textOf(LISTED + 1) };
  await put('a', textOf(1_000_000));
  for (const [id, payload] of Object.entries(results)) expect((await put(id, payload)).status).toBe(204);
  expect(await put('d', textOf(BYTES_MAX + 1))).toMatchObject({
    status: 400,
    json: { reason: `the result has ${BYTES_MAX + 1} bytes; at most ${BYTES_MAX}` },
  });

  expect(await runWarren(cluster, 'backup', join(directory, 'backup'))).toMatchObject({ code: 0 });
  for (const { name } of await http().get<{ name: string }[]>('/api/queues'))
    await http().ask('DELETE', `/api/queues/%2F/${name}`);
  expect(await runWarren(cluster, 'restore', join(directory, 'backup'))).toMatchObject({ code: 0 });
  const equal: string[] = [];
  for (let left = Object.keys(results); left.length > 0;) {
    const page = (await http(1).ask('POST', '/api/warren/results/%2F/kept', { ids: left })).json as ManyResults;
    expect(page.bytes_max).toBe(BYTES_MAX);
    equal.push(...page.results.flatMap(({ id, payload }) => (payload === results[id as 'a'] ? id : [])));
    left = left.slice(page.read);
  }
  expect(equal).toEqual(['a', 'b', 'c']);
});

it('ends a job without its result if the node that renews its lease has a lower limit', async () => {
  await cluster.restart(2, { messageBytesMax: 1_024 });
  const port = await CuttablePort.open();
  onTestFinished(() => port.close());
  const client = await connect(port.leadTo(cluster.ports[0]!.grpc), { onError() {} });
  const jobs = await client.jobs('moved');
  jobs.work(() => {
    port.cut();
    port.refuseCallers();
    port.leadTo(cluster.ports[2]!.grpc);
    port.heal();
    return textOf(1_000_000);
  });
  const job = await (await warren.jobs('moved')).publish(1);
  await expect(job.result()).rejects.toThrow('it has 1000000 bytes, which is too large for the node');
  await client.close();
});

it('drops large results during a disk alarm', async () => {
  const jobs = await warren.jobs('short');
  const handles = [await jobs.publish(1), await jobs.publish(2)];
  await cluster.restart(2, { diskFreeBytesMin: 2 ** 50 });
  const limit = async () =>
    ((await http().ask('POST', '/api/warren/results/%2F/short', { ids: [] })).json as ManyResults).bytes_max;
  await expect.poll(limit).toBe(LISTED);
  for (const way of ['AMQP', 'gRPC'] as const) await WORKERS[way]('short', Buffer.alloc(LISTED + 1));
  const reason = dropped(LISTED + 1, `${LISTED} during a disk alarm`);
  for (const job of handles) await expect.poll(() => job.status()).toMatchObject({ state: 'done', reason });
});

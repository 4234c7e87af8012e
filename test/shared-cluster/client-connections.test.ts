import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net';
import { Client, type StatusObject, status } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { type ConnectOptions, connect } from '../../src/client/client.ts';
import { dial } from '../../src/client/link/dial.ts';
import { startCutProxy } from '../harness/clients/cut-proxy.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { delay, nowMs } from '../harness/waiting.ts';

let cluster: RunningCluster;
let port: number;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  port = cluster.ports[0]!.grpc;
});

afterAll(() => cluster?.stop());

async function client(address = `127.0.0.1:${port}`, options: ConnectOptions = {}) {
  const warren = await connect(address, { onError() {}, ...options });
  onTestFinished(() => warren.close());
  return warren;
}

/** A load balancer, whose first connections lead to a dead node. */
async function balancer(dead: number) {
  const sockets: Socket[] = [];
  const server = createServer(socket => {
    if (sockets.push(socket.on('error', () => {})) <= dead) socket.resume();
    else socket.pipe(createConnection(port, '127.0.0.1').on('error', () => {})).pipe(socket);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, sockets };
}

it('begins a second attempt before the first one has failed, and ends the first one', async () => {
  const { address, sockets } = await balancer(1);
  const errors: unknown[] = [];
  await client(address, { onError: error => errors.push(error) });
  await expect.poll(() => sockets[0]!.destroyed).toBe(true);
  expect(errors).toEqual([]);
});

it('can end a TCP connection that is not open yet', async () => {
  const [end, opened] = [new AbortController(), vi.fn()];
  const route = { address: 'localhost:1', endpoint: { host: '127.0.0.1', port } };
  const channel = dial(
    route,
    { name: undefined, tls: undefined },
    { signal: end.signal, opened, refused() {}, unfit() {} },
  );
  onTestFinished(() => channel.close());
  const socket = await new Promise<Socket>(resolve => {
    const begun = (event: unknown): void => resolve((event as { socket: Socket }).socket);
    subscribe('net.client.socket', begun);
    onTestFinished(() => void unsubscribe('net.client.socket', begun));
    channel.getChannel().getConnectivityState(true);
  });
  end.abort();
  expect([socket.destroyed, opened.mock.calls]).toEqual([true, []]);
});

it('opens no socket for an attempt that has failed', async () => {
  const proxy = await startCutProxy(port);
  proxy.close();
  const refused = Number(proxy.address.split(':')[1]);
  await expect(client(proxy.address, { timeoutMs: 200 })).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  const accepted = vi.fn((socket: Socket) => socket.destroy());
  const server = createServer(accepted).listen(refused, '127.0.0.1');
  onTestFinished(() => void server.close());
  // grpc-js repeats an attempt after at most 1.2 seconds.
  await delay(1_300);
  expect(accepted).not.toHaveBeenCalled();
});

it('opens another connection before a proxy would let calls wait', async () => {
  const { address, sockets } = await balancer(0);
  const states: string[] = [];
  const queue = await (await client(address, { onState: state => states.push(state) })).queue('tenants');
  const first = Promise.race(Array.from({ length: 100 }, () => queue.consume().next()));
  await expect.poll(() => queue.count()).toMatchObject({ consumers: 100 });
  await queue.publish('job');
  expect([(await first).value?.ack(), states]).toEqual([true, ['connected']]);
  await expect.poll(() => sockets.filter(({ destroyed }) => !destroyed)).toHaveLength(2);
});

it('keeps no stream of a consumer that was stopped at once', async () => {
  const name = 'stopped-at-once';
  const queue = await (await client(undefined, { name })).queue(name);
  const consumer = queue.consume();
  await Promise.all([consumer.next(), consumer.stop()]);
  await queue.publish('opens one stream');
  const headers = { authorization: `Basic ${btoa('guest:guest')}` };
  const streams = async (): Promise<unknown[]> => {
    const all = await (
      await fetch(`http://127.0.0.1:${cluster.ports[0]!.management}/api/connections`, { headers })
    ).json();
    return (all as unknown[]).filter(row => JSON.stringify(row).includes(name));
  };
  await expect.poll(streams).toHaveLength(1);
});

it('stops in time although its node is frozen', async () => {
  const proxy = await startCutProxy(port);
  onTestFinished(proxy.close);
  const warren = await client(proxy.address);
  const jobs = await warren.jobs('frozen');
  await jobs.publish('running');
  const signal = await new Promise<AbortSignal>(begun => jobs.work((_, job) => new Promise(() => begun(job.signal))));
  proxy.freeze();
  proxy.stopListening();
  const [startMs, published] = [nowMs(), jobs.publish('late').catch(({ code }) => code)];
  await warren.stop({ timeoutMs: 10 });
  await warren.close();
  expect([await published, signal.aborted, warren.state]).toEqual(['UNCONFIRMED', true, 'closed']);
  expect(nowMs() - startMs).toBeLessThan(5_000);
});

it.each(['slow schema', 'restart', 'frozen connection'])('stops only after a confirm that a %s delays', async cause => {
  const proxy = await startCutProxy(port);
  onTestFinished(proxy.close);
  const warren = await client(proxy.address);
  const validate = (value: unknown) => delay(cause === 'slow schema' ? 2_200 : 0).then(() => ({ value }));
  const jobs = await warren.jobs('last-words', { schema: { '~standard': { validate } } });
  if (cause === 'frozen connection') proxy.freeze();
  if (cause === 'restart') {
    proxy.setOpen(false);
    void delay(2_200).then(() => proxy.setOpen(true));
  }
  const [job] = await Promise.all([jobs.publish(cause), warren.stop({ timeoutMs: 0 })]);
  expect(await (await client()).existingQueue('last-words').status(job.id)).toMatchObject({ state: 'waiting' });
});

it('has no failed call in a successful program, and no shared stream in the trace of a request', async () => {
  const trace = new AsyncLocalStorage<string>();
  const ends: Promise<status>[] = [];
  const traced: string[] = [];
  for (const method of ['makeServerStreamRequest', 'makeBidiStreamRequest'] as const) {
    const original = Client.prototype[method];
    const spy = vi.spyOn(Client.prototype, method).mockImplementation(function (this: Client, ...request: unknown[]) {
      const call = Reflect.apply(original, this, request);
      ends.push(new Promise(resolve => call.on('status', ({ code }: StatusObject) => resolve(code))));
      if (trace.getStore() !== undefined) traced.push(String(request[0]));
      return call;
    });
    onTestFinished(() => spy.mockRestore());
  }
  onTestFinished(() => trace.disable());
  const warren = await client();
  const jobs = await warren.jobs('traced');
  jobs.work(data => data);
  expect(await trace.run('request', async () => (await jobs.publish(7)).result())).toBe(7);
  await warren.stop();
  expect([new Set(await Promise.all(ends)), traced]).toEqual([new Set([status.OK]), []]);
});

import { runInNewContext } from 'node:vm';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { type ConnectOptions, connect, type Queue, type Warren, WarrenError } from '../../src/client/client.ts';
import { startCutProxy } from '../harness/clients/cut-proxy.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

let cluster: RunningCluster;
let warren: Warren;
let queue: Queue;
const warnings: string[] = [];

const address = (): string => `127.0.0.1:${cluster.ports[0]!.grpc}`;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  warren = await connect(address(), { onError: ({ code, message }) => code === 'WARNING' && warnings.push(message) });
  queue = await warren.queue('rules', { track: '1h' });
});

afterAll(async () => {
  await warren?.close();
  await cluster?.stop();
});

async function client(options: ConnectOptions, at = address()): Promise<Warren> {
  const one = await connect(at, { onError() {}, ...options });
  onTestFinished(() => one.close());
  return one;
}

async function withPermissions(user: string, may: { write: string; read: string }): Promise<Queue> {
  await cluster.administration().putUser({ user, password: { clear: user }, tags: [] });
  await cluster.administration().setPermissions({ user, vhost: '/', configure: '^$', ...may });
  return (await client({ user, password: user })).existingQueue(queue.name);
}

async function taken(from = queue) {
  const messages = from.consume({ prefetch: 1 });
  onTestFinished(() => messages.close());
  return (await messages.next()).value!;
}

describe('a value', () => {
  const circle: Record<string, unknown> = {};
  circle.self = circle;

  it.each<[name: string, body: unknown, options?: object]>([
    ['expiresAfterMs', '', { expiresAfterMs: -5 }],
    ['priority', '', { priority: 1.5 }],
    ['delayMs', '', { delayMs: Number.NaN }],
    ['messageId', '', { messageId: Promise.resolve('1') }],
    ['signal', '', { signal: new AbortController() }],
    ['headers', '', { headers: new Map([['a', 1]]) }],
    ["'big'", '', { headers: { big: 2n ** 63n } }],
    ["'self'", '', { headers: circle }],
    ['Map', new Map([[1, 2]])],
    ['await', Promise.resolve(1)],
    ['Error', new Error('lost')],
    ['body', circle],
    ['NaN', Number.NaN],
    ["'order.tags[0]'", { order: { tags: [new Set()] } }],
  ])('that is bad fails its publish by name: %s', async (name, body, options) => {
    const error = await queue.publish(body as never, options).catch(thrown => thrown);
    expect(error).toBeInstanceOf(WarrenError);
    expect(error).toMatchObject({ code: 'INVALID', message: expect.stringContaining(name) });
  });

  it.each([
    Uint8Array.of(1, 2).buffer,
    new DataView(Uint8Array.of(0, 1, 2, 3).buffer, 1, 2),
    Uint16Array.of(0x0201),
    runInNewContext('Uint8Array.of(1, 2)'),
  ])('with bytes is sent as bytes: %o', async bytes => {
    await queue.publish(bytes, { headers: { bytes } });
    const message = await taken();
    expect([...message.body, ...(message.headers.bytes as Uint8Array), message.ack()]).toEqual([1, 2, 1, 2, true]);
  });

  it('is converted if its meaning is clear, and null is absent only as an option', async () => {
    const options = {
      messageId: 42,
      priority: '7',
      expiresAfterMs: 600_000.5,
      type: null,
      headers: { none: null, error: new Error('down') },
    };
    await queue.publish(null, options as never);
    const message = await taken();
    expect(message).toMatchObject({
      messageId: '42',
      priority: 7,
      type: undefined,
      headers: { none: null, error: 'down' },
    });
    message.ack({ result: message.json<null>() });
    expect(await queue.result('42')).toBeNull();
  });

  it('that is bad leaves the message unsettled', async () => {
    await queue.publish('job');
    const message = await taken();
    expect(() => message.retry({ afterMs: 1e15 })).toThrow(TypeError);
    expect([await message.step('one', () => 1), message.ack()]).toEqual([1, true]);
  });

  it('that an existing queue does not take is refused', async () => {
    await warren.queue('limited', { deliveryLimit: 1 });
    await expect(warren.queue('limited', { deliveryLimit: 6 })).rejects.toMatchObject({
      code: 'INEQUIVALENT',
      message: expect.stringMatching(/keeps .*'1' .* instead of .*'6'.*deliveryLimit/),
    });
    await warren.queue('limited');
    expect(warnings).toEqual([expect.stringContaining('instead of none')]);
  });
});

it.each<[string, () => unknown]>([
  ['addresses', () => connect([address(), ''])],
  ['deliveryLimit', () => warren.queue('none', { deliveryLimit: Number.NaN })],
  ['maxBytes', () => warren.queue('none', { maxBytes: Number.POSITIVE_INFINITY })],
  ['maxMessages', () => warren.queue('none', { maxMessages: 10 })],
  ['arguments', () => queue.bind('amq.direct', 'none', '' as never)],
  ['headers', () => queue.publish('job', { headers: false as never })],
  ['consumerTimeoutMs', () => queue.consume({ consumerTimeoutMs: Number.POSITIVE_INFINITY })],
  ['stackTraces', () => connect(address(), { stackTraces: 'no' as never })],
])('refuses a value that may mean "none", or be a mistake: %s', async (name, call) => {
  await expect(Promise.try(call)).rejects.toMatchObject({ code: 'INVALID', message: expect.stringContaining(name) });
});

it.each(['queue', 'jobs'] as const)('takes 7d and 7D alike, and asks for a missing unit: %s', async call => {
  for (const track of ['7d', '7D']) await warren[call](`week-${call}`, { track });
  for (const track of ['7', 7]) await expect(warren[call]('week', { track } as never)).rejects.toThrow('with a unit');
});

it('delays a message by the clock of the broker', async () => {
  const beforeMs = Date.now();
  await queue.publish('later', { messageId: 'later', delayMs: 3_600_000 });
  const { state, time } = await queue.status('later');
  expect([state, Math.round((time!.getTime() - beforeMs) / 600_000)]).toEqual(['delayed', 6]);
});

it.each([1, 3])('lets the event loop run between handlers that compute, in %i loops', async loops => {
  const busy = await warren.queue(`busy-${loops}`);
  await busy.publishAll([1, 2, 3, 4, 5, 6]);
  const messages = busy.consume();
  const turns: boolean[] = [];
  let hasTurned = true;
  const loop = async (): Promise<void> => {
    for await (const message of messages) {
      await Promise.resolve();
      turns.push(hasTurned);
      hasTurned = false;
      setImmediate(() => {
        hasTurned = true;
      });
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 25);
      message.ack();
      if (turns.length === 6) break;
    }
  };
  await Promise.all(Array.from({ length: loops }, loop));
  expect(turns).toEqual(Array(6).fill(true));
});

it('stores progress and result for a user who may only read, and refuses states to one who may only write', async () => {
  const publishing = await withPermissions('publisher', { write: '.*', read: '^$' });
  await publishing.publish('job', { messageId: 'held' });
  const message = await taken(await withPermissions('worker', { write: '^$', read: '.*' }));
  await message.saveProgress(1);
  message.ack({ result: 3 });
  expect(await queue.result('held')).toBe(3);
  for (const call of ['status', 'result', 'cancel'] as const)
    await expect(publishing[call]('held')).rejects.toMatchObject({ code: 'ACCESS_REFUSED' });
  await expect(publishing.watch('held').next()).rejects.toMatchObject({ code: 'ACCESS_REFUSED' });
});

describe('a connection', () => {
  it('tells its state, although the application is idle', async () => {
    const proxy = await startCutProxy(cluster.ports[0]!.grpc);
    onTestFinished(proxy.close);
    const states: string[] = [];
    const one = await client(
      { onState: (state, reason) => states.push(`${state} ${reason?.code ?? ''}`) },
      proxy.address,
    );
    proxy.setOpen(false);
    await expect.poll(() => one.state).toBe('reconnecting');
    proxy.setOpen(true);
    await expect.poll(() => one.state).toBe('connected');
    await one.close();
    expect(states).toEqual(['connected ', 'reconnecting UNAVAILABLE', 'connected ', 'closed ']);
  });

  it('says why each address fails, and which proxy it has used', async () => {
    const proxy = await startCutProxy(cluster.ports[0]!.grpc);
    proxy.close();
    vi.stubEnv('grpc_proxy', `http://${proxy.address}`);
    vi.stubEnv('no_grpc_proxy', 'none.invalid');
    onTestFinished(() => void vi.unstubAllEnvs());
    const node = await startCutProxy(cluster.ports[0]!.grpc);
    onTestFinished(node.close);
    node.setOpen(false);
    const reasons: string[] = [];
    const addresses = [proxy.address, `127.0.0.1:${cluster.ports[0]!.amqp}`, 'warren.invalid', node.address];
    const connecting = connect(addresses, { timeoutMs: 120_000, onError: ({ message }) => reasons.push(message) });
    const reasonOf = (i: number) => reasons.find(reason => reason.startsWith(addresses[i]!));
    await expect.poll(() => [0, 1, 2].every(reasonOf)).toBe(true);
    node.setOpen(true);
    await (await connecting).close();
    expect([0, 1, 2].map(reasonOf)).toEqual(
      [/ECONNREFUSED[^;]*$/, /does not answer in gRPC/, /grpc_proxy/].map(one => expect.stringMatching(one)),
    );
  });

  it('asks for a token once more after a refusal', async () => {
    let calls = 0;
    await expect(client({ token: async () => `token-${++calls}\n` })).rejects.toMatchObject({
      code: 'UNAUTHENTICATED',
    });
    expect(calls).toBe(2);
    await expect(client({ token: () => Promise.reject(new Error('down')) })).rejects.toThrow(
      'token() has failed: down',
    );
  });
});

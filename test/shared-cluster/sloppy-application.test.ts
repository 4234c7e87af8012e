import { inspect } from 'node:util';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connect, PermanentError, WarrenError } from '../../src/client/client.ts';
import { jsonOf } from '../../src/client/values/json.ts';
import { startCutProxy } from '../harness/clients/cut-proxy.ts';
import { body, CALLS, connectOptions, publishOptions } from '../harness/clients/sloppy-calls.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { seeds } from '../harness/runs.ts';

let cluster: RunningCluster;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
});

afterAll(() => cluster?.stop());

const anyCall = fc.oneof(
  ...Object.entries(CALLS).flatMap(([target, calls]) =>
    Object.entries(calls).map(([name, values]) =>
      fc.tuple(...values).map(args => ({ target: target as keyof typeof CALLS, name, args })),
    ),
  ),
);
const step = fc.record({ call: anyCall, body, options: publishOptions, cut: fc.nat(30) });
type ValueOf<Values> = Values extends fc.Arbitrary<infer Value> ? Value : never;
type Call = ValueOf<typeof anyCall>;

const endsClient = ({ target, name }: Call): boolean => target === 'warren' && ['stop', 'close'].includes(name);
/** The calls that wait for messages or jobs, at the latest until the client is closed. */
const WAITING = ['next', 'consume', 'result', 'watch', 'stop', 'work', 'workFailed'];
/** With these codes, a node or the client has stumbled over a value. */
const STUMBLES = ['UNAVAILABLE', 'INTERNAL', 'UNKNOWN'];

/** A step whose name does not fit into the progress fails its job permanently (`docs/use/long-jobs.md`). */
const isOversizedStep = ({ name, args: [step] }: Call): boolean =>
  name === 'step' && typeof step === 'string' && step.length > 4_096;

function bytesOf(value: unknown): string {
  const isRaw = typeof value === 'string' || value instanceof Uint8Array || value instanceof ArrayBuffer;
  return Buffer.from(isRaw ? (value as string) : jsonOf('the body', value)).toString('base64');
}

it.each(seeds(10))('a sloppy application harms only its bad calls (SEED=%i)', async seed => {
  const proxy = await startCutProxy(cluster.ports[seed % 3]!.grpc);
  onTestFinished(proxy.close);
  const warren = await connect(proxy.address, { onError() {} });
  const kept = await warren.queue(`kept-${seed}`);
  const queue = await warren.queue(`abused-${seed}`, { track: '1h' });
  const held = await warren.queue(`held-${seed}`, { track: '1h' });
  const jobs = await warren.jobs(`jobs-${seed}`);
  await held.publishAll(Array(60).fill(1), { messageId: 'a' });
  // No call may end this consumer or this worker with an error.
  const messages = held.consume({ prefetch: 0 });
  const targets = {
    warren,
    queue,
    jobs,
    exchange: warren.existingExchange('amq.direct'),
    consumer: queue.consume(),
    message: (await messages.next()).value!,
    job: jobs.job('a'),
    worker: jobs.work(() => {}),
  };
  const pending = new Set<string>();
  const faults: string[] = [];
  const run = async (call: Call): Promise<void> => {
    const text = inspect(call, { depth: 4, maxStringLength: 20, breakLength: 200 });
    pending.add(text);
    try {
      const target = targets[call.target];
      const result = await Reflect.apply(Reflect.get(target, call.name), target, call.args);
      await (Object(result).next?.() ?? Object(result).ended);
    } catch (error) {
      if (error instanceof PermanentError && isOversizedStep(call)) expect(error.message).toContain('is not run');
      // This test reads the result of each step, also one that could not be saved.
      else if (error instanceof PermanentError && call.name === 'step')
        expect(error.message).toContain('its result was dropped');
      else if (!(error instanceof WarrenError) || STUMBLES.includes(error.code)) faults.push(`${text}: ${error}`);
    }
    pending.delete(text);
  };

  const steps = await fc.sample<ValueOf<typeof step>>(step, { seed, numRuns: 100, plugins: [fc.unbiased()] });
  const confirmed: string[] = [];
  const publishes: Promise<unknown>[] = [];
  for (const [i, { call, body, options, cut }] of steps.entries()) {
    const { expiresAfterMs, delayMs } = Object(options);
    // A message that expires, or that waits for weeks, would be missing at the end.
    if (expiresAfterMs == null && delayMs !== 2 ** 32) {
      const refused = ({ code }: WarrenError) => expect(code).toMatch(/^(INVALID|ABORTED)$/);
      publishes.push(kept.publish(body as never, options as never).then(() => confirmed.push(bytesOf(body)), refused));
    }
    publishes.push(kept.publish(`good ${i}`).then(() => confirmed.push(bytesOf(`good ${i}`))));
    if (cut === 0) setImmediate(() => setImmediate(proxy.cut));
    if (WAITING.includes(call.name) && !endsClient(call)) void run(call);
    else if (!endsClient(call)) await run(call);
    if (call.name === 'delete') await warren.queue(queue.name, { track: '1h' });
    if (call.target === 'message' && i % 2 === 0) targets.message = (await messages.next()).value!;
  }
  await Promise.all(publishes);
  await Promise.all([messages.next(), kept.publish('last').then(() => confirmed.push(bytesOf('last')))]);

  const arrived: string[] = [];
  for await (const message of kept.consume()) {
    message.ack();
    if (arrived.push(bytesOf(message.body)) === confirmed.length) break;
  }
  expect(arrived.sort()).toEqual(confirmed.sort());
  expect(await kept.count()).toMatchObject({ messages: 0 });

  for (const { call } of steps) if (endsClient(call)) void run(call);
  await warren.close();
  for (const { call } of steps) void run(call);
  await expect.poll(() => [...pending]).toEqual([]);
  expect(faults).toEqual([]);
});

it.each(seeds(5))('connect settles with any options (SEED=%i)', async seed => {
  const attempts = (await fc.sample(connectOptions, { seed, numRuns: 30, plugins: [fc.unbiased()] })).map(
    async options => {
      // The port has no TLS, so such a client tries until its time is over.
      const given = Object(options).tls ? { ...Object(options), timeoutMs: 100, onError() {} } : options;
      await connect(`127.0.0.1:${cluster.ports[0]!.grpc}`, given).then(
        warren => warren.close(),
        error => expect(error).toBeInstanceOf(WarrenError),
      );
    },
  );
  await Promise.all(attempts);
});

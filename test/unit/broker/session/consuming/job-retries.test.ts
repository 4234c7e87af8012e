import { describe, expect, it } from 'vitest';
import { messageStatus } from '../../../../../src/broker/operators/message-status.ts';
import type { Failure, SettleHow } from '../../../../../src/broker/port/broker.ts';
import { withSafeDefaults } from '../../../../../src/broker/session/consuming/safe-defaults.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { type FieldValue, text } from '../../../../../src/message/field-table.ts';
import { encodeProperties } from '../../../../../src/message/properties.ts';
import { plainPublish } from '../../../../harness/broker/plain-publish.ts';
import { begin, Client, countOf, gateway } from '../../../../harness/broker/session-client.ts';

type Values = Readonly<Record<string, string | number>>;

const fieldOf = (value: string | number): FieldValue =>
  typeof value === 'string' ? text(value) : { type: 'int32', value };
const tableOf = (values: Values) => new Map(Object.entries(values).map(([name, value]) => [name, fieldOf(value)]));

const TO_DEAD = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' };
const JOBS = { ...TO_DEAD, 'x-delivery-limit': 9 };
const ONCE = { 'x-warren-attempts': 1 };

/** The queue `jobs` with one job, and the queue `dead`. */
async function clientWith(version: number, queueArguments: Values, headers: Values): Promise<Client> {
  begin();
  gateway.version = version;
  const client = await Client.connect();
  await client.declare('dead');
  await client.declare('jobs', { arguments: tableOf({ 'x-track': '1h', ...queueArguments }) });
  const properties = encodeProperties({ messageId: 'job', headers: tableOf(headers) });
  client.session.publish({ ...plainPublish('jobs', 'x', { sequence: 0 }), properties });
  await gateway.settle();
  return client;
}

async function settleLast(client: Client, how: SettleHow, failure?: Failure): Promise<void> {
  const { handle, number } = client.taken.at(-1)!;
  client.session.settle(handle, number, number, how, failure);
  await client.flush();
}

async function crash(client: Client): Promise<void> {
  await gateway.answer(client.connection.close('failed'));
  await gateway.settle();
}

const statusOfJob = async () =>
  (await gateway.answer(messageStatus(gateway, gateway.topology.queue('/', 'jobs')!, 'job', false)))!;
const delayMs = async (): Promise<number> => Math.round((await statusOfJob()).atMs! - gateway.clock.wallMs());

describe.each([VERSIONS.v1_1_0, VERSIONS.v2_0_0])('in version %i', version => {
  it.each(['fail', 'return'] as const)('dead-letters a job after its own attempts, each ended by %s', async how => {
    const client = await clientWith(version, JOBS, { 'x-warren-attempts': '3' });
    await client.consume('jobs', 1);
    for (let i = 0; i < 3; i++) await settleLast(client, how);
    expect([client.taken.length, await countOf('dead')]).toEqual([3, '1/0']);
  });

  it.each([
    [{ 'x-warren-retry-after-ms': 7_000 }, {}, 7_000],
    [{ 'x-warren-retry-after-ms': 7_000 }, { pauseMs: 9_000 }, 9_000],
    [{ 'x-warren-retry-after-ms': -1 }, {}, 2_000],
  ])('delays a job with %j after the failure %j for %i ms', async (headers, failure, expectedMs) => {
    const client = await clientWith(version, { ...JOBS, 'x-delayed-retry-min': 2_000 }, headers);
    await client.consume('jobs', 1);
    await settleLast(client, 'fail', failure);
    expect(await delayMs()).toBe(expectedMs);
  });

  it.each(['consume', 'get'] as const)('does not run a single attempt again after a crash, by %s', async take => {
    const first = await clientWith(version, JOBS, ONCE);
    await first[take]('jobs', 1);
    await crash(first);
    // Only a shard that knows the job's limit gives it up without a further consumer.
    expect(await countOf('dead')).toBe(version < VERSIONS.v2_0_0 ? '0/0' : '1/0');
    const second = await Client.connect();
    const got = take === 'get' ? await second.get('jobs', 1) : void (await second.consume('jobs', 1));
    await second.flush();
    expect([got, second.taken, await countOf('dead')]).toEqual([undefined, [], '1/0']);
  });

  it('keeps a job without attempts from all clients if its queue would delete it', async () => {
    const client = await clientWith(version, {}, ONCE);
    await client.consume('jobs', 1, { window: 1 });
    await settleLast(client, 'fail');
    expect(client.taken).toHaveLength(1);
    if (version < VERSIONS.v2_0_0) expect(await delayMs()).toBe(300_000);
    else expect(await statusOfJob()).toMatchObject({ state: 'on_hold', attempts: 1 });
    client.publish('jobs', 'next');
    await client.flush();
    expect(client.taken.at(-1)!.body).toBe('next');
  });

  it('gets the message behind a job without attempts, instead of finding the queue empty', async () => {
    const client = await clientWith(version, {}, ONCE);
    client.publish('jobs', 'next');
    const { handle, number } = (await client.get('jobs', 1))!;
    client.session.settle(handle, number, number, 'fail');
    expect((await client.get('jobs', 1))?.body).toBe('next');
    expect(await client.get('jobs', 1)).toBeUndefined();
  });

  it('applies neither attempts nor delays to the dead letter of a job', async () => {
    const client = await clientWith(version, JOBS, { ...ONCE, 'x-warren-retry-after-ms': 7_000 });
    await client.consume('jobs', 1);
    await settleLast(client, 'fail');
    await client.consume('dead', 2);
    for (let i = 0; i < 2; i++) await settleLast(client, 'fail');
    expect(client.taken.map(({ handle }) => handle)).toEqual([1, 2, 2, 2]);
  });

  it('does not let a circuit breaker repeat a single attempt', async () => {
    const client = await clientWith(version, { ...JOBS, 'x-circuit-breaker': 2 }, ONCE);
    const properties = encodeProperties({ headers: tableOf(ONCE) });
    for (const body of ['y', 'z'])
      client.session.publish({ ...plainPublish('jobs', body, { sequence: 0 }), properties });
    await client.consume('jobs', 1, { window: 1 });
    for (let i = 0; i < 3; i++) await settleLast(client, 'fail');
    expect([client.taken.length, await countOf('dead')]).toEqual([3, '3/0']);
  });
});

it('does not let a circuit breaker repeat the single attempt of a queue', async () => {
  const client = await clientWith(VERSIONS.v2_0_0, { ...TO_DEAD, 'x-delivery-limit': 0, 'x-circuit-breaker': 2 }, {});
  for (const body of ['y', 'z']) client.publish('jobs', body);
  await client.consume('jobs', 1, { window: 1 });
  for (let i = 0; i < 3; i++) await settleLast(client, 'fail');
  expect([client.taken.map(({ body }) => body), await countOf('dead')]).toEqual([['x', 'y', 'z'], '3/0']);
});

it.each([
  ['fail', {}, 'delivery_limit'],
  ['discard', {}, 'delivery_limit'],
  ['fail', { 'x-dead-letter-strategy': 'at-most-once' }, 'on_hold'],
  ['discard', { 'x-dead-letter-strategy': 'at-most-once' }, 'on_hold'],
] as const)('keeps the attempts of a queue after %s with safe defaults, in %j', async (how, more, state) => {
  const client = await clientWith(VERSIONS.v2_0_0, { 'x-delivery-limit': 0, ...more }, {});
  await client.consume('jobs', 1);
  await settleLast(client, how, { safeDefaults: true });
  expect(await statusOfJob()).toMatchObject({ state, attempts: 1 });
});

describe('safe defaults before the upgrade is finished', () => {
  const plain = { vhost: '/', name: 'q', autoDelete: false, exclusive: false, singleActive: false };
  const failure = { safeDefaults: true };
  const deadLetter = { exchange: 'x', routingKey: undefined, atMostOnce: false };

  it.each([
    [{}, 'fail', 0, undefined, 'fail', 5_000],
    [{}, 'fail', 1, undefined, 'fail', 10_000],
    [{}, 'fail', 20, undefined, 'fail', 300_000],
    [{}, 'fail', 1, { retryAfterMs: 100 }, 'fail', 200],
    [{ retries: { minMs: 9 } }, 'fail', 0, undefined, 'fail', undefined],
    [{}, 'discard', 0, undefined, 'release', 300_000],
    [{}, 'discard', 0, { attempts: 1 }, 'fail', 300_000],
    [{}, 'discard', undefined, undefined, 'fail', 300_000],
    [{ deliveryLimit: 1 }, 'discard', 0, undefined, 'fail', 300_000],
    [{ deliveryLimit: 1 }, 'discard', undefined, undefined, 'release', 300_000],
    [{ deliveryLimit: 1 }, 'release', undefined, undefined, 'release', 300_000],
    [{ deliveryLimit: 1, failedTarget: deadLetter }, 'release', undefined, undefined, 'fail', 5_000],
    [{ deadLetter }, 'discard', 0, undefined, 'discard', undefined],
    [{ deliveryLimit: 1 }, 'fail', 1, undefined, 'release', 300_000],
    [{ deliveryLimit: 1 }, 'fail', undefined, undefined, 'release', 300_000],
    [{ deliveryLimit: 1, failedTarget: deadLetter }, 'fail', 1, undefined, 'fail', 10_000],
  ] as const)('in %j, %s after %s failures with %j becomes %s for %s ms', (config, how, failures, own, ...expected) => {
    // A delay has no random part if the seed and the number of its attempt add up to 0.
    const seed = how === 'discard' || expected[0] === 'release' ? -1 : -((failures ?? 0) + 1);
    const end = withSafeDefaults({ ...plain, ...config }, { how, failure }, { failures, own }, seed, VERSIONS.v1_1_0);
    expect([end.how, end.failure!.pauseMs]).toEqual(expected);
  });
});

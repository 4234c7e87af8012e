import { afterEach, beforeEach, expect, it } from 'vitest';
import { InternalClient } from '../../../../src/broker/internal/internal-client.ts';
import type { FieldValue } from '../../../../src/message/field-table.ts';
import { decodeMessageBlock } from '../../../../src/message/message-block.ts';
import { decodeProperties } from '../../../../src/message/properties.ts';
import { SCHEDULE, scheduleConsent } from '../../../../src/service-definitions/schedule/definition.ts';
import { consentToSchedule, waitingSchedules } from '../../../../src/service-definitions/schedule/progress.ts';
import { ScheduleRunner } from '../../../../src/services/schedules/schedule-runner.ts';
import { begin, Client, clock, gateway, service } from '../../../harness/broker/session-client.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
let client: Client;
let holder: InternalClient;
let runner: ScheduleRunner;

const newRunner = (wallMs = () => clock.wallMs()) =>
  new ScheduleRunner({ vhost: '/', name: 'all', text: '' }, holder, {
    gateway: () => gateway,
    clock,
    wallMs,
    nextTurn: () => new Promise(resolve => setImmediate(resolve)),
  });

beforeEach(async () => {
  begin();
  client = await Client.connect();
  await client.declare('jobs');
  const opened = await InternalClient.open(service, { vhost: '/' }, () => {});
  if (!opened.ok) throw new Error(opened.error.code);
  holder = opened.value;
  runner = newRunner();
});
afterEach(() => runner.abandon());

/** Defines a schedule with the user's consent. */
function set(name: string, value: object, wallMs = () => clock.wallMs()): void {
  const parameter = { vhost: '/', component: SCHEDULE, name, value: JSON.stringify(value) };
  for (const one of [parameter, consentToSchedule(parameter, gateway.parameters, wallMs())]) {
    gateway.parameters.apply({ kind: 'set-parameter', ...one });
  }
}

/** Time goes on, and the node looks every second. */
async function pass(ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 1_000) {
    clock.advance(Math.min(left, 1_000));
    runner.check();
    await gateway.settle();
  }
}

/** When the runs were due that came, in minutes. */
async function dues(queue = 'jobs'): Promise<number[]> {
  const found: number[] = [];
  for (;;) {
    const got = await client.get(queue, 9, true);
    if (got === undefined) return found;
    const { timestamp } = decodeProperties(decodeMessageBlock(got.content).properties)!;
    found.push(Number(timestamp) / 60);
  }
}

it('publishes a message whenever it is due, as the schedule says', async () => {
  const properties = { message_id: 'nightly', headers: { team: 'a' }, expiration: '60000' };
  set('report', { cron: '30 * * * *', key: 'jobs', body: '{"kind":"daily"}', properties });
  await pass(HOUR_MS);
  const got = (await client.get('jobs', 9, true))!;
  expect(got.body).toBe('{"kind":"daily"}');
  const { headers, ...others } = decodeProperties(decodeMessageBlock(got.content).properties)!;
  expect(others).toEqual({ messageId: 'nightly', expiration: '60000', timestamp: 1800n, deliveryMode: 2 });
  expect(headers).toEqual(
    new Map([
      ['team', { type: 'string', value: 'a' }],
      ['x-schedule', { type: 'string', value: 'report' }],
    ]),
  );
  await pass(2 * HOUR_MS);
  expect(await dues()).toEqual([90, 150]);
  expect(runner.rows).toEqual([
    { vhost: '/', name: 'report', lastMs: 150 * MINUTE_MS, throughMs: 180 * MINUTE_MS, trouble: undefined },
  ]);
});

it('waits for the lease of its node if it has got the claim without one', async () => {
  runner.abandon();
  set('minutely', { every: '1m', key: 'jobs' });
  gateway.isRouting = false;
  runner = newRunner();
  await pass(2_000);
  gateway.isRouting = true;
  await pass(MINUTE_MS);
  expect(await dues()).toEqual([1]);
});

it('runs nothing without consent, and nothing that was due before it', async () => {
  const value = JSON.stringify({ every: '1m', key: 'jobs' });
  gateway.parameters.apply({ kind: 'set-parameter', vhost: '/', component: SCHEDULE, name: 'imported', value });
  await pass(10 * MINUTE_MS);
  expect(await dues()).toEqual([]);
  set('imported', { every: '1m', key: 'jobs' });
  await pass(2 * MINUTE_MS);
  expect(await dues()).toEqual([11, 12]);
  gateway.parameters.apply({ kind: 'clear-parameter', ...scheduleConsent.key({ vhost: '/', name: 'imported' }) });
  await pass(2 * MINUTE_MS);
  expect(await dues()).toEqual([]);
});

it.each([
  ['that stops', () => runner.stop()],
  ['that is lost', async () => runner.abandon()],
])('goes on behind a node %s: each run comes once, and none is missing', async (_, end) => {
  for (const name of ['a', 'b', 'c']) set(name, { every: '10s', key: 'jobs' });
  for (let i = 0; i < 20; i++) {
    await pass(7_000 + i * 900);
    await gateway.answer(end());
    runner = newRunner();
  }
  await pass(10_000);
  const all = await dues();
  const times = [...new Set(all)];
  expect(times).toEqual(Array.from(times, (_, i) => (i + 1) / 6));
  expect(times.length).toBeGreaterThan(25);
  expect(all).toEqual(times.flatMap(at => [at, at, at]));
});

it.each([
  ['none', 60, []],
  ['last', 60, [70]],
  ['all', 60, [20, 30, 40, 50, 60, 70]],
  // The run that is due now is the last one.
  ['last', 57, [70]],
  ['none', 57, [70]],
])('makes up for %s of the runs that were due in %i minutes without the cluster', async (missed, minutes, expected) => {
  set('job', { cron: '*/10 * * * *', key: 'jobs', missed });
  await pass(13.5 * MINUTE_MS);
  await gateway.answer(runner.stop());
  expect(await dues()).toEqual([10]);
  clock.standStill(minutes * MINUTE_MS);
  runner = newRunner();
  await pass(10_000);
  expect(await dues()).toEqual(expected);
});

it.each([
  ['none', []],
  ['last', [30]],
  ['all', [10, 20, 30]],
])('makes up for %s of the runs that were due during an alarm', async (missed, expected) => {
  set('job', { cron: '*/10 * * * *', key: 'jobs', missed });
  service.hold({ kind: 'alarm', text: 'low on disk' });
  await pass(35 * MINUTE_MS);
  expect(runner.rows[0]!.trouble).toBe('low on disk');
  service.hold(undefined);
  await pass(10_000);
  expect(await dues()).toEqual(expected);
});

it.each([
  ['the same node', false],
  ['another node', true],
])('does not count a run as done while publishers are held, so that %s publishes it', async (_, isLost) => {
  set('job', { every: '3s', key: 'jobs' });
  // Each hold begins at another time between two updates of the stored progress.
  for (let seconds = 1; seconds <= 10; seconds++) {
    await pass(seconds * 1_000);
    service.hold({ kind: 'alarm', text: 'low on disk' });
    await pass(10_000);
    if (isLost) {
      runner.abandon();
      runner = newRunner();
    }
    service.hold(undefined);
  }
  await pass(1_000);
  expect(await dues()).toEqual(Array.from({ length: 52 }, (_, i) => ((i + 1) * 3) / 60));
});

it('looks at a run that is held only with each check', async () => {
  let looks = 0;
  runner.abandon();
  runner = newRunner(() => {
    looks++;
    return clock.wallMs();
  });
  set('job', { every: '1s', key: 'jobs' });
  service.hold({ kind: 'alarm', text: 'low on disk' });
  await pass(2_000);
  const before = looks;
  clock.advance(500);
  await gateway.settle();
  expect(looks).toBe(before);
});

it('explains why its messages reach no queue, and continues', async () => {
  set('lost', { every: '1m', key: 'nowhere' });
  set('stray', { every: '1m', exchange: 'gone', key: 'x' });
  await pass(MINUTE_MS);
  expect(runner.rows.map(({ name, trouble }) => [name, trouble])).toEqual([
    ['lost', 'no queue takes the message'],
    ['stray', "there is no exchange 'gone' in virtual host '/'"],
  ]);
  await client.declare('nowhere');
  await pass(MINUTE_MS);
  expect(runner.rows[0]!.trouble).toBeUndefined();
  expect(await dues('nowhere')).toEqual([2]);
});

it('runs nothing twice when the clock is set back, and nothing early for it when that is mended', async () => {
  set('job', { cron: '*/10 * * * *', key: 'jobs' });
  let aheadMs = 0;
  runner.abandon();
  const wallMs = (): number => clock.wallMs() + aheadMs;
  runner = newRunner(wallMs);
  await pass(25 * MINUTE_MS);
  aheadMs = -20 * MINUTE_MS;
  await pass(24 * MINUTE_MS);
  expect(await dues()).toEqual([10, 20]);
  await pass(2 * MINUTE_MS);
  aheadMs = 0;
  await pass(10 * MINUTE_MS);
  expect(await dues()).toEqual([30, 50, 60]);
});

const SMALL = new Map<string, FieldValue>([
  ['x-max-length', { type: 'int32', value: 1 }],
  ['x-overflow', { type: 'string', value: 'reject-publish' }],
]);

it('publishes a run whose queue was full for ten seconds, also by another node', async () => {
  await client.declare('small', { arguments: SMALL });
  await client.publish('small', 'in the way');
  set('job', { cron: '10 * * * *', key: 'small', body: 'the run' });
  await pass(10 * MINUTE_MS + 10_000);
  runner.abandon();
  runner = newRunner();
  await pass(5_000);
  expect((await client.get('small', 9, true))!.body).toBe('in the way');
  await pass(20_000);
  expect((await client.get('small', 9, true))?.body).toBe('the run');
  expect(runner.rows[0]!.trouble).toBeUndefined();
  runner.abandon();
  runner = newRunner();
  await pass(20_000);
  expect(await client.get('small', 9, true)).toBeUndefined();
});

it.each([
  ['none', []],
  ['all', [10]],
])('makes up for %s of the refused runs whose next attempt an alarm has delayed', async (missed, expected) => {
  await client.declare('small', { arguments: SMALL });
  await client.publish('small', 'in the way');
  set('job', { cron: '10 * * * *', key: 'small', missed });
  await pass(10 * MINUTE_MS + 10_000);
  service.hold({ kind: 'alarm', text: 'low on disk' });
  await client.get('small', 9, true);
  await pass(5 * MINUTE_MS);
  service.hold(undefined);
  await pass(10_000);
  expect(await dues('small')).toEqual(expected);
});

const JOB = { vhost: '/', name: 'job' };

it.each([
  ['paused', () => gateway.parameters.apply({ kind: 'clear-parameter', ...scheduleConsent.key(JOB) })],
  ['deleted', () => gateway.parameters.apply({ kind: 'clear-parameter', component: SCHEDULE, ...JOB })],
  ['changed', () => set('job', { every: '1h', key: 'small' })],
])('does not repeat the refused runs of a schedule that was %s', async (_, end) => {
  await client.declare('small', { arguments: SMALL });
  await client.publish('small', 'in the way');
  set('job', { every: '1s', key: 'small' });
  await pass(10_000);
  expect(runner.rows[0]!.trouble).toContain('full');
  end();
  expect((await client.get('small', 9, true))!.body).toBe('in the way');
  await pass(10_000);
  expect(await dues('small')).toEqual([]);
});

it('publishes a missed run whose queue is full when the cluster has started', async () => {
  await client.declare('small', { arguments: SMALL });
  set('job', { cron: '10 * * * *', key: 'small', body: 'the run', missed: 'last' });
  await pass(5 * MINUTE_MS);
  await gateway.answer(runner.stop());
  await client.publish('small', 'in the way');
  clock.standStill(20 * MINUTE_MS);
  runner = newRunner();
  await pass(5_000);
  expect((await client.get('small', 9, true))!.body).toBe('in the way');
  await pass(5_000);
  expect((await client.get('small', 9, true))?.body).toBe('the run');
});

it('publishes a run once to each queue that has room while another one is full', async () => {
  await client.declare('small', { arguments: SMALL });
  await client.publish('small', 'in the way');
  for (const queue of ['small', 'jobs']) {
    await gateway.answer(
      client.session.bindQueue({ queue, exchange: 'amq.fanout', routingKey: '', arguments: new Map() }),
    );
  }
  set('job', { cron: '10 * * * *', exchange: 'amq.fanout' });
  await pass(10 * MINUTE_MS + 90_000);
  expect(await dues()).toEqual([10]);
  expect(runner.rows[0]!.trouble).toContain('full');
});

it('starts new schedules at once when the clocks were ahead, and tells until when the others wait', async () => {
  let aheadMs = 0;
  const wallMs = (): number => clock.wallMs() + aheadMs;
  runner.abandon();
  runner = newRunner(wallMs);
  await client.declare('new');
  set('old', { cron: '*/10 * * * *', key: 'jobs', missed: 'all' }, wallMs);
  await pass(5 * MINUTE_MS);
  aheadMs = HOUR_MS;
  await pass(MINUTE_MS);
  expect(await dues()).toEqual([10, 20, 30, 40, 50, 60]);
  aheadMs = 0;
  set('new', { cron: '*/10 * * * *', key: 'new', missed: 'all' }, wallMs);
  const waiting = waitingSchedules(gateway.parameters, wallMs())!;
  expect([waiting.count, Math.floor(waiting.untilMs / MINUTE_MS)]).toEqual([1, 65]);
  await pass(15 * MINUTE_MS);
  // Another node knows the progress of both.
  runner.abandon();
  runner = newRunner(wallMs);
  await pass(10 * MINUTE_MS);
  expect(await dues('new')).toEqual([10, 20, 30]);
  expect(await dues()).toEqual([]);
  await pass(HOUR_MS);
  expect(await dues('new')).toEqual([40, 50, 60, 70, 80, 90]);
  expect(await dues()).toEqual([70, 80, 90]);
  expect(waitingSchedules(gateway.parameters, wallMs())).toBeUndefined();
});

import { expect, it } from 'vitest';
import { DEFAULT_VHOST } from '../../../src/broker/port/names.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { decodeProperties } from '../../../src/message/properties.ts';
import { SCHEDULE, scheduleConsent } from '../../../src/service-definitions/schedule/definition.ts';
import { newScheduleController, type ScheduleController } from '../../../src/services/schedules/schedule-controller.ts';
import { upTo } from '../../harness/runs.ts';
import { ShellCluster } from './shell-cluster.ts';

const SCHEDULES = 10;
const KILLS = upTo(20);
const EVERY_MS = 10_000;
/** No messages are consumed in the meantime: a second takeover may follow the first at once. */
const LIFE_MS = [3_000, 25_000] as const;

/** Each node publishes for schedules if it is its turn, as `node.ts` has it. */
class Controllers {
  readonly #cluster: ShellCluster;
  readonly #keepers = new Map<string, ScheduleController>();

  constructor(cluster: ShellCluster) {
    this.#cluster = cluster;
    for (const name of cluster.names) this.start(name);
  }

  start(name: string): void {
    const { world } = this.#cluster;
    const node = this.#cluster.node(name);
    const { broker, clock, life } = node;
    const keeper = newScheduleController({
      broker,
      clock,
      gateway: () => (node.isReady ? node.cluster?.nodeSession : undefined),
      others: () => node.cluster?.peers.nodes() ?? [],
      wallMs: () => node.cluster?.members.wallMs() ?? clock.wallMs(),
      nextTurn: () => new Promise(resolve => world.schedule(0, resolve, life)),
    });
    this.#keepers.set(name, keeper);
  }

  /** The node that publishes. */
  get atWork(): string | undefined {
    const running = this.#cluster.running().map(({ name }) => name);
    return running.find(name => this.#keepers.get(name)!.works().length > 0);
  }
}

/** Sets schedules that publish to a queue, each with what its definition adds. Returns when. */
async function setSchedules(cluster: ShellCluster, definitions: Readonly<Record<string, object>>): Promise<number> {
  const client = await cluster.client('node-0');
  await client.declare('jobs');
  const beganMs = client.node.clock.wallMs();
  for (const [name, definition] of Object.entries(definitions)) {
    const value = JSON.stringify({ key: 'jobs', ...definition });
    const parameter = { vhost: DEFAULT_VHOST, component: SCHEDULE, name, value };
    for (const one of [parameter, scheduleConsent.to(parameter, beganMs)]) {
      await client.answer('set', client.gateway.changeParameter({ kind: 'set-parameter', ...one }));
    }
  }
  return beganMs;
}

/** When the runs were due that are in the queue, in seconds since 1970, by schedule. */
async function runsOf(cluster: ShellCluster): Promise<Map<string, number[]>> {
  const reader = await cluster.client('node-1');
  const runs = new Map<string, number[]>();
  for (let got = await getOne(reader); got !== undefined; got = await getOne(reader)) {
    runs.set(got.schedule, [...(runs.get(got.schedule) ?? []), got.second]);
  }
  return runs;
}

it('each run comes once and none is missing, however often the node is lost that publishes them', async () => {
  const cluster = await ShellCluster.formed({ seed: 5 });
  const { world, random } = cluster;
  const every = { every: `${EVERY_MS / 1_000}s` };
  const names = Array.from({ length: SCHEDULES }, (_, i) => `schedule-${i}`);
  const beganMs = await setSchedules(cluster, Object.fromEntries(names.map(name => [name, every])));
  const keepers = new Controllers(cluster);
  for (let kill = 0; kill < KILLS; kill++) {
    await world.until('some node publishes', () => keepers.atWork !== undefined);
    await world.run(random.integer(...LIFE_MS));
    const lost = keepers.atWork ?? 'node-0';
    cluster.kill(lost, random.next() < 0.5 ? 'process' : 'power');
    await world.run(random.integer(10, 5_000));
    cluster.start(lost);
    keepers.start(lost);
    await cluster.allReady();
  }
  await world.run(30_000);

  const runs = await runsOf(cluster);
  expect(runs.size).toBe(SCHEDULES);
  const first = Math.floor(beganMs / 1_000) + EVERY_MS / 1_000;
  for (const [name, seconds] of runs) {
    const expected = Array.from(seconds, (_, i) => first + (i * EVERY_MS) / 1_000);
    expect([name, seconds]).toEqual([name, expected]);
    expect(seconds.length).toBeGreaterThan(KILLS);
  }
});

/** Sets each node's wall clock forward by this time. */
function setClocks(cluster: ShellCluster, aheadMs: number, names = cluster.names): void {
  for (const name of names) cluster.node(name).clock.wallAheadMs = aheadMs;
}

const HOUR_MS = 3_600_000;

it('makes up for as many runs of an hour without any node as each schedule says', async () => {
  const cluster = await ShellCluster.formed({ seed: 6 });
  const { world } = cluster;
  const settings = ['none', 'last', 'all'] as const;
  const definitions = Object.fromEntries(settings.map(missed => [missed, { every: '10m', missed }]));
  const beganS = Math.floor((await setSchedules(cluster, definitions)) / 1_000);
  const keepers = new Controllers(cluster);
  await world.until('some node publishes', () => keepers.atWork !== undefined);
  for (const name of cluster.names) cluster.kill(name, 'power');
  await world.run(HOUR_MS + 120_000);
  for (const name of cluster.names) {
    cluster.start(name);
    keepers.start(name);
  }
  await cluster.allReady();
  await world.run(30_000);
  const runs = await runsOf(cluster);
  const due = [1, 2, 3, 4, 5, 6].map(number => beganS + number * 600);
  expect(Object.fromEntries(runs)).toEqual({ last: due.slice(-1), all: due });
});

it('publishes each run once while clocks jump', async () => {
  const cluster = await ShellCluster.formed({ seed: 7 });
  const { world } = cluster;
  const beganS = Math.floor((await setSchedules(cluster, { jobs: { every: '5s', missed: 'all' } })) / 1_000);
  const keepers = new Controllers(cluster);
  await world.until('some node publishes', () => keepers.atWork !== undefined);
  await world.run(20_000);
  for (const aheadMs of [HOUR_MS, -HOUR_MS, 0]) {
    setClocks(cluster, aheadMs, [keepers.atWork!]);
    await world.run(20_000);
  }
  const seconds = async () => (await runsOf(cluster)).get('jobs')!;
  const alone = await seconds();
  expect(alone).toEqual(Array.from(alone, (_, i) => beganS + 5 * (i + 1)));
  expect(alone.length).toBeGreaterThan(14);
  // Now most clocks agree. Missed runs are made up for, and no run happens twice.
  setClocks(cluster, HOUR_MS);
  await world.run(60_000);
  setClocks(cluster, 0);
  await world.run(60_000);
  const together = await seconds();
  expect(together).toEqual(Array.from(together, (_, i) => beganS + 5 * (alone.length + i + 1)));
  expect(together.length).toBeGreaterThan(HOUR_MS / 5_000);
  expect(together.length).toBeLessThan((HOUR_MS + 120_000) / 5_000);
});

it('runs a daily job once on the days on which the clocks change', async () => {
  const cluster = await ShellCluster.formed({ seed: 8 });
  const { world } = cluster;
  const keepers = new Controllers(cluster);
  /** All clocks go to half a minute before this time. */
  const goTo = async (time: string, ms = 60_000): Promise<void> => {
    setClocks(
      cluster,
      Date.parse(time) - 30_000 - cluster.node('node-0').clock.wallMs() + cluster.node('node-0').clock.wallAheadMs,
    );
    await world.run(ms);
  };
  await goTo('2026-03-28T20:00:00Z');
  await setSchedules(cluster, { daily: { cron: '30 2 * * *', zone: 'Europe/Berlin', missed: 'none' } });
  await world.until('some node publishes', () => keepers.atWork !== undefined);
  // The clocks go from 2 to 3; then a day as usual.
  for (const time of ['2026-03-29T01:00:00Z', '2026-03-29T01:30:00Z', '2026-03-30T00:30:00Z']) await goTo(time);
  // The clocks go from 3 to 2: half past two comes twice.
  for (const time of ['2026-10-25T00:30:00Z', '2026-10-25T01:30:00Z', '2026-10-26T01:30:00Z']) await goTo(time);
  const runs = (await runsOf(cluster)).get('daily')!.map(second => new Date(second * 1_000).toISOString().slice(0, 16));
  expect(runs).toEqual(['2026-03-29T01:00', '2026-03-30T00:30', '2026-10-25T00:30', '2026-10-26T01:30']);
});

async function getOne(client: Awaited<ReturnType<ShellCluster['client']>>) {
  const request = { queue: 'jobs', autoAck: true, consumer: 99 };
  const got = await client.answer('get', client.session.get(request));
  if (!got.ok || got.value.empty) return undefined;
  const { headers, timestamp } = decodeProperties(decodeMessageBlock(got.value.delivery.content).properties)!;
  const name = headers?.get('x-schedule');
  return { schedule: name?.type === 'string' ? name.value : '', second: Number(timestamp) };
}

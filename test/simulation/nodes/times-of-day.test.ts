import { expect, it } from 'vitest';
import { DelayedLists } from '../../../src/admin/collect/delayed-lists.ts';
import { leaderResponses } from '../../../src/admin/collect/leader-responses.ts';
import type { FieldTable } from '../../../src/message/field-table.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { seeds } from '../../harness/runs.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';

/**
 * Clients see only the time of day, whatever the time of a shard is (R28). All checks here compare with the right time, which the world has.
 * One node has a wrong clock. Small steps of all clocks make the shards lag, as many failovers do.
 */

const HOUR_MS = 3_600_000;
const TTL_MS = 6_000;
/** The margin that the manual names. */
const WIDER_MS = 100;
const LATE_MS = 20;
const WRONG = 'node-0';
const FAULTS = ['step', 'kill', 'pause', 'move', 'restart'] as const;

class Run {
  readonly cluster: ShellCluster;
  /** The messages of the stream, by offset. */
  readonly logged: { readonly sentMs: number; readonly confirmedMs: number }[] = [];
  /** The lateness of each timed or expired message. */
  readonly lateMs = new Map<string, number>();
  expected = 0;
  client!: ShellClient;
  readonly #originMs: number;
  #steppedMs = 0;
  #wrongMs = 0;

  constructor(cluster: ShellCluster) {
    this.cluster = cluster;
    this.#originMs = cluster.node(WRONG).clock.wallMs() - cluster.world.nowMs;
  }

  get dayMs(): number {
    return this.#originMs + this.cluster.world.nowMs + this.#steppedMs;
  }

  async declare(): Promise<void> {
    const client = await this.cluster.client('node-1');
    const toDue = { 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text('due') };
    await client.declare('log', { arguments: table({ 'x-queue-type': text('stream') }) });
    await client.declare('due');
    await client.declare('expiring', { arguments: table({ 'x-message-ttl': int(TTL_MS), ...toDue }) });
    // The deadline of this queue keeps the stream's shard from catching up.
    await client.declare('unused', { arguments: table({ 'x-expires': int(HOUR_MS) }) });
    await client.count('unused');
    await this.#move('unused', this.cluster.homeOf('log'));
    await this.#connect('node-1');
  }

  async #connect(name: string): Promise<void> {
    const client = await this.cluster.client(name);
    this.client = client;
    client.onDelivery = received => {
      const [kind, dueMs] = received.body.split(' ');
      const nowMs = kind === 'ttl' ? this.cluster.world.nowMs : this.dayMs;
      if (!this.lateMs.has(received.body)) this.lateMs.set(received.body, nowMs - Number(dueMs));
      client.settle(received);
    };
    expect((await client.consume('due', 1)).ok).toBe(true);
  }

  async publish(queue: string, body: string, headers: FieldTable = new Map(), exchange = ''): Promise<void> {
    const { client, cluster } = this;
    await cluster.world.until('it may publish', () => client.connection.mayPublish);
    client.publish(queue, body, exchange, { properties: encodeProperties({ headers }), headers: () => headers });
    await cluster.world.until('it is confirmed', () => client.unanswered === 0);
  }

  async publishTimed(kind: string, afterMs: number): Promise<void> {
    const dueMs = Math.ceil(this.dayMs + afterMs);
    const headers = table({ 'x-opt-delivery-time': { type: 'int64', value: BigInt(dueMs) } });
    await this.publish('due', `${kind} ${dueMs} ${this.expected++}`, headers);
  }

  /** Publishes messages that are due before the next fault, and others that wait through it. */
  async work(): Promise<void> {
    const { world, random } = this.cluster;
    for (let i = 0; i < 4; i++) {
      const sentMs = this.dayMs;
      await this.publish('log', `${this.logged.length}`);
      this.logged.push({ sentMs, confirmedMs: this.dayMs });
      await this.publishTimed('soon', 100);
      await this.publishTimed('later', random.integer(1_000, 12_000));
      await this.publish('expiring', `ttl ${world.nowMs + TTL_MS} ${this.expected++}`);
      await world.run(150);
    }
  }

  #setClocks(): void {
    for (const { name, clock } of this.cluster.running())
      clock.wallAheadMs = this.#steppedMs + (name === WRONG ? this.#wrongMs : 0);
  }

  async #start(names: readonly string[]): Promise<void> {
    for (const name of names) this.cluster.start(name);
    this.#setClocks();
    await this.cluster.allReady();
  }

  async #move(name: string, to: ReturnType<ShellCluster['homeOf']>): Promise<void> {
    const { cluster } = this;
    for (let attempt = 0; attempt < 100 && cluster.homeOf(name) !== to; attempt++) {
      const { members, self, replicas } = cluster.leaderOf(cluster.homeOf(name))!.cluster!;
      const queue = replicas.metadata.machine.topology.queue('/', name)!.id;
      await cluster.world.answer('an answer', members.queueMoves.move({ queue, to }, self));
      await cluster.world.run(300);
    }
    expect(cluster.homeOf(name)).toBe(to);
  }

  async suffer(fault: (typeof FAULTS)[number]): Promise<void> {
    const { cluster } = this;
    const { world, random, names } = cluster;
    this.#wrongMs = [-HOUR_MS, -3_000, -300, 300, 3_000, HOUR_MS][random.integer(0, 5)]!;
    if (fault === 'step') this.#steppedMs += random.integer(500, 2_000);
    this.#setClocks();
    await world.run(700);
    if (fault === 'move') {
      const { groups } = cluster.leaderOf()!.cluster!.replicas.metadata.machine.shards;
      for (const name of ['due', 'expiring']) await this.#move(name, groups.find(one => one !== cluster.homeOf(name))!);
    } else if (fault === 'restart') {
      for (const name of names) cluster.kill(name);
      await world.run(random.integer(0, 6_000));
      await this.#start(names);
      await this.#connect('node-1');
    } else if (fault !== 'step') {
      const leader = cluster.leaderOf(cluster.homeOf(random.next() < 0.5 ? 'log' : 'due'))!;
      await world.answer('the client leaves', this.client.connection.close());
      await this.#connect(names.find(name => name !== leader.name)!);
      if (fault === 'kill') cluster.kill(leader.name);
      else world.pause(leader.life);
      await this.work();
      if (fault === 'kill') await this.#start([leader.name]);
      else world.resume(leader.life);
    }
  }

  /** The first offset that a reader gets from this time on. */
  async firstSince(timeMs: number, consumer: number): Promise<number> {
    const reader = await this.cluster.client(this.cluster.names[consumer % 3]!);
    const request = {
      queue: 'log',
      consumer,
      tag: '',
      autoAck: false,
      exclusive: false,
      arguments: new Map(),
      window: 1,
    };
    await reader.answer('a reader', reader.session.consume({ ...request, start: { from: 'time', timeMs } }));
    await this.cluster.world.until('a message comes', () => reader.received.length > 0);
    return Number(reader.bodies[0]);
  }

  /** The first offset of a range of times, and the one after its last. */
  async range(timesMs: readonly number[]): Promise<readonly number[]> {
    const group = this.cluster.homeOf('log');
    const { cluster: node, clock } = this.cluster.leaderOf(group)!;
    const request = { queue: node!.replicas.metadata.machine.topology.queue('/', 'log')!.id, timesMs, isRange: true };
    const answers = leaderResponses(node!, { clock } as never);
    const places = answers['stream-places'](node!.replicas.shard(group)!.leaderRole, request);
    return (await this.cluster.world.answer('the offsets', Promise.resolve(places)))!.since;
  }

  get lagMs(): number {
    const group = this.cluster.homeOf('log');
    return this.dayMs - this.cluster.leaderOf(group)!.cluster!.replicas.shard(group)!.leaderRole.timeMs;
  }
}

it.each(seeds(5))('skips no message by its time, and delivers or expires none early (seed %i)', async seed => {
  const cluster = await ShellCluster.formed({ seed });
  const { world, random } = cluster;
  const run = new Run(cluster);
  await run.declare();
  const faults = FAULTS.map(fault => ({ fault, place: random.next() })).sort((a, b) => a.place - b.place);
  await run.work();
  for (const fault of ['step', ...faults.map(one => one.fault)] as const) {
    await run.suffer(fault);
    await run.work();
  }
  await world.until('all messages have come', () => run.lateMs.size === run.expected);
  expect([...run.lateMs].filter(([, ms]) => ms < 0)).toEqual([]);
  const soon = [...run.lateMs].flatMap(([body, ms]) => (body.startsWith('soon') ? ms : [])).sort((a, b) => a - b);
  expect(soon[soon.length >> 1]).toBeLessThanOrEqual(LATE_MS);

  expect(run.lagMs).toBeGreaterThan(900);
  await world.answer(
    'the deletion',
    run.client.session.deleteQueue({ name: 'unused', ifUnused: false, ifEmpty: false }),
  );
  await world.run(2_000);
  expect(run.lagMs).toBeLessThan(LATE_MS);
  await run.work();
  for (const [offset, { sentMs, confirmedMs }] of run.logged.entries()) {
    const [first, end] = await run.range([sentMs, confirmedMs]);
    for (const start of [first!, await run.firstSince(Math.floor(sentMs), offset + 1)]) {
      expect(start).toBeLessThanOrEqual(offset);
      expect(run.logged[start]!.confirmedMs).toBeGreaterThan(sentMs - WIDER_MS);
    }
    expect(end).toBeGreaterThan(offset);
    expect(run.logged[end! - 1]!.sentMs).toBeLessThan(confirmedMs + WIDER_MS);
  }
});

it('shows times of day for delayed messages of an exchange, and of a queue that has moved', async () => {
  const cluster = await ShellCluster.formed();
  const run = new Run(cluster);
  await run.declare();
  await run.client.declareExchange('x', 'x-delayed-message', table({ 'x-delayed-type': text('fanout') }));
  const dueMs = run.dayMs + HOUR_MS;
  await run.publish('', 'delayed', table({ 'x-delay': int(HOUR_MS) }), 'x');
  await run.publishTimed('later', HOUR_MS);
  await run.suffer('step');
  await run.suffer('move');
  await cluster.world.run(2_000);

  const { topology } = run.client.gateway;
  const shownMs: number[] = [];
  for (const { cluster: node } of cluster.running()) {
    const page = new DelayedLists(node!).page(topology.exchange('/', 'x')!.record.id, {
      node: node!.self,
      shard: 0,
      position: 0,
    });
    shownMs.push(...(await cluster.world.answer('the list', page)).rows.map(row => row.dueMs));
  }
  const group = cluster.homeOf('due');
  const { machine } = cluster.leaderOf(group)!.cluster!.replicas.shard(group)!;
  shownMs.push(machine.otherPartition(topology.queue('/', 'due')!.id)!.restsUntilMs);
  expect(shownMs).toHaveLength(2);
  for (const ms of shownMs) expect(Math.abs(ms - dueMs - run.lagMs)).toBeLessThan(WIDER_MS);
});

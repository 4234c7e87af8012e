import { StoredIdentity, StoredUsers } from '../../../src/broker/access/stored-users.ts';
import type { BrokerConnection, BrokerSession, Delivery, SettleHow } from '../../../src/broker/port/broker.ts';
import { BrokerService } from '../../../src/broker/service/broker-service.ts';
import { assert } from '../../../src/lib/assert.ts';
import { DEFERRED_TIME } from '../../../src/message/delivery-time.ts';
import type { FieldTable, FieldValue } from '../../../src/message/field-table.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { decodeProperties, encodeProperties } from '../../../src/message/properties.ts';
import { SystemPasswordHasher } from '../../../src/node/password-hasher.ts';
import { noAudit } from '../../harness/broker/audit.ts';
import { LocalGateway } from '../../harness/broker/local-gateway.ts';
import { plainPublish } from '../../harness/broker/plain-publish.ts';
import { SERVER_INFO } from '../../harness/broker/session-client.ts';
import { checkInvariants } from '../../harness/queue/invariants.ts';
import type { Arrival, Scenario, Values } from './failure-scenarios.ts';
import { consume, jobNumberOf, openSession } from './workers.ts';

/** Plays a scenario on a broker in memory with a simulated clock. It knows no rule of the queue, so it runs on any release. */

const TICK = 0.25;
const nothing = (): void => {};
const MANUAL = {
  'x-delayed-retry-min': 5_000,
  'x-delayed-retry-multiplier': 2,
  'x-delivery-limit': 4,
  'x-circuit-breaker': 10,
  'x-dead-letter-exchange': '',
  'x-dead-letter-routing-key': 'failed',
};

const tableOf = (values: Values): FieldTable =>
  new Map(
    Object.entries(values).flatMap(([name, value]) => {
      const type = typeof value === 'number' ? 'int32' : typeof value;
      return value === undefined ? [] : [[name, { type, value } as FieldValue] as const];
    }),
  );

interface Job extends Arrival {
  endedAt?: number;
  isGivenUp?: boolean;
  readonly id: number;
  retries: number;
  /** The number of its messages so far. */
  published: number;
}

interface Held {
  readonly job: Job;
  readonly number: number;
  readonly isProbe: boolean;
  endsAt?: number;
  succeeds?: boolean;
}

interface Worker {
  readonly isBroken: boolean;
  connections: BrokerConnection[];
  consumers: { readonly session: BrokerSession; held: Held[] }[];
  startsAt: number;
}

const isMarked = ({ content }: Delivery): boolean =>
  decodeProperties(decodeMessageBlock(content).properties)?.headers?.has('x-probe') === true;

function newService(gateway: LocalGateway): BrokerService {
  const { clock } = gateway;
  const ahead = { messagesMax: 1_000, bytesMax: 1_000_000, bytesFirst: 1_000_000, nodeBytesMax: 100_000_000 };
  return new BrokerService(
    {
      serverInfo: SERVER_INFO,
      bodyBytesMax: 50_000,
      connectionsMax: 1_000,
      loopbackUsers: [],
      consumerTimeoutMs: 0,
      ahead,
    },
    {
      audit: noAudit(),
      gateway,
      randomBytes: () => new Uint8Array(16),
      isLoopback: () => true,
      sources: [new StoredUsers(gateway.access, new SystemPasswordHasher())],
      loginRefused: nothing,
      displaceElsewhere: async () => {},
      giveBackElsewhere: async () => true,
      wallMs: () => clock.wallMs(),
      tracer: undefined,
      monotonicMs: () => clock.monotonicMs(),
      after: (delayMs, callback) => clock.after(delayMs, callback),
    },
  );
}

export async function playScenario(scenario: Scenario) {
  const { consumers = 1, prefetch = 1, takes = 1, failsAfter = takes, restartsAfter = 1, until = 600 } = scenario;
  const [downAt, upAt] = scenario.outage ?? [0, 0];
  const gateway = new LocalGateway({ bytesMax: 100_000_000, commandsMax: 100_000 });
  const service = newService(gateway);
  const connect = async (clientName: string): Promise<BrokerConnection> => {
    const request = {
      identity: new StoredIdentity('guest', gateway.access),
      vhost: '/',
      protocol: 'test',
      peerAddress: '',
      clientName,
    };
    const connected = await service.connect(request, {
      held: nothing,
      resumed: nothing,
      closed: nothing,
      dismissed: nothing,
    });
    assert(connected.ok, 'the connection is refused');
    return connected.value;
  };
  const jobs: Job[] = scenario.jobs
    .toSorted((a, b) => a.at - b.at)
    .map((job, id) => ({ ...job, id, retries: 0, published: 0 }));
  let [now, published, ended, calls, answeredAt] = [0, 0, 0, 0, downAt];
  let fullAt: number | undefined;
  const end = (job: Job, isGivenUp: boolean): void => {
    Object.assign(job, { endedAt: now, isGivenUp });
    ended++;
  };
  const shop = await connect('shop');
  const session = openSession(shop, letter => end(jobs[jobNumberOf(letter)]!, true));
  const flags = { passive: false, durable: true, exclusive: false, autoDelete: false };
  for (const [name, values] of [
    ['failed', {}],
    ['jobs', { ...MANUAL, ...scenario.queue }],
  ] as const)
    assert((await gateway.answer(session.declareQueue({ name, ...flags, arguments: tableOf(values) }))).ok, 'declared');
  await gateway.answer(consume(session, 'failed', undefined));
  const publish = (job: Job, more: Values = {}): void => {
    const [headers, { priority }] = [tableOf({ ...job.headers, ...more }), job];
    const plain = plainPublish('jobs', `${job.id}`, { sequence: 0 });
    const property = (name: string) => (name === 'priority' ? priority : undefined);
    const retry = job.published++;
    const messageId = retry === 0 ? `${job.id}` : `${job.id}#retry-${retry}`;
    const properties = encodeProperties({ headers, messageId, ...(priority !== undefined && { priority }) });
    session.publish({ ...plain, properties, headers: () => headers, property: property as typeof plain.property });
  };

  const workers = Array.from(
    { length: scenario.workers ?? 10 },
    (_, i): Worker => ({ isBroken: i < (scenario.broken ?? 0), connections: [], consumers: [], startsAt: 0 }),
  );
  const start = async (worker: Worker): Promise<void> => {
    while (worker.connections.length < (scenario.hasThreads ? consumers : 1))
      worker.connections.push(await connect(`shop-${workers.indexOf(worker)}@1.43`));
    worker.consumers = Array.from({ length: consumers }, (_, i) => {
      const connection = worker.connections[i] ?? worker.connections[0]!;
      const take = (delivery: Delivery): void =>
        void one.held.push({ job: jobs[jobNumberOf(delivery)]!, number: delivery.number, isProbe: isMarked(delivery) });
      const one = { session: openSession(connection, take), held: [] as Held[] };
      void consume(one.session, 'jobs', prefetch);
      return one;
    });
  };
  const crash = (worker: Worker): void => {
    for (const connection of worker.connections) void connection.close('failed');
    Object.assign(worker, { connections: [], consumers: [], startsAt: now + restartsAfter });
  };
  const running = (): Held[] =>
    workers.flatMap(one =>
      one.isBroken ? [] : one.consumers.flatMap(({ held }) => held.filter(({ endsAt }) => endsAt !== undefined)),
    );
  const bankAnswers = ({ kind, endsAfter }: Job): boolean => {
    const isDown = now >= downAt && now < upAt;
    if (isDown) calls++;
    if (kind !== 'good' || endsAfter !== undefined) return kind === 'good';
    if (!isDown)
      return (
        scenario.coldLimit === undefined ||
        now < upAt ||
        now >= upAt + 30 ||
        running().filter(one => one.succeeds).length < scenario.coldLimit
      );
    if (now < answeredAt + (scenario.answersEvery ?? Number.POSITIVE_INFINITY)) return false;
    answeredAt = now;
    return true;
  };
  const retry = ({ job, isProbe }: Held): SettleHow => {
    if (scenario.republishes === undefined) return 'fail';
    const { delays, ignoresMark } = scenario.republishes;
    const delay = delays[isProbe && !ignoresMark ? Math.max(0, job.retries - 1) : job.retries++];
    if (delay === undefined) return 'discard';
    publish(job, delay === 0 ? {} : { [DEFERRED_TIME]: `${gateway.clock.wallMs() + delay * 1_000}` });
    return 'settle';
  };
  const finish = (channel: BrokerSession, held: Held): void => {
    const { job, number, succeeds } = held;
    if (succeeds) end(job, false);
    channel.settle(1, number, number, succeeds ? 'settle' : retry(held), succeeds ? undefined : { reason: 'refused' });
  };

  const slots = workers.filter(one => !one.isBroken).length * consumers * (scenario.isSerial ? 1 : prefetch);
  const hasCrashes =
    (scenario.kills ?? scenario.reconnectsEvery ?? jobs.find(({ kind }) => kind === 'poison')) !== undefined;
  const isDeadline = (): boolean => gateway.machine('shard').nextDeadlineMs <= gateway.clock.monotonicMs() + 1;
  let nextEndAt = 0;
  for (; now <= until && ended < jobs.length; now += TICK) {
    gateway.clock.advance(TICK * 1_000);
    const isStill = !hasCrashes && (jobs[published]?.at ?? until) > now && nextEndAt > now && !isDeadline();
    if (isStill && now > 1 && now !== upAt) continue;
    nextEndAt = Number.POSITIVE_INFINITY;
    for (const worker of workers) {
      if (worker.connections.length === 0 && now >= worker.startsAt) await start(worker);
      const isDue = ({ endsAt }: Held): boolean => endsAt !== undefined && endsAt <= now;
      const meetsPoison = worker.consumers.some(({ held }) =>
        held.some(one => isDue(one) && one.job.kind === 'poison'),
      );
      const reconnects = worker.isBroken && now > 0 && now % (scenario.reconnectsEvery ?? Number.NaN) === 0;
      if (meetsPoison || reconnects || scenario.kills?.includes(now)) crash(worker);
      for (const one of worker.consumers) {
        for (const held of one.held.filter(isDue)) finish(one.session, held);
        one.held = one.held.filter(held => !isDue(held));
      }
    }
    while (published < jobs.length && jobs[published]!.at <= now) publish(jobs[published++]!);
    gateway.reconcile();
    service.offerRefused();
    for (const connection of [shop, ...workers.flatMap(one => one.connections)])
      connection.flushed(connection.deliveredMark());
    await gateway.settle();
    for (const worker of workers)
      for (const { held } of worker.consumers)
        for (const one of scenario.isSerial ? held.slice(0, 1) : held) {
          one.succeeds ??= !worker.isBroken && bankAnswers(one.job);
          one.endsAt ??= now + (one.succeeds ? (one.job.endsAfter ?? takes) : failsAfter);
          nextEndAt = Math.min(nextEndAt, one.endsAt);
        }
    if (upAt > 0 && now >= upAt && fullAt === undefined) {
      const good = jobs.slice(0, published).filter(job => job.kind === 'good' && job.endedAt === undefined);
      const groups =
        new Set(good.map(job => job.headers?.customer)).size * Number(scenario.queue?.['x-group-concurrency'] ?? 1);
      const wanted = Math.min(slots, good.length, scenario.queue?.['x-group-header'] ? groups : slots);
      if (running().filter(one => one.succeeds).length >= 0.8 * wanted) fullAt = now;
    }
  }
  checkInvariants(gateway.machine('shard'));

  const good = jobs.filter(({ kind }) => kind === 'good');
  const bad = jobs.filter(({ kind }) => kind !== 'good');
  const left = (some: Job[]): number => some.filter(({ endedAt }) => endedAt === undefined).length;
  const waits = good
    .filter(job => !job.isGivenUp)
    .map(({ at, endedAt = now }) => endedAt - Math.max(at, Math.min(endedAt, upAt)));
  return {
    givenUp: good.filter(({ isGivenUp }) => isGivenUp).length,
    /** The good and the bad jobs that are still in the queue. */
    goodLeft: left(good),
    badLeft: left(bad),
    callsInOutage: calls,
    /** The time from the end of the outage until 80 % of the possible jobs run. */
    fullSpeedAfter:
      upAt === 0 || (fullAt === undefined && ended === jobs.length) ? 0 : (fullAt ?? Number.POSITIVE_INFINITY) - upAt,
    /** It counts from the end of the outage. */
    longestWait: Math.round(Math.max(0, ...waits)),
  };
}

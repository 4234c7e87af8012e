import type { Socket } from 'node:net';
import type { ConfirmChannel, ConsumeMessage } from 'amqplib';
import { expect } from 'vitest';
import { left } from '../clients/left.ts';
import { type Order, RELEASE, TAKERS, type Taker } from '../clients/takers.ts';
import { runWarren } from '../nodes/run-warren.ts';
import { RunningCluster } from '../nodes/running-cluster.ts';
import { eventually, nowMs } from '../waiting.ts';

/** The promises of the manual about settings that hold deliveries back, with real clients. */

const JOBS = 40;
const OLD_WORKER = 'old@1.1';

/** A queue with jobs, and a client that takes them. */
class Stage {
  readonly order: Order;
  readonly #taker: Taker;
  readonly #publisher: ConfirmChannel;
  queue: string;
  readonly got: string[] = [];
  /** Undefined: the client acknowledges jobs at once. */
  #acks: (() => void)[] | undefined = [];
  #emptyAnswers = 0;
  #heldByOld = 0;
  #published = 0;
  #ends: (() => unknown)[] = [];

  constructor(cluster: RunningCluster, publisher: ConfirmChannel, id: string, taker: Taker) {
    const got = (body: string, ack: () => void): void => {
      this.got.push(body);
      if (this.#acks === undefined) ack();
      else this.#acks.push(ack);
    };
    this.order = { cluster, id, got, gotNone: () => this.#emptyAnswers++ };
    this.#taker = taker;
    this.#publisher = publisher;
    this.queue = id;
  }

  async warren(...words: readonly string[]): Promise<string> {
    const { code, out, error } = await runWarren(this.order.cluster, ...words);
    expect(code, error).toBe(0);
    return out;
  }

  async rows<Row>(...words: readonly string[]): Promise<Row[]> {
    return JSON.parse(await this.warren(...words, '--json')) as Row[];
  }

  async declare(args: object | undefined): Promise<void> {
    if (this.#taker.ownQueue === undefined) await this.#publisher.assertQueue(this.queue, { arguments: args });
    else this.queue = await this.#taker.ownQueue(this.order);
  }

  async publish(count: number, headers: object = {}, body = 'job'): Promise<void> {
    for (let i = 0; i < count; i++)
      this.#publisher.sendToQueue(this.queue, Buffer.from(body), { headers, persistent: true });
    this.#published += count;
    await this.#publisher.waitForConfirms();
  }

  /** Connects a worker of an earlier release, which keeps one job unless it `fails` all. */
  async oldWorker({ fails = false } = {}) {
    const client = await this.order.cluster.connect('guest', { name: OLD_WORKER });
    const channel = await client.createChannel();
    await channel.prefetch(fails ? 2 : 1);
    const jobs: ConsumeMessage[] = [];
    await channel.consume(this.queue, message => jobs.push(message!));
    await eventually('a job for the old worker', () => jobs.length >= (fails ? 2 : 1));
    this.#heldByOld = 1;
    const end = async (how: 'close' | 'crash' = 'close'): Promise<void> => {
      this.#heldByOld = 0;
      if (how === 'close') await left(client);
      else (client.connection as unknown as { stream: Socket }).stream.destroy(new Error('crash'));
      await eventually('the end of the old worker', async () => (await this.#consumers(true)).length === 0);
    };
    return { jobs, channel, end };
  }

  async start(): Promise<void> {
    this.#ends.push(await this.#taker.start(this.order));
  }

  async end(): Promise<void> {
    for (const end of this.#ends.splice(0)) await end();
  }

  /** Waits until the client has asked for more than it gets, and has all that the queue has given it. */
  async settled(): Promise<void> {
    const answers = this.#emptyAnswers;
    await eventually('a client that waits', async () => {
      if (this.#taker.polls) return this.#emptyAnswers >= answers + 2;
      const reasons = await this.#consumers(false);
      return reasons.length > 0 && !reasons.some(reason => ['next', 'credit', 'no-credit'].includes(reason));
    });
    await eventually('the jobs that have left the queue', async () => {
      const { messageCount } = await this.#publisher.checkQueue(this.queue);
      return this.got.length + this.#heldByOld + messageCount >= this.#published;
    });
  }

  /** The client acknowledges its jobs from now on, and must get each job once. */
  async finish(): Promise<void> {
    for (const ack of this.#acks!) ack();
    this.#acks = undefined;
    await eventually('all jobs', () => this.got.length + this.#heldByOld >= this.#published);
    expect(this.got).toHaveLength(this.#published - this.#heldByOld);
  }

  /** The reasons why the old worker gets no job, or why the other consumers get none. */
  async #consumers(isOld: boolean): Promise<string[]> {
    const rows = await this.rows<{ waiting: string; client?: string; reason: string }>('queues', 'explain', this.queue);
    const own = rows.filter(row => row.waiting.startsWith('consumer') && (row.client === OLD_WORKER) === isOld);
    return own.map(({ reason }) => reason);
  }
}

interface Hold {
  readonly appliesTo?: (taker: Taker) => boolean;
  /** The manual says that these clients get all jobs nevertheless. */
  readonly exempts?: (taker: Taker) => boolean;
  readonly declared?: object;
  readonly policy?: (id: string) => object;
  readonly headers?: object;
  /** Runs before the jobs are published, and after that. `begin` may return a function that ends the hold. */
  readonly before?: (stage: Stage) => Promise<unknown>;
  readonly begin?: (stage: Stage) => Promise<unknown>;
  /** The number of jobs that a client gets which acknowledges none. */
  readonly least?: number;
  readonly most: number | ((got: readonly string[]) => number);
  /** More jobs are due after this time. */
  readonly lastsMs?: number;
  /** Ends the hold, if `begin` returns no function that does. Undefined: acknowledgements end it. */
  readonly lift?: (stage: Stage) => Promise<unknown>;
  /** Nothing ends the hold. */
  readonly isLasting?: boolean;
}

const isDeclared = ({ role }: Taker): boolean => role !== 'device';
const keeps = ({ keepsNone }: Taker): boolean => keepsNone !== true;
const hasNoRelease = ({ role }: Taker): boolean => role !== 'worker';
const clearPolicy = (stage: Stage) => stage.warren('policies', 'clear', stage.order.id, '--yes');
const setLimit = (stage: Stage, ...flags: string[]) => stage.warren('shared-limits', 'set', stage.order.id, ...flags);
const releases = (stage: Stage, ...words: string[]) => stage.warren('queues', 'releases', stage.queue, ...words);

const GROUP = { declared: { 'x-group-header': 'account' }, headers: { account: 'one' } };
const AT_ONCE: Hold = {
  appliesTo: keeps,
  policy: id => ({ 'shared-limit': id }),
  begin: stage => setLimit(stage, '--at-once', '2'),
  least: 2,
  most: 2,
};

export const HOLDS: Readonly<Record<string, Hold>> = {
  'a paused queue delivers nothing': {
    begin: stage => stage.warren('queues', 'pause', stage.queue),
    most: 0,
    lift: stage => stage.warren('queues', 'resume', stage.queue),
  },
  'a queue with a rate delivers its burst': {
    policy: () => ({ 'rate-limit': 0.01, 'rate-burst': 3 }),
    least: 3,
    most: 3,
    lastsMs: 100_000,
    lift: clearPolicy,
  },
  'a group with a rate has one job': {
    ...GROUP,
    appliesTo: isDeclared,
    declared: { ...GROUP.declared, 'x-group-concurrency': 10 },
    policy: () => ({ 'group-rate-limit': 0.01 }),
    least: 1,
    most: 1,
    lastsMs: 100_000,
    lift: clearPolicy,
  },
  'one job of a group is delivered at a time': {
    ...GROUP,
    appliesTo: taker => isDeclared(taker) && keeps(taker),
    least: 1,
    most: 1,
  },
  'a queue delivers nothing while its shared limit does not exist': {
    policy: id => ({ 'shared-limit': id }),
    most: 0,
    lift: stage => setLimit(stage, '--per-second', '1000'),
  },
  'clients have as many jobs as a shared limit allows': AT_ONCE,
  'the parts of a queue share its limit': {
    ...AT_ONCE,
    appliesTo: taker => isDeclared(taker) && keeps(taker),
    declared: { 'x-parts': 2 },
  },
  'a queue with an open circuit delivers nothing between its probes': {
    policy: () => ({ 'circuit-breaker': 2 }),
    async begin(stage) {
      const { jobs, channel, end } = await stage.oldWorker({ fails: true });
      channel.nack(jobs[1]!, true);
      await eventually('the first probe', () => jobs.length > 2);
      await end();
    },
    most: 0,
    lastsMs: 5_000,
    lift: clearPolicy,
  },
  'a stopped release gets no job': {
    exempts: hasNoRelease,
    policy: () => ({ 'release-start': 5 }),
    begin: stage => releases(stage, RELEASE, '--none'),
    most: 0,
    lift: stage => releases(stage, RELEASE, '--all'),
  },
  'a new release gets its share while an earlier one is connected': {
    // The consumer of an MQTT session is exclusive.
    appliesTo: isDeclared,
    exempts: hasNoRelease,
    policy: () => ({ 'release-start': 5 }),
    begin: async stage => (await stage.oldWorker()).end,
    most: JOBS * 0.05,
    lastsMs: 30_000,
  },
  'a job waits for the release that it needs': {
    exempts: ({ role }) => role === 'passer',
    headers: { 'x-needs-release': '1.3' },
    most: 0,
    lift: stage => releases(stage, '1.3', '--forget'),
  },
  'only the single active consumer gets jobs': {
    appliesTo: taker => isDeclared(taker) && taker !== TAKERS.get,
    declared: { 'x-single-active-consumer': true },
    begin: async stage => (await stage.oldWorker()).end,
    most: 0,
  },
  'a job that has crashed two workers has its last attempt alone': {
    appliesTo: keeps,
    policy: () => ({ 'delivery-limit': 2 }),
    async before(stage) {
      await stage.publish(1, {}, 'suspect');
      for (let i = 0; i < 2; i++) await (await stage.oldWorker()).end('crash');
    },
    least: 1,
    most: got => (got.includes('suspect') ? 1 : JOBS),
  },
  'a suspended client gets no job': {
    // A client of STOMP has no name, so the order would also suspend those of other draws.
    appliesTo: taker => taker.role === 'worker' && taker !== TAKERS.STOMP,
    async before(stage) {
      await stage.start();
      await stage.settled();
      const rows = await stage.rows<{ id: string; clientName?: string }>('connections', 'list');
      const { id } = rows.find(({ clientName }) => clientName?.startsWith(stage.order.id))!;
      await stage.warren('connections', 'close', id, '--rest', '1h');
      await stage.end();
    },
    most: 0,
    isLasting: true,
  },
};

export type Draw = readonly [promise: string, way: keyof typeof TAKERS];

export const ALL_DRAWS: readonly Draw[] = Object.entries(HOLDS).flatMap(([promise, { appliesTo }]) =>
  Object.entries<Taker>(TAKERS).flatMap(([way, taker]): Draw[] =>
    appliesTo?.(taker) === false ? [] : [[promise, way as Draw[1]]],
  ),
);

export const startForDraws = (nodes: number): Promise<RunningCluster> =>
  RunningCluster.start(nodes, { push: { hosts: ['127.0.0.1'] } });

let draws = 0;

/** The client gets no more jobs than the manual promises, and all of them when the hold has ended. */
export async function checkDraw(cluster: RunningCluster, [promise, way]: Draw): Promise<void> {
  const [hold, taker, id] = [HOLDS[promise]!, TAKERS[way] as Taker, `held-${++draws}-jobs`];
  const publisher = await cluster.connect('guest');
  const stage = new Stage(cluster, await publisher.createConfirmChannel(), id, taker);
  const sinceMs = nowMs();
  if (hold.policy)
    await stage.warren('policies', 'set', id, id, JSON.stringify(hold.policy(id)), '--apply-to', 'queues');
  await stage.declare(hold.declared);
  await hold.before?.(stage);
  await stage.publish(JOBS, hold.headers);
  const lift = await hold.begin?.(stage);
  await stage.start();
  try {
    if (hold.exempts?.(taker) !== true) {
      await eventually('the jobs that are allowed', () => stage.got.length >= (hold.least ?? 0));
      await stage.settled();
      const most = typeof hold.most === 'number' ? hold.most : hold.most(stage.got);
      if (nowMs() < sinceMs + (hold.lastsMs ?? Number.POSITIVE_INFINITY))
        expect(stage.got.length).toBeLessThanOrEqual(most);
      if (hold.isLasting) return;
      await (typeof lift === 'function' ? lift() : hold.lift?.(stage));
    }
    await stage.finish();
  } finally {
    await stage.end();
    await left(publisher);
  }
}

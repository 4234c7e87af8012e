import type { Result } from '../../../src/broker/port/broker.ts';
import { decodeFormation } from '../../../src/cluster/metadata/formation.ts';
import { type Random, SeededRandom } from '../../../src/lib/random.ts';
import { withFewEntries } from './disasters.ts';
import { Operator, SITE, untilFollowed } from './operator.ts';
import { ShellClient, ShellCluster } from './shell-cluster.ts';
import { pick } from './workload/worker.ts';

const PAYMENTS = 'payments';
const JOBS = 'jobs';
const PUBLISH_MS = 60;
const STEPS_MAX = 14;
/** The operator gives up on a command after this time. */
const TIMEOUT_MS = 90_000;

export interface SwitchoverReport {
  readonly seed: number;
  readonly violation: string | undefined;
  /** What the operator and the faults have done. */
  readonly story: readonly string[];
  readonly confirmed: number;
}

/** Two of three seeds draw a switchover, the third one a return to an earlier time. */
export async function runSwitchover(seed: number): Promise<SwitchoverReport> {
  const random = new SeededRandom(seed).fork('operator');
  const isEarlier = seed % 3 === 0;
  const cluster = await ShellCluster.formed({
    seed,
    change: options => ({
      ...(seed % 2 === 0 ? withFewEntries(options) : options),
      standbyBehindMs: isEarlier ? 600_000 : 0,
    }),
  });
  const client = await cluster.client('node-0');
  for (const queue of [PAYMENTS, JOBS]) await client.declare(queue);
  cluster.follow(SITE);
  await untilFollowed(cluster);
  const run = new Run(cluster, random);
  const violation = await (isEarlier ? run.returnToEarlierTime() : run.switchAsPlanned()).catch(
    (error: Error) => error.message,
  );
  return { seed, violation, story: run.story, confirmed: run.confirms.length };
}

interface Confirm {
  readonly body: string;
  readonly isOfStandby: boolean;
  readonly wallMs: number;
}

class Run {
  readonly story: string[] = [];
  readonly confirms: Confirm[] = [];
  readonly #cluster: ShellCluster;
  readonly #random: Random;
  readonly #operator: Operator;
  #isWorking = true;
  /** Whether the operator has stopped the standby, so that no supervisor starts a node. */
  #isStopped = false;
  #sent = 0;

  constructor(cluster: ShellCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.#operator = new Operator(cluster);
    for (const name of [...cluster.names, SITE]) this.#work(name, undefined);
  }

  /**
   * Commands are repeated, mistyped, interrupted and cancelled, while nodes restart and the line breaks. The two sites must never confirm at
   * the same time, one of them must serve in the end, and it must have every confirmed message.
   */
  async switchAsPlanned(): Promise<string | undefined> {
    const { world } = this.#cluster;
    for (let steps = this.#random.integer(3, STEPS_MAX); steps > 0; steps--) {
      await this.#step();
      await this.#wait();
    }
    this.#operator.healLine();
    for (let tries = 0; !this.#serves(SITE); tries++) {
      if (tries === 10) return 'no site has come back';
      this.#startAll();
      await world.run(3_000);
      const isHeld = this.#askable().some(name => this.#cluster.node(name).cluster!.standbys.clients.areHeld);
      if (!isHeld && this.#operator.primary.every(name => this.#serves(name)) && this.#random.next() < 0.3) break;
      await this.#ask('planned, forced', at => this.#operator.planned(at, { waitMs: 1_000, isForced: true }));
    }
    await world.run(2_000);
    const first = this.confirms.find(({ isOfStandby }) => isOfStandby)?.wallMs ?? Number.POSITIVE_INFINITY;
    const late = this.confirms.filter(({ isOfStandby, wallMs }) => !isOfStandby && wallMs >= first);
    if (late.length > 0) return `both sites have confirmed: the primary ${late.length} messages after the standby`;
    if (this.#serves(SITE)) {
      this.#startAll();
      await world.until('the primary has ended', () => this.#operator.primary.every(name => this.#isDown(name)));
    }
    return this.#lost(await this.#read(this.#serves(SITE) ? SITE : 'node-0'), this.confirms);
  }

  /**
   * The cluster grows, and then its standby returns to a time before that, with interruptions. It must have all messages up to the time that
   * the command names, and none of the discarded time, also when it has grown again.
   */
  async returnToEarlierTime(): Promise<string | undefined> {
    const cluster = this.#cluster;
    const { world } = cluster;
    await world.run(this.#random.integer(500, 2_000));
    await untilFollowed(cluster);
    const untilMs = cluster.node(SITE).cluster!.standbys.follower!.state().upToMs!;
    await this.#grow(['node-3']);
    const client = await cluster.client('node-3');
    for (let i = 0; i < 8; i++) {
      await client.declare(`later-${i}`);
      client.publish(`later-${i}`, 'of the discarded time');
    }
    await world.until('they are confirmed', () => client.unanswered === 0);
    await untilFollowed(cluster);
    this.#isWorking = false;
    for (const name of [...cluster.names, SITE]) cluster.kill(name);
    for (let times = this.#random.integer(0, 3); times > 0; times--) {
      const afterMs = this.#random.integer(0, 90);
      this.story.push(`take-over, interrupted after ${afterMs} ms`);
      await cluster.interruptFailover(SITE, afterMs, untilMs);
    }
    if (decodeFormation(cluster.diskOf(SITE).formation!)?.isStandby) await cluster.failOver(SITE, untilMs);
    cluster.start(SITE);
    await world.run(this.#random.integer(0, 150));
    cluster.kill(SITE);
    cluster.start(SITE);
    await world.until('the standby serves', () => this.#serves(SITE));
    await this.#grow(['madrid-2', 'madrid-3', 'madrid-4']);
    const { replicas } = cluster.node(SITE).cluster!;
    const { topology, shards } = replicas.metadata.machine;
    const used = [PAYMENTS, JOBS].map(queue => cluster.homeOf(queue));
    if (topology.queue('/', 'later-0') !== undefined) return 'a queue of the discarded time is there';
    const haunted = cluster
      .running()
      .flatMap(node =>
        shards.groups.filter(
          group => !used.includes(group) && node.cluster?.replicas.shard(group)?.machine.messageCounts.ready,
        ),
      );
    if (haunted.length > 0) return `shard ${haunted[0]} has messages of the discarded time`;
    return this.#lost(
      await this.#read(SITE),
      this.confirms.filter(({ wallMs }) => wallMs < untilMs),
    );
  }

  async #step(): Promise<void> {
    const cluster = this.#cluster;
    const random = this.#random;
    const operator = this.#operator;
    const draw = random.next();
    if (draw < 0.45 || this.story.length === 0) {
      const goneMs = cluster.world.nowMs + (random.next() < 0.25 ? random.integer(0, 2_000) : TIMEOUT_MS);
      const request = {
        name: random.next() < 0.15 ? 'madird' : SITE,
        waitMs: pick(random, [0, 2_000, 60_000]),
        isForced: random.next() < 0.5,
        hasGone: () => cluster.world.nowMs > goneMs,
      };
      const at = pick(random, this.#askable());
      if (at === undefined) return;
      this.story.push(`planned ${request.name} at ${at}`);
      void operator.planned(at, request).then(done => this.story.push(`answer: ${textOf(done)}`));
    } else if (draw < 0.7) {
      const name = random.next() < 0.4 ? SITE : pick(random, operator.primary);
      this.story.push(`restart ${name}`);
      if (!this.#isDown(name)) cluster.kill(name, pick(random, ['process', 'power'] as const));
      cluster.world.schedule(
        random.integer(0, 4_000),
        () => this.#isDown(name) && !this.#isStopped && cluster.start(name),
      );
    } else if (draw < 0.85) {
      this.story.push('the line breaks');
      operator.cutLine(random.integer(100, 3_000));
    } else if (draw < 0.92) {
      this.story.push('the line works');
      operator.healLine();
    } else await this.#cancel();
  }

  /** As the manual says: the standby serves no clients, is stopped first, and starts again with an empty data directory. */
  async #cancel(): Promise<void> {
    const cluster = this.#cluster;
    if (decodeFormation(cluster.diskOf(SITE).formation ?? Uint8Array.of(0))?.isStandby !== true) return;
    this.#isStopped = true;
    if (!this.#isDown(SITE)) cluster.kill(SITE);
    let isCancelled = false;
    while (!isCancelled && this.#operator.primary.every(name => cluster.diskOf(name).superseded === undefined)) {
      for (const name of this.#operator.primary) if (this.#isDown(name)) cluster.start(name);
      await cluster.world.run(1_000);
      isCancelled = await this.#ask('cancel', at => this.#operator.cancel(at));
    }
    if (isCancelled) cluster.replaceDisk(SITE);
    this.#isStopped = false;
    this.#startAll();
  }

  /** Waits for a while, or until a step of the protocol, so that the next command or fault hits it. */
  async #wait(): Promise<void> {
    const cluster = this.#cluster;
    const switchover = () => cluster.leaderOf()?.cluster?.replicas.metadata.machine.switchovers.current;
    const standby = cluster.node(SITE);
    const { formation } = cluster.diskOf(SITE);
    const isReached = pick(this.#random, [
      () => false,
      () => switchover() !== undefined,
      () => (switchover()?.sealedAt ?? 0) > 0,
      () =>
        standby.cluster?.standbys.follower?.hasRecoveryPointFrom(switchover()?.sealedAt || Number.POSITIVE_INFINITY) ===
        true,
      () => standby.life.isOver,
      () => cluster.diskOf(SITE).formation !== formation,
    ]);
    const endMs = cluster.world.nowMs + (this.#random.next() < 0.1 ? 25_000 : this.#random.integer(0, 5_000));
    await cluster.world.until('the next step', () => isReached() || cluster.world.nowMs >= endMs);
    await cluster.world.run(this.#random.next() < 0.5 ? 0 : this.#random.integer(0, 250));
  }

  /** Runs a command on a node of the primary until it answers or ends. Returns whether it succeeded. */
  async #ask(what: string, command: (at: string) => Promise<Result<unknown>>): Promise<boolean> {
    const at = pick(this.#random, this.#askable());
    if (at === undefined) return false;
    const { life } = this.#cluster.node(at);
    let answer: Result<unknown> | undefined;
    void command(at).then(done => (answer = done));
    await this.#cluster.world.until(`an answer to ${what}`, () => answer !== undefined || life.isOver, TIMEOUT_MS);
    this.story.push(`${what} at ${at}: ${answer ? textOf(answer) : 'the node has ended'}`);
    return answer?.ok === true;
  }

  /** Gives each incarnation of the node a client, and another one after a switchover that has ended. */
  #work(name: string, served: unknown): void {
    if (!this.#isWorking) return;
    const node = this.#cluster.node(name);
    const service = node.cluster?.standbys.refusal === undefined ? node.broker.service : undefined;
    if (service !== undefined && service !== served && !node.life.isOver)
      void ShellClient.connect(this.#cluster, node).then(client => this.#use(client));
    this.#cluster.world.schedule(PUBLISH_MS, () => this.#work(name, service));
  }

  /** The client publishes whenever its node lets it, and works on jobs. */
  #use(client: ShellClient): void {
    const { world } = this.#cluster;
    const { name, clock, life } = client.node;
    const bodies = new Map<number, string>();
    client.onDecided = number => {
      const body = bodies.get(number);
      if (body !== undefined && client.confirmedNumbers.has(number))
        this.confirms.push({ body, isOfStandby: name === SITE, wallMs: clock.wallMs() });
    };
    client.onDelivery = job =>
      world.schedule(this.#random.integer(0, 1_000), () => client.closedReason ?? client.settle(job), life);
    const consumer = {
      consumer: 1,
      tag: '',
      autoAck: false,
      exclusive: false,
      arguments: new Map(),
      window: undefined,
    };
    void client.session.consume({ queue: JOBS, ...consumer });
    const publish = (): void => {
      if (!this.#isWorking || client.closedReason !== undefined) return;
      world.schedule(PUBLISH_MS, publish, life);
      if (!client.connection.mayPublish) return;
      const body = String(this.#sent++);
      if (this.#sent % 20 === 0) client.publish(JOBS, body);
      else bodies.set(Number(client.publish(PAYMENTS, body)), body);
    };
    publish();
  }

  /** Adds nodes, and waits until the cluster has a fourth shard. */
  async #grow(names: readonly string[]): Promise<void> {
    const cluster = this.#cluster;
    for (const name of names) cluster.grow(name);
    const groups = () => cluster.leaderOf()?.cluster?.replicas.metadata.machine.shards.groups ?? [];
    const isGrown = () => groups().length > 3 && groups().every(group => cluster.leaderOf(group) !== undefined);
    await cluster.world.until('the cluster has a new shard', isGrown, 300_000);
    await cluster.allReady();
  }

  async #read(name: string): Promise<ReadonlySet<string>> {
    this.#isWorking = false;
    await this.#cluster.world.run(500);
    const reader = await this.#cluster.client(name);
    const count = Number(await reader.count(PAYMENTS));
    await reader.consume(PAYMENTS, 1);
    await this.#cluster.world.until('all payments are read', () => reader.received.length >= count);
    return new Set(reader.bodies);
  }

  #lost(found: ReadonlySet<string>, confirms: readonly Confirm[]): string | undefined {
    const lost = confirms.filter(({ body }) => !found.has(body));
    return lost.length > 0 ? `${lost.length} of ${confirms.length} confirmed messages are lost` : undefined;
  }

  #startAll(): void {
    for (const name of [...this.#operator.primary, SITE]) if (this.#isDown(name)) this.#cluster.start(name);
  }

  #askable(): string[] {
    return this.#operator.primary.filter(name => !this.#isDown(name) && this.#cluster.node(name).cluster?.nodeSession);
  }

  #isDown(name: string): boolean {
    return this.#cluster.node(name).life.isOver;
  }

  #serves(name: string): boolean {
    return !this.#isDown(name) && this.#cluster.node(name).isReady;
  }
}

const textOf = (result: Result<unknown>): string => (result.ok ? 'done' : JSON.stringify(result.error).slice(0, 110));

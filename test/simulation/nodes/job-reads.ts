import { messageStatus } from '../../../src/broker/operators/message-status.ts';
import { type Random, SeededRandom } from '../../../src/lib/random.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import type { MessageStatus } from '../../../src/queue/commands/message-status.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { type Received, ShellClient, ShellCluster } from './shell-cluster.ts';
import { pick } from './workload/worker.ts';

/**
 * Clients of all nodes publish, acknowledge and read jobs, while leaders change, nodes freeze, fail or are cut off, and an operator recovers
 * the cluster. A job only moves forward: unknown, stored, done, forgotten. Each answer must lie between what was known when the read began,
 * and what had been asked for when it ended.
 */

const QUEUE = 'jobs';
const TRACK_MS = 8_000;
/** The time of a shard can be behind the time of day (R28). */
const SLACK_MS = 6_000;
const STEP_MS = 40;
const FAULTS = 7;
const [UNKNOWN, STORED, DONE, FORGOTTEN] = [0, 1, 2, 3];

interface Job {
  readonly id: string;
  /** The stage that a confirm or an answer has shown. */
  known: number;
  /** When its first acknowledgement was sent. */
  acknowledgedMs: number;
}

interface Client {
  readonly shell: ShellClient;
  readonly published: Map<number, Job>;
}

class ReadRun {
  readonly #cluster: ShellCluster;
  readonly #random: Random;
  readonly #jobs: Job[] = [];
  readonly #clients = new Map<string, Client | 'connecting'>();
  /** The time from which a node has no majority. */
  readonly #cutOffMs = new Map<string, number>();
  /** In a quiet time, clients only read, so records expire without entries in the log. */
  #quietUntilMs = 0;
  readonly counts = { answers: 0, afterOwn: 0, forgotten: 0, unanswered: 0 };
  violation: string | undefined;

  constructor(cluster: ShellCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
  }

  async whole(): Promise<void> {
    const cluster = this.#cluster;
    await (await cluster.client('node-0')).declare(QUEUE, {
      arguments: table({ 'x-track': text(`${TRACK_MS / 1_000}s`) }),
    });
    this.#step();
    for (let i = 0; i < FAULTS && this.violation === undefined; i++) await this.#fault();
    await this.#recover();
    const { answers } = this.counts;
    await cluster.world.until('reads are answered', () => this.counts.answers > answers + 100);
  }

  #step(): void {
    const { world } = this.#cluster;
    for (const { name, life, isReady } of this.#cluster.running()) {
      const client = this.#clients.get(name);
      if (life.isPaused || client === 'connecting') continue;
      if (client !== undefined && isAlive(client)) this.#act(client);
      else if (isReady) void this.#connect(name);
    }
    world.schedule(this.#random.integer(1, 2 * STEP_MS), () => this.#step());
  }

  async #connect(name: string): Promise<void> {
    this.#clients.set(name, 'connecting');
    const node = this.#cluster.node(name);
    const shell = await ShellClient.connect(this.#cluster, node).catch(() => undefined);
    if (shell === undefined) return void this.#clients.delete(name);
    const client = { shell, published: new Map<number, Job>() };
    this.#clients.set(name, client);
    shell.onDecided = number => {
      const job = client.published.get(number)!;
      if (shell.confirmedNumbers.has(number)) job.known = Math.max(job.known, STORED);
    };
    const request = { queue: QUEUE, consumer: 1, tag: '', autoAck: false, exclusive: false, arguments: new Map() };
    await shell.session.consume({ ...request, window: 5 });
  }

  #act(client: Client): void {
    const draw = this.#cluster.world.nowMs < this.#quietUntilMs ? 1 : this.#random.next();
    if (draw < 0.08 && client.shell.connection.mayPublish) this.#publish(client);
    else if (draw < 0.2 && client.shell.received.length > 0) this.#acknowledge(client, client.shell.received.shift()!);
    else if (this.#jobs.length > 0) {
      const job = pick(this.#random, this.#jobs.slice(-pick(this.#random, [2, 10, 100])));
      void this.#read(client, job, UNKNOWN);
    }
  }

  #publish(client: Client): void {
    const job = { id: String(this.#jobs.length), known: UNKNOWN, acknowledgedMs: Number.POSITIVE_INFINITY };
    this.#jobs.push(job);
    const number = client.shell.publish(QUEUE, job.id, '', { properties: encodeProperties({ messageId: job.id }) });
    if (typeof number !== 'number') return;
    client.published.set(number, job);
    void this.#read(client, job, STORED);
  }

  #acknowledge(client: Client, received: Received): void {
    const job = this.#jobs[Number(received.body)]!;
    job.acknowledgedMs = Math.min(job.acknowledgedMs, this.#cluster.world.nowMs);
    client.shell.settle(received);
    void this.#read(client, job, DONE);
  }

  /** `own`: the stage to which the client has just sent the job. */
  async #read({ shell }: Client, job: Job, own: number): Promise<void> {
    const { world } = this.#cluster;
    const [beganMs, least] = [world.nowMs, Math.max(own, job.known)];
    const status = await messageStatus(shell.gateway, shell.gateway.topology.queue('/', QUEUE)!, job.id, false);
    if (status === undefined) return void this.counts.unanswered++;
    const stage = stageOf(status, least >= STORED && job.acknowledgedMs + TRACK_MS - SLACK_MS <= world.nowMs);
    const wrong = (what: string): void => {
      this.violation ??= `${world.nowMs.toFixed(0)} ms: ${shell.node.name} says that job ${job.id} is ${status.state}, ${what}`;
    };
    if (stage < least) wrong(`but it had reached stage ${least} ${own === least ? 'by this client' : 'before'}`);
    if (stage === DONE && job.acknowledgedMs > world.nowMs) wrong('but it was not acknowledged');
    if (stage === DONE && status.atMs + TRACK_MS + SLACK_MS < shell.node.clock.wallMs() - (world.nowMs - beganMs))
      wrong('but that state has expired');
    if (beganMs >= (this.#cutOffMs.get(shell.node.name) ?? Number.POSITIVE_INFINITY)) wrong('without a majority');
    job.known = Math.max(job.known, stage);
    this.counts.answers++;
    if (own > UNKNOWN) this.counts.afterOwn++;
    if (stage === FORGOTTEN) this.counts.forgotten++;
  }

  async #fault(): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random];
    const { world } = cluster;
    await world.run(random.integer(500, 4_000));
    const shard = cluster.homeOf(QUEUE);
    const leader = cluster.leaderOf(shard);
    const { name, life } = (random.next() < 0.7 && leader) || cluster.node(pick(random, cluster.names));
    const kind = pick(random, ['handover', 'handover', 'partition', 'partition', 'freeze', 'kill', 'quiet'] as const);
    if (kind === 'handover' && leader !== undefined)
      leader.cluster!.replicas.shard(shard)!.driver.raft.transferLeadership(cluster.idOf(pick(random, cluster.names)));
    if (kind === 'partition') {
      cluster.isolate(name, random.integer(1, 4_000));
      this.#cutOffMs.set(name, world.nowMs);
    }
    if (kind === 'freeze') world.pause(life);
    if (kind === 'kill') cluster.kill(name, pick(random, ['process', 'power'] as const));
    if (kind === 'quiet') this.#quietUntilMs = world.nowMs + 2 * (TRACK_MS + SLACK_MS);
    await world.run(Math.max(this.#quietUntilMs - world.nowMs, random.integer(100, 6_000)));
    if (kind === 'freeze') world.resume(life);
    this.#cutOffMs.clear();
    cluster.healAll();
    for (const one of cluster.names) if (cluster.node(one).life.isOver) this.#start(one);
    await cluster.allReady();
  }

  /** One node continues the cluster alone. The end of its log may be lost, so earlier answers bind it no longer. */
  async #recover(): Promise<void> {
    const cluster = this.#cluster;
    const survivor = pick(this.#random, cluster.names);
    for (const name of cluster.names) cluster.kill(name);
    await cluster.recover(survivor);
    for (const job of this.#jobs) job.known = UNKNOWN;
    this.#start(survivor);
    await cluster.allReady();
  }

  #start(name: string): void {
    this.#clients.delete(name);
    this.#cluster.start(name);
  }
}

const isAlive = ({ shell }: Client): boolean => shell.closedReason === undefined && !shell.node.life.isOver;

function stageOf({ state }: MessageStatus, mayBeForgotten: boolean): number {
  if (state === 'unknown') return mayBeForgotten ? FORGOTTEN : UNKNOWN;
  return state === 'done' ? DONE : STORED;
}

export async function runJobReads(seed: number) {
  const run = new ReadRun(await ShellCluster.formed({ seed }), new SeededRandom(seed).fork('reads'));
  await run.whole().catch((error: Error) => {
    run.violation ??= error.stack;
  });
  return { seed, violation: run.violation, ...run.counts };
}

import { type Random, SeededRandom } from '../../../src/lib/random.ts';
import { isReadError } from '../../../src/storage/files/read-bytes.ts';
import { addReadFaults } from '../../harness/storage/read-faults.ts';
import { withFewEntries } from './disasters.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';
import { pick } from './workload/worker.ts';

const QUEUES = ['a', 'b'];
/** Its messages are taken at once, so that files are recycled. */
const PASSING = 'passing';
const ROUNDS = 2;
const SEGMENT_BYTES = 24 * 1024;
const RESTART_MS = 500;
/** A node gives up one group after the other, each after half a minute. Five nodes have six groups. */
const REPAIR_MS_MAX = 240_000;

export interface ReadErrorReport {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly nodes: number;
  readonly confirmed: number;
  readonly readErrors: number;
  /** Starts that have ended with a read error. */
  readonly refusedStarts: number;
  readonly replacedDisks: number;
}

/** Returns false if the start has ended with a read error. */
export function tryStart(cluster: ShellCluster, name: string): boolean {
  try {
    cluster.start(name);
    return true;
  } catch (error) {
    if (!isReadError(error)) throw error;
    return false;
  }
}

/**
 * A cluster of one, three or five nodes whose disks fail to read: any number of them for a while, and one at a time for good. The errors
 * meet starts, often while the other node with the newest messages is down, and deliveries. An operator only starts nodes again, and
 * replaces a disk that fails for good if its node cannot start. Every confirmed message must be delivered at the end.
 */
export async function runReadErrors(seed: number): Promise<ReadErrorReport> {
  const run = new ReadErrorRun(seed);
  const violation = await run.perform().then(
    () => undefined,
    (error: Error) => `${error.message}; ${run.cluster.log.slice(-3).join('; ')}`.slice(0, 800),
  );
  return { seed, violation, ...run.counts() };
}

class ReadErrorRun {
  readonly cluster: ShellCluster;
  readonly #random: Random;
  readonly #confirmed = new Set<string>();
  /** The node whose disk fails for good. */
  #broken: string | undefined;
  #published = 0;
  #replacedDisks = 0;
  #refusedStarts = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed).fork('read-errors');
    const nodes = pick(this.#random, [1, 1, 3, 3, 3, 3, 3, 5]);
    this.cluster = new ShellCluster({ seed, nodes, ...(this.#random.next() < 0.6 && { change: withFewEntries }) });
  }

  counts(): Omit<ReadErrorReport, 'seed' | 'violation'> {
    const { names } = this.cluster;
    return {
      nodes: names.length,
      confirmed: this.#confirmed.size,
      readErrors: names.reduce((sum, name) => sum + this.cluster.diskOf(name).files.readErrors, 0),
      refusedStarts: this.#refusedStarts,
      replacedDisks: this.#replacedDisks,
    };
  }

  async perform(): Promise<void> {
    const { cluster } = this;
    for (const name of cluster.names) this.#newDisk(name);
    for (const name of cluster.names) cluster.start(name);
    await cluster.allReady();
    const client = await cluster.client('node-0');
    for (const queue of [...QUEUES, PASSING]) await client.declare(queue);
    if (cluster.names.length > 1 && this.#random.next() < 0.6) this.#broken = pick(this.#random, cluster.names);
    for (let round = 0; round < ROUNDS; round++) await this.#round();
    await this.#takeAll();
  }

  #newDisk(name: string): void {
    this.cluster.replaceDisk(name).segmentBytesMax = SEGMENT_BYTES;
  }

  /** Some nodes have the newest messages. All or some stop, and start again with read errors. */
  async #round(): Promise<void> {
    const random = this.#random;
    const { names, world } = this.cluster;
    const loss = () => pick(random, ['process', 'power'] as const);
    await this.#publish(random.integer(5, 40));
    const absent = names.length > 1 && random.next() < 0.7 ? pick(random, names) : undefined;
    if (absent !== undefined) this.#kill(absent, loss());
    await this.#publish(random.integer(1, 8));
    const others = names.filter(name => name !== absent);
    const failing = new Set([pick(random, others), ...names.filter(() => random.next() < 0.25)]);
    if (this.#broken !== undefined) failing.add(this.#broken);
    const areAllDown = random.next() < 0.7;
    for (const name of names) if (areAllDown || failing.has(name)) this.#kill(name, loss());
    for (const name of failing) addReadFaults(this.cluster.diskOf(name).files, random);
    const late = random.next() < 0.5 ? others.findLast(name => !failing.has(name)) : undefined;
    for (const name of names) if (name !== late && this.#isDown(name)) this.#start(name);
    await world.run(random.integer(500, 6_000));
    this.#endPassingFaults();
    await this.#operate('all replicas are whole again', () => this.#isWhole());
  }

  async #publish(count: number): Promise<void> {
    const { world } = this.cluster;
    const bodies = new Map<unknown, string>();
    const client = await this.#client();
    const isOver = (): boolean => client.node.life.isOver || client.closedReason !== undefined;
    client.onDecided = number => {
      if (client.confirmedNumbers.has(number) && bodies.has(number)) this.#confirmed.add(bodies.get(number)!);
    };
    const consuming = client.session.consume({ ...CONSUMER, queue: PASSING, consumer: 1, autoAck: true });
    consuming.catch(() => {});
    for (let left = count; left > 0 && !isOver(); left--) {
      if (!client.connection.mayPublish)
        await this.#operate('publishes are allowed', () => isOver() || client.connection.mayPublish);
      if (isOver()) return;
      const queue = pick(this.#random, [...QUEUES, PASSING]);
      const padding = '.'.repeat(this.#random.integer(0, pick(this.#random, [100, 2_000, 14_000])));
      const id = `${this.#published++}`;
      const number = client.publish(queue, `${id} ${padding}`);
      if (queue !== PASSING) bodies.set(number, id);
      await world.run(this.#random.integer(0, 8));
    }
    const endMs = world.nowMs + 3_000;
    await world.until('answers', () => isOver() || client.unanswered === 0 || world.nowMs > endMs);
  }

  /** Restarts all nodes, so that messages come from the disks, which fail again meanwhile. */
  async #takeAll(): Promise<void> {
    const { names, world } = this.cluster;
    for (const name of names) this.#kill(name, 'process');
    // The other nodes have the data of the disk that fails for good, and start without it.
    await this.#operate('all nodes have started again', () => this.#isWhole());
    const failing = names.filter(name => name === this.#broken || this.#random.next() < 0.7);
    for (const name of failing) addReadFaults(this.cluster.diskOf(name).files, this.#random);
    world.schedule(this.#random.integer(100, 4_000), () => this.#endPassingFaults());
    const missing = new Set(this.#confirmed);
    for (let clients = 10; clients > 0 && missing.size > 0; clients--) {
      const client = await this.#client();
      client.onDelivery = received => {
        missing.delete(received.body.split(' ')[0]!);
        client.settle(received);
      };
      for (const [consumer, queue] of QUEUES.entries())
        client.session.consume({ ...CONSUMER, queue, consumer, autoAck: false }).catch(() => {});
      const isOver = (): boolean => missing.size === 0 || client.node.life.isOver || client.closedReason !== undefined;
      await this.#operate(() => `confirmed messages are delivered: ${[...missing].slice(0, 5)}`, isOver);
    }
    if (missing.size > 0) throw new Error(`confirmed messages are not delivered: ${[...missing].slice(0, 5)}`);
  }

  async #client(): Promise<ShellClient> {
    const ready = () => this.cluster.running().filter(({ isReady }) => isReady);
    const endMs = this.cluster.world.nowMs + 3_000;
    await this.cluster.world.until(
      'a moment',
      () => ready().length > 0 || this.cluster.running().length === 0 || this.cluster.world.nowMs > endMs,
    );
    await this.#operate('a node serves clients', () => ready().length > 0);
    return this.cluster.client(pick(this.#random, ready()).name);
  }

  /** The disks work again, except for the broken one. */
  #endPassingFaults(): void {
    for (const name of this.cluster.names.filter(one => one !== this.#broken)) {
      this.cluster.diskOf(name).files.endReadFaults();
    }
  }

  #isWhole(): boolean {
    const { names } = this.cluster;
    const running = this.cluster.running();
    const areWhole = running.every(({ isReady, cluster }) => isReady && cluster!.replicas.problems().size === 0);
    return running.length === names.length && areWhole && (names.length === 1 || this.cluster.isRedundant);
  }

  #isDown(name: string): boolean {
    return this.cluster.node(name).life.isOver;
  }

  #kill(name: string, loss: 'process' | 'power'): void {
    if (!this.#isDown(name)) this.cluster.kill(name, loss);
  }

  #start(name: string): boolean {
    const hasStarted = tryStart(this.cluster, name);
    if (!hasStarted) this.#refusedStarts++;
    return hasStarted;
  }

  /** Starts nodes that have ended, until the condition holds. */
  async #operate(what: string | (() => string), holds: () => boolean): Promise<void> {
    const { names, world } = this.cluster;
    for (const beginMs = world.nowMs; !holds(); await world.run(RESTART_MS)) {
      if (world.nowMs > beginMs + REPAIR_MS_MAX)
        throw new Error(`never happened: ${typeof what === 'string' ? what : what()}`);
      for (const name of names.filter(one => this.#isDown(one))) {
        if (this.#start(name) || name !== this.#broken) continue;
        this.#newDisk(name);
        this.#replacedDisks++;
      }
    }
  }
}

const CONSUMER = { tag: '', exclusive: false, arguments: new Map(), window: undefined };

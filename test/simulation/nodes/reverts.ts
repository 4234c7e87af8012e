import { type Random, SeededRandom } from '../../../src/lib/random.ts';
import { OLDEST_VERSION } from '../../../src/lib/versions.ts';
import { withFewEntries } from './disasters.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';
import type { ShellDisk } from './shell-disk.ts';
import { pick } from './workload/worker.ts';

const ROUNDS = 2;
const STANDBY = 'madrid';
const PUBLISH_MS = 60;
/** Within this time, each node has heard a stamp of the others, and synced it. */
const WITNESSED_MS = 1_200;
/** Longer than a starting node waits for the others. */
const AWAY_MS = 6_500;
const OUTDATED = 'the data directory is outdated';
const CONTRADICTED = 'that the leader contradicts';

type Round = 'crashes' | 'minority' | 'late-witness' | 'one-moment' | 'majority' | 'in-turn' | 'unseen';

export interface RevertReport {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly nodes: number;
  readonly rounds: readonly Round[];
  readonly confirmed: number;
  /** The number of times that a node has found its disk outdated. */
  readonly noticed: number;
}

/**
 * Disks are reverted to snapshots that no file gives away, while clients publish and nodes fail. Every confirmed message must be in its queue
 * at the end, except in the cases that the manual names. No node may call its disk outdated unless it was reverted.
 */
export async function runReverts(seed: number, only?: Round): Promise<RevertReport> {
  const run = new RevertRun(seed, only);
  const violation = await run.perform().then(
    () => undefined,
    (error: Error) => `${error.message}; ${run.cluster.log.slice(-3).join('; ')}`.slice(0, 800),
  );
  const { cluster, rounds, confirmed } = run;
  const noticed = cluster.log.filter(line => line.includes(OUTDATED)).length;
  return { seed, violation, nodes: run.nodes, rounds, confirmed: confirmed.size, noticed };
}

class RevertRun {
  readonly cluster: ShellCluster;
  readonly nodes: number;
  readonly rounds: Round[] = [];
  /** The messages that must be there, with the times of their confirms. */
  readonly confirmed = new Map<string, number>();
  readonly #random: Random;
  readonly #names: readonly string[];
  readonly #clients = new Map<string, ShellClient>();
  /** Nodes that may call their disks outdated, once for each time that they are listed. */
  readonly #reverted: string[] = [];
  readonly #isUpgraded: boolean;
  #published = 0;

  constructor(seed: number, only: Round | undefined) {
    const random = new SeededRandom(seed).fork('reverts');
    this.#random = random;
    this.nodes = only === undefined && random.next() < 0.25 ? 5 : 3;
    const anyCluster: Round[] = ['crashes', 'minority', 'minority', 'late-witness', 'one-moment'];
    // One disk of five does not have all shards, so a recovery from it announces losses.
    const kinds: Round[] = this.nodes === 3 ? [...anyCluster, 'majority', 'in-turn'] : anyCluster;
    for (let i = 0; i < ROUNDS; i++) this.rounds.push(pick(random, kinds));
    if (this.nodes === 3 && random.next() < 0.2) this.rounds[ROUNDS - 1] = 'unseen';
    if (only !== undefined) this.rounds = [only];
    const isShort = random.next() < 0.5;
    this.#isUpgraded = random.next() < 0.2;
    this.cluster = new ShellCluster({
      seed,
      nodes: this.nodes,
      change: options => (isShort ? withFewEntries(options) : options),
      version: this.#isUpgraded ? OLDEST_VERSION : undefined,
    });
    this.#names = this.cluster.names;
  }

  async perform(): Promise<void> {
    const { cluster } = this;
    for (const name of this.#names) cluster.start(name);
    await cluster.allReady();
    for (const name of this.#names) await (await cluster.client(name)).declare(queueOf(name));
    if (this.#isUpgraded) await this.#upgrade();
    const mayRecover = this.rounds.some(round => ['majority', 'in-turn', 'unseen'].includes(round));
    if (!mayRecover && this.#random.next() < 0.3) cluster.follow(STANDBY);
    for (const round of this.rounds) {
      await this.#work(this.#random.integer(0, 500));
      await this.#play(round);
      this.#checkAlarms(round);
      if (round !== 'unseen') await this.#heal();
    }
    await this.#checkMessages();
  }

  #play(round: Round): Promise<void> {
    const plays = {
      crashes: () => this.#crashes(),
      minority: () => this.#minority(),
      'late-witness': () => this.#lateWitness(),
      'one-moment': () => this.#oneMoment(),
      majority: () => this.#majority(),
      'in-turn': () => this.#inTurn(),
      unseen: () => this.#unseen(),
    };
    return plays[round]();
  }

  /** Nodes fail before the upgrade is finished, and one after the other while it is. */
  async #upgrade(): Promise<void> {
    await this.#crashes();
    await this.#heal();
    const finished = await this.cluster.world.answer('the upgrade', this.cluster.leaderOf()!.cluster!.upgrade.finish());
    if (!finished.ok) throw new Error(`the upgrade is not finished: ${finished.error.code}`);
    await this.#crashes();
    await this.#heal();
  }

  /** No disk is reverted. */
  async #crashes(): Promise<void> {
    for (let left = this.#random.integer(2, 6); left > 0; left--) {
      this.#kill(this.#some(this.#random.integer(1, this.nodes)));
      await this.#work(pick(this.#random, [0, 20, 300]));
      await this.#start(this.#some(this.#random.integer(1, this.nodes)));
      await this.#work(pick(this.#random, [3, 20, 700]));
    }
  }

  /** One disk is reverted. The nodes that return first have seen its later state, but lack the last messages. */
  async #minority(): Promise<void> {
    const random = this.#random;
    const [victim, ...others] = this.#some(this.nodes) as [string, ...string[]];
    const behind = others.splice(0, others.length / 2);
    const isStopped = random.next() < 0.3;
    if (isStopped) this.#kill([victim]);
    const snapshot = this.#snapshot(victim);
    if (isStopped) await this.#heal();
    await this.#witness();
    if (random.next() < 0.3) {
      this.#kill([victim]);
      await this.#heal();
    }
    this.#kill(behind);
    await this.#work(random.integer(0, 3_000));
    this.#kill(random.next() < 0.8 ? this.#names : [victim]);
    this.#revert(victim, snapshot);
    if (random.next() < 0.3) {
      // Alone, the node ends its wait, and its journal passes the batches that it has lost.
      const isAlone = this.cluster.running().length === 0;
      await this.#start([victim]);
      await this.#work(pick(random, [5, 100, isAlone ? AWAY_MS : 500]));
      this.#kill([victim]);
    }
    await this.#start([victim, ...behind]);
    if (random.next() < 0.4) {
      await this.#work(random.integer(0, 30));
      this.#kill([victim]);
      await this.#start([victim]);
    }
    await this.#work(pick(random, [100, AWAY_MS, AWAY_MS]));
  }

  /** One disk is reverted. The nodes that have seen its later state return after the others, but before its wait is over. */
  async #lateWitness(): Promise<void> {
    const [victim, ...others] = this.#some(this.nodes) as [string, ...string[]];
    // With two nodes down, a shard may confirm nothing.
    const behind = others.splice(0, 1);
    this.#kill(behind);
    const snapshot = this.#snapshot(victim);
    await this.#witness();
    this.#kill(this.#names);
    this.#revert(victim, snapshot);
    await this.#start([...behind, victim]);
    await this.#work(this.#random.integer(500, 3_500));
    for (const name of others) this.cluster.start(name);
    await this.#work(500);
  }

  /** Named in the manual: what was confirmed after the moment is lost. No node may stop the cluster for that. */
  async #oneMoment(): Promise<void> {
    const snapshots = this.#names.map(name => this.#snapshot(name));
    const atMs = this.cluster.world.nowMs;
    await this.#witness();
    this.#kill(this.#names);
    for (const [i, name] of this.#names.entries()) this.cluster.useDisk(name, snapshots[i]!);
    // A standby has the later messages, and keeps them.
    if (this.cluster.node(STANDBY) !== undefined) this.cluster.discard(STANDBY);
    this.#excuseAfter(atMs);
  }

  /** Two disks are reverted. The operator puts the newer ones back, or recovers the cluster from the third. */
  async #majority(): Promise<void> {
    const [whole, ...victims] = this.#some(this.nodes) as [string, ...string[]];
    const snapshots = victims.map(name => this.#snapshot(name));
    await this.#witness();
    await this.#rest();
    this.#kill(this.#names);
    const newer = victims.map(name => this.cluster.diskOf(name));
    for (const [i, name] of victims.entries()) this.#revert(name, snapshots[i]!);
    await this.#expectAdvice(whole);
    if (this.#random.next() < 0.5) await this.#recover(whole);
    else for (const [i, name] of victims.entries()) this.cluster.useDisk(name, newer[i]!);
  }

  /** All disks are restored from snapshots that were taken one after the other. */
  async #inTurn(): Promise<void> {
    const snapshots = new Map<string, ShellDisk>();
    for (const name of this.#some(this.nodes)) {
      await this.#witness();
      await this.#rest();
      snapshots.set(name, this.#snapshot(name));
    }
    const atMs = this.cluster.world.nowMs;
    await this.#work(500);
    this.#kill(this.#names);
    const newest = [...snapshots.keys()].at(-1)!;
    for (const [name, snapshot] of snapshots) {
      if (name === newest) this.cluster.useDisk(name, snapshot);
      else this.#revert(name, snapshot);
    }
    this.#excuseAfter(atMs);
    await this.#expectAdvice(newest);
    await this.#recover(newest);
  }

  /** Named in the manual: the only witness is away, so the others continue without its messages. They must stay on its disk. */
  async #unseen(): Promise<void> {
    const { cluster } = this;
    const [victim, behind, witness] = this.#some(this.nodes) as [string, string, string];
    this.#kill([behind]);
    const snapshot = this.#snapshot(victim);
    await this.#witness();
    await this.#rest();
    this.#kill(this.#names);
    this.#revert(victim, snapshot);
    const atMs = cluster.world.nowMs;
    await this.#start([victim, behind]);
    await cluster.allReady();
    await this.#work(this.#random.integer(500, 4_000));
    await this.#start([witness]);
    // A witness with a higher term wins an election, and contradicts the others. That shard then confirms nothing.
    await this.#work(2 * WITNESSED_MS);
    if (this.#random.next() < 0.5) {
      this.#kill([witness]);
      await this.#work(500);
      await this.#start([witness]);
      await this.#work(2 * WITNESSED_MS);
    }
    const troubles = cluster.running().flatMap(node => node.cluster!.diskProblems.list());
    if (!troubles.some(({ text }) => text.includes(CONTRADICTED))) throw new Error('no node sees a contradiction');
    this.#kill(this.#names);
    this.#excuseAfter(atMs);
    await this.#recover(witness);
    await this.#heal();
  }

  /** Starts all nodes: they must not serve clients, and each must name the newest disk. */
  async #expectAdvice(newest: string): Promise<void> {
    const { cluster } = this;
    await this.#start(this.#names);
    await this.#work(pick(this.#random, [2_000, AWAY_MS]));
    if (this.#random.next() < 0.5) {
      this.#kill(this.#some(2));
      await this.#start(this.#names);
      await this.#work(2_000);
    }
    for (const { name, isReady, cluster: node } of cluster.running()) {
      const [{ text = '', next = '' } = {}] = node!.diskProblems.list();
      const isTold = text.includes(`${newest} has the newest disk`) && next.includes('warren cluster recover');
      if (isReady || !isTold) throw new Error(`${name} does not name the disk of ${newest}: ${text}`);
    }
    this.#kill(this.#names);
  }

  async #recover(name: string): Promise<void> {
    await this.cluster.recover(name);
    for (const other of this.#names) if (other !== name) this.cluster.replaceDisk(other);
  }

  // ---- Checks ----

  #checkAlarms(round: Round): void {
    const { log } = this.cluster;
    for (const name of this.#names) {
      // A node that is killed before it has stored its marks is told again.
      const alarms = log.filter(line => line.includes(` ${name}: ${OUTDATED}`)).length;
      if (alarms > 2 * this.#reverted.filter(one => one === name).length)
        throw new Error(`${name} calls a whole disk outdated`);
    }
    const contradiction = log.find(line => line.includes(CONTRADICTED) && !line.includes(STANDBY));
    if (round !== 'unseen' && contradiction !== undefined) throw new Error(contradiction);
  }

  async #checkMessages(): Promise<void> {
    const { cluster } = this;
    this.#checkAlarms(this.rounds.at(-1)!);
    const reader = await cluster.client(this.#names[0]!);
    for (const [i, name] of this.#names.entries()) {
      const wanted = reader.received.length + Number(await reader.count(queueOf(name)));
      await reader.consume(queueOf(name), i + 1);
      await cluster.world.until(`${queueOf(name)} is read`, () => reader.received.length >= wanted);
    }
    const found = new Set(reader.bodies);
    const lost = [...this.confirmed.keys()].filter(body => !found.has(body));
    if (lost.length > 0) throw new Error(`${lost.length} confirmed messages are lost: ${lost.slice(0, 5)}`);
  }

  #excuseAfter(atMs: number): void {
    for (const [body, ms] of this.confirmed) if (ms >= atMs) this.confirmed.delete(body);
  }

  // ---- Steps ----

  #some(count: number): string[] {
    const left = [...this.#names];
    return Array.from({ length: count }, () => left.splice(this.#random.integer(0, left.length - 1), 1)[0]!);
  }

  #snapshot(name: string): ShellDisk {
    return Object.assign(this.cluster.diskOf(name).copy(this.#random), { isOutdated: false });
  }

  #revert(name: string, snapshot: ShellDisk): void {
    this.cluster.useDisk(name, snapshot);
    this.#reverted.push(name);
  }

  #kill(names: readonly string[]): void {
    for (const name of names)
      if (!this.cluster.node(name).life.isOver) this.cluster.kill(name, pick(this.#random, ['process', 'power']));
  }

  async #start(names: readonly string[]): Promise<void> {
    for (const name of names) {
      if (this.cluster.node(name).life.isOver) this.cluster.start(name);
      await this.cluster.world.run(pick(this.#random, [0, 0, 10, 400]));
    }
  }

  /** Starts all nodes, and waits until any disk may be lost. */
  async #heal(): Promise<void> {
    const { cluster } = this;
    await this.#start(this.#some(this.nodes));
    await cluster.allReady();
    const isWhole = () => cluster.running().every(node => node.cluster!.replicas.problems().size === 0);
    await cluster.world.until('all replicas are whole', () => isWhole() && cluster.isRedundant);
  }

  /** Works until each queue has new messages, and the running nodes know of each other's later states. */
  async #witness(): Promise<void> {
    const endMs = this.cluster.world.nowMs + 30_000;
    const first = this.#published;
    const isNew = (body: string, name: string): boolean => body.endsWith(name) && Number.parseInt(body, 10) > first;
    const hasNews = (name: string) => [...this.confirmed.keys()].filter(body => isNew(body, name)).length > 1;
    while (!this.#names.every(hasNews)) {
      if (this.cluster.world.nowMs > endMs) throw new Error('the cluster confirms nothing');
      await this.#work(PUBLISH_MS);
    }
    await this.#work(WITNESSED_MS);
  }

  /** Waits until all running replicas have all messages. */
  #rest(): Promise<void> {
    return this.cluster.world.run(300);
  }

  /** Publishes through any node that takes messages. */
  async #work(ms: number): Promise<void> {
    const { cluster } = this;
    const { world } = cluster;
    for (const endMs = world.nowMs + ms; world.nowMs < endMs;) {
      const ready = cluster.running().filter(({ isReady }) => isReady);
      if (ready.length > 0) await this.#publish(pick(this.#random, ready).name);
      await world.run(Math.max(0, Math.min(endMs - world.nowMs, this.#random.next() * 2 * PUBLISH_MS)));
    }
  }

  async #publish(via: string): Promise<void> {
    const { cluster } = this;
    let client = this.#clients.get(via);
    if (client?.node !== cluster.node(via) || client.closedReason !== undefined) {
      client = await cluster.client(via);
      this.#clients.set(via, client);
    }
    if (!client.connection.mayPublish) return;
    const name = pick(this.#random, this.#names);
    const body = `${++this.#published} for ${name}`;
    const number = client.publish(queueOf(name), body);
    if (typeof number !== 'number') throw new Error(`a publish to ${queueOf(name)} is ${number}`);
    const { onDecided: earlier, confirmedNumbers } = client;
    client.onDecided = decided => {
      if (decided !== number) earlier(decided);
      else if (confirmedNumbers.has(number)) this.confirmed.set(body, cluster.world.nowMs);
    };
  }
}

/** A queue begins in a shard that the node of its client leads, so these queues are in different shards. */
const queueOf = (node: string): string => `of-${node}`;

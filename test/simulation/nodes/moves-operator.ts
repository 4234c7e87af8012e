import { changePartitions } from '../../../src/admin/collect/queue-places.ts';
import { isInFormerShard, locationsOf, type QueueRecord } from '../../../src/broker/records/topology-records.ts';
import { type GroupId, METADATA_GROUP } from '../../../src/lib/ids.ts';
import type { Random } from '../../../src/lib/random.ts';
import { policySet } from '../../harness/broker/policy-commands.ts';
import type { ShellCluster } from './shell-cluster.ts';
import { pick } from './workload/worker.ts';

const POLICIES = [
  { parts: 1 },
  { parts: 2 },
  { parts: 4 },
  { 'history-max-age': '1h' },
  { track: '1h' },
  { 'rate-limit': 1_000 },
  { 'circuit-breaker': 50 },
  { 'max-length': 1_000_000 },
  { 'delivery-limit': -1 },
] as const;

/** The time between two looks at whether the moment for the next fault has come, and their maximum number. */
const CHECK_MS = 1;
const CHECKS_MAX = 600;
const CUT_MS_MAX = 200;
/** A move takes about this time. */
const MOVE_MS = 20;
/** The maximum time between that moment and the fault. */
const LATE_MS_MAX = 60;

/** Moves queues, changes their partitions and policies, and breaks what they need. It waits for none of these. */
export class RestlessOperator {
  readonly #cluster: ShellCluster;
  readonly #random: Random;
  readonly #sinceMs: number;
  readonly #workMs: number;
  #isOver = false;
  moved = 0;
  kills = 0;
  readonly refusals: Record<string, number> = {};

  constructor(cluster: ShellCluster, random: Random, workMs: number) {
    this.#cluster = cluster;
    this.#random = random;
    this.#workMs = workMs;
    this.#sinceMs = cluster.world.nowMs;
  }

  get #machine() {
    return this.#cluster.leaderOf()?.cluster?.replicas.metadata.machine;
  }

  step(): void {
    const queue = pick(this.#random, this.#machine?.topology.queues('/') ?? []);
    const draw = this.#random.next();
    if (queue === undefined) return;
    if (draw < 0.1) this.#setPolicy(queue);
    else if (draw < 0.5) void this.#move(queue);
    else if (draw < 0.7) this.#return(queue);
    else this.#changePartitions(queue);
    if (this.#random.next() < 0.5) return;
    const interfere = (): void => this.#soon(() => this.#interfere(queue));
    if (this.#random.next() < 0.5) this.#when(() => this.#isHeld(queue), interfere);
    else interfere();
  }

  /** Whether a node holds publishes to the queue, because it moves or changes its partitions. */
  #isHeld({ id }: QueueRecord): boolean {
    return this.#cluster
      .running()
      .some(({ cluster }) => [...(cluster?.nodeSession?.holds.queues() ?? [])].includes(id));
  }

  #soon(then: () => void): void {
    this.#cluster.world.schedule(this.#random.integer(0, LATE_MS_MAX), () => !this.#isOver && then());
  }

  #when(isSo: () => boolean, then: () => void, looks = CHECKS_MAX): void {
    if (this.#isOver) return;
    if (isSo()) then();
    else if (looks > 0) this.#cluster.world.schedule(CHECK_MS, () => this.#when(isSo, then, looks - 1));
  }

  /** Something else happens while the last change is under way, or several things do. */
  #interfere(queue: QueueRecord): void {
    const draw = this.#random.next();
    if (draw < 0.5) this.#changeLeader(queue);
    else if (draw < 0.7) this.#cutLink();
    else if (draw < 0.87) this.#changePartitions(queue);
    else if (draw < 0.95) this.#cutOff();
    else this.#kill();
    if (this.#random.next() < 0.5) this.#soon(() => this.#interfere(queue));
  }

  #move(queue: QueueRecord, to = this.#target()): Promise<boolean> {
    const group = shardOf(queue);
    const leader = group === undefined || group === to ? undefined : this.#cluster.leaderOf(group)?.cluster;
    if (leader === undefined || to === undefined) return Promise.resolve(false);
    const mayWait = this.#random.next() < 0.7;
    return leader.members.queueMoves.move({ queue: queue.id, to, mayWait }, leader.self).then(refusal => {
      if (refusal === undefined) this.moved++;
      else this.refusals[refusal] = (this.refusals[refusal] ?? 0) + 1;
      if (refusal === undefined && this.#random.next() < 0.25) this.#soon(() => this.#setPolicy(queue));
      return refusal === undefined;
    });
  }

  #target(): GroupId | undefined {
    return pick(this.#random, this.#machine?.shards.groups ?? []);
  }

  /**
   * The queue returns as soon as its former shard has no message left. The leader of that shard does not hear of this from group 0 in time, and is
   * replaced when the queue has left the other one.
   */
  #return(queue: QueueRecord): void {
    const from = shardOf(queue);
    const other = (): GroupId | undefined => shardOf(this.#machine?.topology.queueById(queue.id) ?? queue);
    const leader = () => this.#cluster.leaderOf(other())?.cluster?.replicas;
    const mayReturn = (): boolean => {
      const now = leader()?.metadata.machine.topology.queueById(queue.id);
      return now !== undefined && shardOf(now) !== from && !isInFormerShard(now);
    };
    const hasLeft = (): boolean => leader()?.shard(other()!)?.machine.isDeparting(queue.id) === true;
    const goBack = (): void => {
      this.#cutLink(this.#cluster.leaderOf()?.name, this.#cluster.leaderOf(from)?.name);
      void this.#move(this.#machine?.topology.queueById(queue.id) ?? queue, from);
      this.#when(hasLeft, () => this.#lead(from!));
    };
    void this.#move(queue).then(hasMoved => hasMoved && this.#when(mayReturn, goBack));
  }

  #changePartitions(queue: QueueRecord): void {
    if (!this.#mayDivide(queue)) return;
    const { cluster } = pick(this.#random, this.#cluster.running())!;
    const count = this.#random.integer(1, 5);
    const ask = (): void => {
      if (cluster?.nodeSession !== undefined)
        void changePartitions(cluster.members.partitionChanges, cluster.nodeSession, queue, count);
    };
    if (queue.partCount !== undefined) {
      ask();
      return;
    }
    // Queues get their first partitions while they move.
    void this.#move(queue);
    const askNow = (): void => {
      if (this.#isHeld(queue)) ask();
    };
    this.#when(
      () => this.#isHeld(queue),
      () => void this.#cluster.world.schedule(this.#random.integer(0, MOVE_MS), askNow),
    );
  }

  /** Queues with several partitions do not move any more, so each gets its first ones at another time, and the last one none. */
  #mayDivide({ name }: QueueRecord): boolean {
    return (Number(name.slice(1)) * this.#workMs) / 3 < this.#cluster.world.nowMs - this.#sinceMs;
  }

  #setPolicy(queue: QueueRecord): void {
    const gateway = pick(this.#random, this.#cluster.running())?.cluster?.nodeSession;
    const definition = pick(this.#random, POLICIES)!;
    if ('parts' in definition && !this.#mayDivide(queue)) return;
    const name = `p${this.#random.integer(0, 2)}`;
    const set = policySet(name, definition, { pattern: `^${queue.name}$`, priority: this.#random.integer(0, 5) });
    const clear = { kind: 'clear-parameter', vhost: '/', component: 'policy', name } as const;
    void gateway?.changeParameter(this.#random.next() < 0.6 ? set : clear);
  }

  /** Of group 0, or of a shard of the queue. */
  #changeLeader(queue: QueueRecord): void {
    const places = locationsOf(this.#machine?.topology.queueById(queue.id) ?? queue);
    this.#lead(pick(this.#random, [METADATA_GROUP, ...places.flatMap(place => shardOf(place) ?? [])])!);
  }

  /** Another node, or the same one, is to lead the group. */
  #lead(group: GroupId): void {
    const next = pick(this.#random, this.#cluster.running())?.cluster?.self;
    const raft = this.#cluster.leaderOf(group)?.cluster?.replicas.driver(group)?.raft;
    if (next !== undefined) raft?.transferLeadership(next);
  }

  /** Two nodes go on. */
  #kill(): void {
    if (this.#cluster.running().length < this.#cluster.names.length) return;
    const { name } = pick(this.#random, this.#cluster.running())!;
    this.kills++;
    this.#cluster.kill(name, pick(this.#random, ['process', 'power'] as const));
    this.#cluster.world.schedule(this.#random.integer(50, 2_500), () => this.#restart(name));
  }

  #restart(name: string): void {
    if (this.#cluster.node(name).life.isOver) this.#cluster.start(name);
  }

  /** Two nodes do not hear of each other for a moment. */
  #cutLink(one = pick(this.#random, this.#cluster.names), other = pick(this.#random, this.#cluster.names)): void {
    const { network, world } = this.#cluster;
    if (one === undefined || other === undefined || one === other) return;
    network.cut(one, other, CUT_MS_MAX);
    world.schedule(this.#random.integer(20, CUT_MS_MAX), () => network.heal(one, other));
  }

  #cutOff(): void {
    this.#cluster.isolate(pick(this.#random, this.#cluster.names)!, 100);
    this.#cluster.world.schedule(
      pick(this.#random, [50, 500, 3_000, 15_000])!,
      () => !this.#isOver && this.#cluster.healAll(),
    );
  }

  /** All nodes are back. */
  end(): void {
    this.#isOver = true;
    this.#cluster.healAll();
    for (const name of this.#cluster.names) this.#restart(name);
  }

  inFormerShards(): string[] {
    const queues = this.#machine?.topology.queues('/') ?? [];
    return queues.filter(isInFormerShard).map(({ name }) => name);
  }

  divided(): number {
    const queues = this.#machine?.topology.queues('/') ?? [];
    return queues.filter(({ siblings, previous }) => siblings !== undefined || previous !== undefined).length;
  }
}

const shardOf = ({ home }: QueueRecord): GroupId | undefined => (home.kind === 'shard' ? home.group : undefined);

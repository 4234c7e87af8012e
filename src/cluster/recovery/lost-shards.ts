import type { LostShard, ShardRecovery, ShardRecoveryRequest } from '../../broker/operators/shard-recovery.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid, NOT_SERVING } from '../../broker/port/broker-error.ts';
import { shardOf } from '../../broker/records/topology-records.ts';
import { type Clock, until } from '../../lib/clock.ts';
import { type GroupId, groupId, type LogIndex, type NodeId, type QueueId, type Term } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import { failed } from '../../lib/result.ts';
import { EPOCH_MAX, epochOf, firstTermOf } from '../../raft/epochs.ts';
import { NO_MEMBERS } from '../../raft/membership.ts';
import type { EntryId, Membership } from '../../raft/messages.ts';
import { voteResult } from '../../raft/quorum.ts';
import { NOTHING } from '../../replication/replica/raft-start.ts';
import type { MemberOverview } from '../membership/member-overview.ts';
import { fenceShard, recoverShard } from '../metadata/metadata-commands.ts';
import type { NodeSession } from '../node-session/node-session.ts';
import type { Replicas } from '../node-session/replicas.ts';
import type { NodeCalls } from '../peers/node-calls.ts';
import { dependentsOf, isMoveAtRisk } from './shard-dependents.ts';

/**
 * A shard can lose its majority while group 0 keeps its own. An operator then lets the shard continue from its best
 * replica, or empty, while the rest of the cluster keeps working (R37):
 *
 * 1. Group 0 fences the shard: no node uses a leader of it. So the shard confirms nothing, even if missing replicas return.
 * 2. The operator's node asks all running nodes for their replicas, and chooses the one with the newest entry.
 * 3. Group 0 records a new epoch of the shard (`raft/epochs.ts`), with the survivor as its only replica. Each node that
 *    applies this fences its old replica, and uses the leaders of the new epoch.
 * 4. The survivor begins the epoch and leads. The shard then gets further replicas like any other that has too few.
 * 5. Each node starts its stream to the shard again, because the survivor may lack commands that were answered
 *    (`cluster/shard/shard-client.ts`).
 *
 * Step 3 is the only decision; the later steps follow from it, also after restarts. Without a decision, the operator's node
 * lifts the fence, or group 0 does when that node's incarnation ends. If the survivor is lost before the shard has other
 * replicas, the operator repeats the command, which chooses again.
 */

const REPLICA = 'replica-of-shard';
const MOVES = 'moves-at-risk';
/** The time for which the command waits for the survivor to lead. */
const LEADS_WITHIN_MS = 20_000;
const MOVES_CHECK_MS = 1_000;

/** What one node has of a shard. */
interface ReplicaFacts {
  readonly node: NodeId;
  readonly term: Term;
  readonly last: EntryId;
  /** The disk has the entries up to this one. */
  readonly durable: LogIndex;
  readonly membership: Membership;
  readonly isServing: boolean;
  /** Whether the node has applied a fence of the shard. */
  readonly isFenced: boolean;
  /** `damaged`: it cannot vote, and may have fewer entries than it acknowledged. `unusable`: it cannot be applied. */
  readonly health: 'whole' | 'damaged' | 'unusable';
}

export interface LostShardsDependencies {
  readonly self: NodeId;
  readonly replicas: Replicas;
  readonly calls: Pick<NodeCalls, 'handle' | 'call' | 'all'>;
  readonly overview: Pick<MemberOverview, 'reports'>;
  readonly nodeSession: () => NodeSession | undefined;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly logger: Logger;
}

const isUsable = ({ health }: ReplicaFacts): boolean => health !== 'unusable';
const newestFirst = ({ last: a }: ReplicaFacts, { last: b }: ReplicaFacts): number =>
  b.term - a.term || b.index - a.index;

const bestOf = (replicas: readonly ReplicaFacts[]): ReplicaFacts =>
  replicas.filter(isUsable).sort((a, b) => newestFirst(a, b) || a.node - b.node)[0]!;

/** Whether these replicas have a leader in the shard's epoch, or can elect one. */
function hasMajority(replicas: readonly ReplicaFacts[], epoch: number): boolean {
  const whole = replicas.filter(({ term, health }) => epochOf(term) >= epoch && health === 'whole').sort(newestFirst);
  const votes = new Map(whole.map(({ node }) => [node, true]));
  const canWin = (one: ReplicaFacts): boolean =>
    newestFirst(one, whole[0]!) === 0 && voteResult(one.membership, votes) === 'won';
  return whole.some(one => one.isServing || canWin(one));
}

/** Recovers shards that have lost their majority. */
export class LostShards {
  readonly #deps: LostShardsDependencies;
  #checkedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: LostShardsDependencies) {
    this.#deps = deps;
    deps.calls.handle(REPLICA, (group: GroupId) => this.#replicaOf(group));
    deps.calls.handle(MOVES, (group: GroupId) => this.#movesAtRisk(group));
  }

  /** Undefined while the replica is being opened, replaced or deleted, and without an incarnation: the node may not know all shards yet. */
  #replicaOf(group: GroupId): ReplicaFacts | undefined {
    const { self: node, replicas, nodeSession } = this.#deps;
    if (nodeSession() === undefined || replicas.isOpening(group)) return undefined;
    if (replicas.shard(group)?.driver.isSwitching) return undefined;
    const { raft, isServing = false } = replicas.driver(group) ?? {};
    const { term = 0, lastId: last = NOTHING, durable = 0, membership = NO_MEMBERS, damaged } = raft ?? {};
    const health = damaged ? 'damaged' : replicas.problems().has(group) ? 'unusable' : 'whole';
    const isFenced = replicas.metadata.machine.shards.fences.has(group);
    return { node, term, last, durable, membership, isServing, isFenced, health };
  }

  /** Returns the queues whose moves this node's replica may have missed. */
  #movesAtRisk(group: GroupId): QueueId[] {
    const { replicas } = this.#deps;
    const replica = replicas.shard(group)?.machine;
    const queues = replicas.metadata.machine.topology.queues();
    return queues.filter(queue => isMoveAtRisk(queue, group, replica)).map(({ id }) => id);
  }

  /** Returns those of the shards that `recover` would accept. */
  async among(groups: readonly GroupId[]): Promise<LostShard[]> {
    const surveys = await Promise.all(groups.map(group => this.#survey(group)));
    const { machine } = this.#deps.replicas.metadata;
    return groups.filter((_, i) => surveys[i]!.ok).map(group => dependentsOf(group, machine));
  }

  /** Changes nothing unless the request accepts the loss. */
  async recover({ shard, acceptsLoss }: ShardRecoveryRequest): Promise<Result<ShardRecovery>> {
    const { overview, clock } = this.#deps;
    const group = groupId(shard);
    // A shard that works is not fenced, not even for a moment.
    const found = await this.#survey(group);
    if (!found.ok) return found;
    if (!acceptsLoss) return { ok: true, value: await this.#describe(group, found.value) };
    const decided = await this.#decideBehindFence(group);
    if (!decided.ok) return decided;
    const leads = async (): Promise<boolean> => (await overview.reports()).has(group);
    if (await until(clock, leads, { forMs: LEADS_WITHIN_MS, everyMs: 100 })) return decided;
    return unavailable(`${decided.value.node} does not lead shard ${group} yet; if that lasts, repeat the command`);
  }

  /** All steps belong to one incarnation, so group 0 refuses the decision when the fence has ended with it. */
  async #decideBehindFence(group: GroupId): Promise<Result<ShardRecovery>> {
    const { self: node, nodeSession } = this.#deps;
    const present = nodeSession();
    if (present === undefined) return failed(NOT_SERVING);
    const fenced = await present.recoveryStep(fenceShard({ group, node, isFenced: true }));
    if (!fenced.ok) return fenced;
    const decided = await this.#decide(group, present, await this.#survey(group, { isFenced: true }));
    if (!decided.ok) await present.recoveryStep(fenceShard({ group, node, isFenced: false }));
    return decided;
  }

  async #decide(group: GroupId, present: NodeSession, found: Result<ReplicaFacts[]>): Promise<Result<ShardRecovery>> {
    if (!found.ok) return found;
    const { replicas, logger } = this.#deps;
    const { lastEpoch } = replicas.metadata.machine.shards;
    const epoch = 1 + Math.max(lastEpoch, ...found.value.map(({ term }) => epochOf(term)));
    if (epoch > EPOCH_MAX) return invalid(`a cluster can recover shards at most ${EPOCH_MAX} times`);
    const recovery = await this.#describe(group, found.value);
    const { node: survivor, durable: lastIndex } = bestOf(found.value);
    const running = found.value.map(({ node }) => node);
    const decided = await present.recoveryStep(recoverShard({ group, epoch, survivor, lastIndex, running }));
    if (!decided.ok) return decided;
    logger.warn({ group, peer: recovery.node, index: lastIndex }, 'an operator has recovered a shard');
    return { ok: true, value: recovery };
  }

  async #describe(group: GroupId, found: readonly ReplicaFacts[]): Promise<ShardRecovery> {
    const { replicas, calls } = this.#deps;
    const { machine } = replicas.metadata;
    const nameOf = (node: NodeId): string => machine.members.get(node)!.name;
    const best = bestOf(found);
    const holders = new Set([...machine.shards.get(group)!.replicas, ...best.membership.voters]);
    const atRisk = (await calls.call(best.node, MOVES, group)) as QueueId[] | undefined;
    // Without an answer, the survivor may have missed any move.
    const moved =
      atRisk?.flatMap(id => machine.topology.queueById(id) ?? []) ??
      machine.topology.queues().filter(queue => isMoveAtRisk(queue, group, undefined));
    return {
      ...dependentsOf(group, machine),
      node: nameOf(best.node),
      lastEntry: best.last.index === 0 ? null : best.last,
      absent: [...holders].filter(holder => found.every(({ node }) => node !== holder)).map(nameOf),
      damaged: found.filter(({ health }) => health !== 'whole').map(({ node }) => nameOf(node)),
      movedQueues: moved.map(({ vhost, name }) => ({ vhost, name })),
    };
  }

  /** Begins the epochs in which this node is the survivor. */
  tick(nowMs: number): void {
    const { self, replicas, nodeSession } = this.#deps;
    // Before the incarnation, the shard map may be replayed: the shard may have other replicas by now.
    if (nodeSession() === undefined) return;
    const { shards } = replicas.metadata.machine;
    for (const [group, { epoch }] of shards.recoveries) {
      const driver = replicas.shard(group)?.driver;
      if (driver && this.#mustBeginEpoch(group, { node: self, term: driver.raft.term, last: driver.raft.lastId }))
        driver.beginEpoch(epoch);
    }
    if (shards.recoveries.size > 0 && nowMs - this.#checkedMs >= MOVES_CHECK_MS) this.#continueMoves(nowMs);
  }

  /** Only its former shard ends the old partition of a queue that has moved (R33). Until then, consumers need that partition. */
  #continueMoves(nowMs: number): void {
    const { replicas } = this.#deps;
    this.#checkedMs = nowMs;
    for (const { id, moves, previous } of replicas.metadata.machine.topology.queues()) {
      const shard = previous && replicas.shard(shardOf(previous)!);
      if (shard && shard.leaderRole.epoch > 0 && !shard.machine.isSealed(id)) void shard.continueLostMove(id, moves!);
    }
  }

  /** Whether this replica is the survivor of the shard's last recovery, and has yet to begin the epoch. */
  #mustBeginEpoch(group: GroupId, { node, term, last }: Pick<ReplicaFacts, 'node' | 'term' | 'last'>): boolean {
    const { shards } = this.#deps.replicas.metadata.machine;
    const recovery = shards.recoveries.get(group);
    if (recovery?.survivor !== node || shards.get(group)!.replicas.join() !== `${node}`) return false;
    const hasBegun = term > firstTermOf(recovery.epoch) || last.term === firstTermOf(recovery.epoch);
    // The operator has not accepted the loss of entries that this replica had at the time of the command.
    return !hasBegun && last.index >= recovery.lastIndex;
  }

  /** Returns what each running node has of a shard without a majority. `isFenced`: all of them must know of the fence. */
  async #survey(group: GroupId, { isFenced = false } = {}): Promise<Result<ReplicaFacts[]>> {
    const { replicas, calls } = this.#deps;
    const { machine, driver } = replicas.metadata;
    if (driver.leader === undefined)
      return unavailable('the cluster itself has no majority; start its nodes, or see docs/operate/recovery.md');
    if (machine.shards.get(group) === undefined) return invalid(`there is no shard ${group}; warren status lists them`);
    const responses = await calls.all<ReplicaFacts>(REPLICA, group);
    const found = responses.flatMap(({ response }) => response ?? []).filter(one => !isFenced || one.isFenced);
    if (hasMajority(found, machine.shards.epochOf(group)))
      return invalid(`shard ${group} has a majority of its replicas, and needs no recovery`);
    // Another choice now would lose what the survivor confirms until it hears of that.
    const next = found.find(one => isUsable(one) && this.#mustBeginEpoch(group, one));
    if (next !== undefined)
      return invalid(
        `${machine.members.get(next.node)!.name} is about to lead shard ${group}, after an earlier recovery`,
      );
    const isRunning = (id: NodeId): boolean =>
      machine.members.currentIncarnation(id) !== undefined || responses.some(({ node }) => node === id);
    const silent = machine.members.list().find(({ id }) => isRunning(id) && found.every(({ node }) => node !== id));
    if (silent !== undefined)
      return unavailable(`${silent.name} counts as running, but does not answer; try again in 10 seconds, or stop it`);
    if (found.some(isUsable)) return { ok: true, value: found };
    return invalid(`all replicas of shard ${group} are damaged; stop the nodes, and run the command without --shard`);
  }
}

const unavailable = (text: string) => failed({ code: 'unavailable', text } as const);

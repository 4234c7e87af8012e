import type { OnChange } from '../../broker/access/state-change.ts';
import { PARTITIONS } from '../../broker/arguments/partition-arguments.ts';
import type { ParametersView } from '../../broker/policies/parameters.ts';
import type { Result } from '../../broker/port/broker.ts';
import { NOT_SERVING } from '../../broker/port/broker-error.ts';
import {
  arePartitionsChanging,
  isInFormerShard,
  type PartitionStep,
  partitionsOf,
  type QueueRecord,
  shardOf,
} from '../../broker/records/topology-records.ts';
import { shardsAfter } from '../../broker/topology/queue-partitions.ts';
import { type Clock, pause } from '../../lib/clock.ts';
import { type GroupId, incarnation, type QueueId } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import { failed } from '../../lib/result.ts';
import type { SessionPosition } from '../../queue/commands/command-table.ts';
import type { ShardMachine } from '../../queue/shard-machine.ts';
import type { PartitionState } from '../../queue/views/partition-view.ts';
import { tasksIn } from '../../service-definitions/task.ts';
import { MOVE_REFUSALS, type MoveRefusal } from '../membership/refusals.ts';
import { changePartitions } from '../metadata/metadata-commands.ts';
import type { NodeSession } from '../node-session/node-session.ts';
import type { Replicas } from '../node-session/replicas.ts';
import type { NodeCalls } from '../peers/node-calls.ts';
import { PartitionHandover, sourcePartitions } from './partition-handover.ts';
import { isSource } from './queue-moves.ts';
import { REQUEST_TIMEOUT_MS, type Replacement, type Replacer } from './replacement.ts';

/**
 * The partition of a message group, an id or a publisher follows from its hash and the number of partitions (R34). When that
 * number changes, some of them get another partition, which must keep their order and recognise their repeats. Consistent
 * hashing moves as few as possible: to new partitions when the number grows, and from the partitions that leave when it falls.
 *
 * 1. New partitions are added to the record of the queue. Consumers come to them, but no messages.
 * 2. The record says that publishes are held. When this is answered, all nodes hold their publishes to the queue (R2).
 * 3. Each partition that loses message groups or ids waits for the last command of every node. Then it tells the partitions that
 *    get them which messages it would recognise, and which of these message groups still have messages
 *    (`partition-handover.ts`).
 * 4. The record gets the new number, and the nodes send the held publishes to the new partitions. If a step takes too long,
 *    the number stays, and the cluster tries again later.
 * 5. A message group with messages in its former partition waits in the new one, whose leader asks for those that are left.
 *    There is no further change before all have been united.
 * 6. Partitions that leave the queue keep their consumers until they are empty. Then the record loses them, their shards
 *    delete them, and the first partition continues their totals.
 * 7. When one partition is left and none of its message groups waits, the queue becomes an ordinary one.
 *
 * The record says how far a change is, so the next leader of group 0 continues it. A step has the index of its log
 * entry as its number, so a late step of an earlier change never fits a later one.
 */

/** Publishes to the queue wait for at most about this time. Then the change is given up and tried again later. */
const HOLD_MS = 2_000;
/** The time until a change is tried again. */
const BACKOFF_MS = 250;
/** The maximum number of attempts to ask for a number of partitions, of which each may meet another step of a change. */
const TRIES_MAX = 10;

export interface PartitionChangesDependencies {
  readonly replicas: Replicas;
  readonly nodeSession: () => NodeSession | undefined;
  readonly calls: NodeCalls;
  readonly replacer: Replacer;
  /** Returns the shards that get no new partitions. */
  readonly lostShards: () => readonly GroupId[];
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly logger: Logger;
}

const MARKS = 'marks-of-parts';
const STATE = 'state-of-part';
const HAND_OVER = 'hand-over-part';
const ASK_REFUSAL = 'obstacle-of-parts';

/** The last commands of a node to the shards of the partitions, in the order of the partitions. */
type NodeMarks = Omit<SessionPosition, 'through'> & { readonly through: readonly number[] };

interface HandOver {
  readonly part: QueueId;
  /** The shard of the partition. */
  readonly shard: GroupId | undefined;
  readonly step: number;
  readonly senders: readonly SessionPosition[];
}

/** Changes the number of partitions of queues, on the node that leads group 0. */
export class PartitionChanges {
  readonly #deps: PartitionChangesDependencies;
  readonly #handover: PartitionHandover;
  /** Queues on which this node works. */
  readonly #busy = new Set<QueueId>();
  readonly #refusals = new Map<QueueId, MoveRefusal>();

  constructor(deps: PartitionChangesDependencies) {
    this.#deps = deps;
    const { calls } = deps;
    this.#handover = new PartitionHandover(deps);
    calls.handle(MARKS, (held: Pick<HandOver, 'part' | 'step'>) => this.#marks(held));
    calls.handle(STATE, (partition: QueueId) => this.#state(partition));
    calls.handle(HAND_OVER, (handOver: HandOver) => this.#handOver(handOver));
    calls.handle(ASK_REFUSAL, (queue: QueueId) => ({ obstacle: this.#refusals.get(queue) }));
  }

  /** Why the partitions of the queue have not changed yet, as far as this is known. */
  async refusalOf(queue: QueueId): Promise<MoveRefusal | undefined> {
    const { calls, replicas } = this.#deps;
    const { leader } = replicas.metadata.driver;
    const answer = leader && ((await calls.call(leader, ASK_REFUSAL, queue)) as { obstacle?: MoveRefusal } | undefined);
    return answer === undefined ? 'unreachable' : answer.obstacle;
  }

  /** Why the queue cannot get this number of partitions for a long time, as far as only its shards know that. */
  async longTermRefusal(queue: QueueRecord, wanted: number): Promise<string | undefined> {
    if ((await this.#states(partitionsOf(queue))).some(state => state?.hasOwnRate === true)) return MOVE_REFUSALS.rate;
    const count = Math.min(wanted, this.#deps.replicas.metadata.machine.shards.count);
    if (this.#furtherShards(queue, wanted).length + 1 < count) return 'too few shards have a majority';
    return (await this.#handover.leavesDelayed(queue, count)) ? MOVE_REFUSALS.delayed : undefined;
  }

  /** Whether this becomes so while an operator waits, or the queue is deleted. */
  until(id: QueueId, isSo: (queue: QueueRecord) => boolean): Promise<boolean> {
    const check = (): boolean => {
      const now = this.#recordOf(id);
      return now === undefined || isSo(now);
    };
    return this.#deps.replacer.until(check, REQUEST_TIMEOUT_MS);
  }

  /** Asks for this number of partitions. Resolves when all nodes know that; the change follows. */
  async change(queue: QueueRecord, wanted: number): Promise<Result<void>> {
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const asked = await this.#ask(this.#recordOf(queue.id) ?? queue, wanted);
      if (asked !== undefined) return asked;
    }
    return failed({ code: 'unavailable', text: 'others are changing the number of partitions, too' });
  }

  /** Undefined: another step of a change came first, so this request had no effect. */
  async #ask(queue: QueueRecord, wanted: number): Promise<Result<void> | undefined> {
    const present = this.#deps.nodeSession();
    if (present === undefined) return failed(NOT_SERVING);
    const { id, partCount = 1, partsChange } = queue;
    const groups = this.#furtherShards(queue, wanted);
    const count = Math.min(wanted, groups.length + 1);
    // A queue that was declared with one partition becomes an ordinary one, too.
    const isOrdinary = partsChange !== undefined || count > 1 || !queue.arguments.has(PARTITIONS);
    if (count === (partsChange?.wanted ?? partCount) && isOrdinary) return { ok: true, value: undefined };
    const step = { queue: id, after: partsChange?.step ?? 0, wanted: count, partCount, isHeld: false, groups };
    const asked = await present.changePlaces(changePartitions(step));
    const now = this.#recordOf(id);
    return asked.ok && now !== undefined && (now.partsChange?.wanted ?? 1) !== count ? undefined : asked;
  }

  /** Returns the shards of the queue's further partitions, and of as many new ones as it needs and can get. */
  #furtherShards(queue: QueueRecord, wanted: number): GroupId[] {
    const { replicas, lostShards } = this.#deps;
    const known = groupsOf(queue);
    const excluded = [...known, ...lostShards()];
    const free = shardsAfter(shardOf(queue)!, replicas.metadata.machine.shards.groups).filter(
      one => !excluded.includes(one),
    );
    return [...known, ...free.slice(0, Math.max(0, wanted - known.length - 1))];
  }

  tick(nowMs: number): void {
    this.#handover.tick(nowMs);
    const { driver, machine } = this.#deps.replicas.metadata;
    if (!driver.isServing || this.#deps.nodeSession()?.mayRoute() !== true) return;
    const changing = machine.topology.changingQueues();
    if (changing.length === 0) this.#refusals.clear();
    for (const { id } of changing) {
      if (this.#busy.has(id) || this.#deps.replacer.isBackingOff(id)) continue;
      this.#busy.add(id);
      void this.#advance(id).finally(() => this.#busy.delete(id));
    }
  }

  async #advance(id: QueueId): Promise<void> {
    const { replacer, logger } = this.#deps;
    const queue = this.#recordOf(id);
    if (queue === undefined) return;
    const { wanted, isHeld } = queue.partsChange!;
    // The last leader of group 0 has begun this, and may not have ended it.
    if (isHeld) await this.#release(id);
    const refusal = isHeld
      ? 'publishes'
      : isInFormerShard(queue)
        ? 'moved'
        : wanted === queue.partCount
          ? await this.#remove(queue)
          : await replacer.replace(this.#redistribute(queue));
    if (refusal !== undefined) {
      this.#refusals.set(id, refusal);
      replacer.backOff(id, BACKOFF_MS);
      return;
    }
    this.#refusals.delete(id);
    const now = this.#recordOf(id);
    if (now !== undefined && !arePartitionsChanging(now))
      logger.info({ queue: now.name, parts: wanted }, 'number of partitions changed');
  }

  async #release(id: QueueId): Promise<void> {
    const now = this.#recordOf(id);
    if (now?.partsChange?.isHeld === true) await this.#step(now, { isHeld: false });
  }

  /** Removes the partitions that take no messages any more, when all of them are empty. A queue without further partitions becomes an ordinary one. */
  async #remove(queue: QueueRecord): Promise<MoveRefusal | undefined> {
    const { wanted } = queue.partsChange!;
    if (isInTask(queue.id, this.#deps.replicas.metadata.machine.parameters)) return 'task';
    const isLast = queue.siblings!.length === 0;
    const states = await this.#states(isLast ? [queue] : partitionsOf(queue).slice(wanted));
    if (states.includes(undefined)) return 'unreachable';
    if (isLast && states[0]!.isHolding) return 'groups';
    if (!isLast && states.some(state => state!.left !== undefined)) return 'messages';
    const totals = states.flatMap(state => (isLast ? [] : (state!.totals ?? [])));
    return this.#step(queue, { groups: groupsOf(queue).slice(0, wanted - 1) }, () =>
      this.#handover.continueTotals(queue, totals),
    );
  }

  /** What keeps the queue from another number of partitions, before its publishes are held. */
  async #refusalOf(queue: QueueRecord): Promise<MoveRefusal | undefined> {
    const { replicas, nodeSession } = this.#deps;
    if (isInTask(queue.id, replicas.metadata.machine.parameters)) return 'task';
    const partitions = partitionsOf(queue);
    const states = await this.#states(partitions);
    if (states.includes(undefined)) return 'unreachable';
    const all = states as readonly PartitionState[];
    if (all.some(({ isHolding }) => isHolding)) return 'groups';
    if (all.some(({ hasExclusive }) => hasExclusive)) return 'exclusive';
    // The other partitions would have none.
    if (all.some(({ hasOwnRate }) => hasOwnRate)) return 'rate';
    if (await this.#handover.leavesDelayed(queue, queue.partsChange!.wanted)) return 'delayed';
    const [{ isPaused }] = all as readonly [PartitionState];
    const others = partitions.filter((_, i) => all[i]!.isPaused !== isPaused);
    for (const partition of others) this.#handover.pause(partition, isPaused);
    if (others.length > 0) return 'pause';
    const present = nodeSession();
    if (present === undefined) return 'unreachable';
    const { length } = present.settings.of(queue);
    const shareOf = (limit = Number.POSITIVE_INFINITY): number =>
      Math.ceil((limit * queue.partCount!) / queue.partsChange!.wanted);
    const isLong = ({ ready, readyBytes }: PartitionState): boolean =>
      ready > shareOf(length?.maxMessages) || readyBytes > shareOf(length?.maxBytes);
    if (all.some(isLong)) return 'length';
    // Publishes would wait for a partition that does not know yet that it is one.
    await Promise.all(
      partitions.filter((_, i) => !all[i]!.isApart).map(partition => this.#handover.introduce(partition)),
    );
    return undefined;
  }

  /** The partitions take over messages from each other while all nodes hold their publishes. */
  #redistribute(queue: QueueRecord): Replacement<NodeMarks> {
    const { replacer, calls, clock } = this.#deps;
    const given = new Set<QueueId>();
    let held = queue;
    return {
      queue: queue.id,
      check: () => this.#refusalOf(queue),
      hold: async () => {
        if ((await this.#step(queue, { isHeld: true })) !== undefined) return undefined;
        held = this.#recordOf(queue.id) ?? queue;
        const change = held.partsChange;
        return change?.isHeld ? replacer.all<NodeMarks>(MARKS, { part: held.id, step: change.step }) : undefined;
      },
      handOver: async marks => {
        const { step, wanted } = held.partsChange!;
        const partitions = partitionsOf(held);
        const refusals = await Promise.all(
          sourcePartitions(held, wanted).map(async partition => {
            if (given.has(partition.id)) return undefined;
            const senders = marks.map(mark => ({ ...mark, through: mark.through[partitions.indexOf(partition)]! }));
            const handOver = { part: partition.id, shard: shardOf(partition), step, senders };
            const call = calls.leader<{ obstacle?: MoveRefusal }>(partition.home, HAND_OVER, handOver);
            // A call to this node itself has no timeout, and would wait for a new partition that has lost its majority.
            const answer = await Promise.race([call, pause(clock, HOLD_MS).then(() => undefined)]);
            if (answer !== undefined && answer.obstacle === undefined) given.add(partition.id);
            return answer === undefined ? 'unreachable' : answer.obstacle;
          }),
        );
        return refusals.find(one => one !== undefined) ?? this.#step(held, { isHeld: false, partCount: wanted });
      },
      arriveMs: HOLD_MS,
      release: () => this.#release(queue.id),
    };
  }

  /** Resolves when all nodes know the change. Another step may have come first; then `changed` is not called. */
  async #step(
    queue: QueueRecord,
    change: Partial<PartitionStep>,
    changed?: OnChange,
  ): Promise<MoveRefusal | undefined> {
    const { partsChange, partCount } = queue;
    const { step: after, wanted, isHeld } = partsChange!;
    const now = { queue: queue.id, after, wanted, partCount: partCount!, isHeld, groups: groupsOf(queue), ...change };
    const answer = await this.#deps.nodeSession()?.changePlaces(changePartitions(now), changed);
    return answer?.ok === true ? undefined : 'unreachable';
  }

  #recordOf(id: QueueId): QueueRecord | undefined {
    return this.#deps.replicas.metadata.machine.topology.queueById(id);
  }

  /** Undefined for a partition whose leader does not answer. */
  #states(partitions: readonly QueueRecord[]): Promise<(PartitionState | undefined)[]> {
    return Promise.all(partitions.map(({ id, home }) => this.#deps.calls.leader<PartitionState>(home, STATE, id)));
  }

  // ---- Answers for the leader of group 0 ----

  /** A leader that was replaced may not know the last messages. */
  async #state(partition: QueueId): Promise<PartitionState | undefined> {
    const shard = this.#deps.replacer.ledShard(partition);
    if ((await shard?.isCurrent()) !== true) return undefined;
    const { machine } = shard!;
    const state = machine.parts.of(partition);
    const hasEnded = state.left === undefined && machine.queueTraffic(partition) !== undefined;
    return hasEnded ? { ...state, totals: machine.browser.partitionNumbers(partition) } : state;
  }

  /** Undefined if this node does not hold its publishes to the queue yet. */
  #marks({ part, step }: Pick<HandOver, 'part' | 'step'>): NodeMarks | undefined {
    const present = this.#deps.nodeSession();
    const queue = this.#recordOf(part);
    if (present === undefined || queue?.partsChange?.isHeld !== true || queue.partsChange.step !== step)
      return undefined;
    const through = partitionsOf(queue).map(({ home }) => present.client(home)?.sendBuffer.lastSequence ?? 0);
    return { ...present.self, through };
  }

  async #handOver(asked: HandOver): Promise<{ readonly obstacle?: MoveRefusal }> {
    const { part, step, senders } = asked;
    const record = this.#recordOf(part);
    const queue = record && this.#recordOf(record.partOf ?? part);
    const shard = this.#deps.replacer.ledShard(part);
    if (queue?.partsChange?.step !== step || shard === undefined) return { obstacle: 'publishes' };
    // The positions of the client sessions are those of another shard.
    if (asked.shard !== shard.group) return { obstacle: 'moved' };
    // A leader that was replaced may not know that the queue has left.
    if (!(await shard.isCurrent()) || !this.#hasAllCommands(shard.machine, senders)) return { obstacle: 'publishes' };
    if (shard.departures.isLeaving(part)) return { obstacle: 'moved' };
    const obstacle = await this.#handover.give(record!, queue);
    return obstacle === undefined ? {} : { obstacle };
  }

  /** Whether the shard has all these commands, and takes no more from nodes that have lost their incarnations. */
  #hasAllCommands(shard: ShardMachine, senders: readonly SessionPosition[]): boolean {
    const members = this.#deps.replicas.metadata.machine.members.all();
    const areFenced = members.every(
      ({ id, fencedThrough }) => fencedThrough === 0 || shard.isFenced(id, incarnation(fencedThrough)),
    );
    return areFenced && shard.parts.haveArrived(senders);
  }
}

/** The shards of the further partitions. */
const groupsOf = ({ siblings = [] }: QueueRecord): GroupId[] => siblings.flatMap(partition => shardOf(partition) ?? []);

/**
 * Whether a task takes messages from the queue, whose partitions it knows by their places, or a replay copies some into it. A replay has several
 * messages in flight, of which the last one to arrive would not prove that the earlier ones have.
 */
const isInTask = (queue: QueueId, parameters: ParametersView): boolean =>
  isSource(queue, parameters) ||
  tasksIn(parameters).some(({ order, end }) => end === undefined && order.request.to === queue);

import { ask, type PartitionCommand, PROBE } from '../../broker/gateway/ask-home.ts';
import type { Decision } from '../../broker/gateway/gateway.ts';
import { partitionsOf, type QueueRecord } from '../../broker/records/topology-records.ts';
import { partitionIndex, partitionOfGroup } from '../../broker/session/publishing/targets.ts';
import type { QueueId } from '../../lib/ids.ts';
import type { Command, CommandOf, KnownId } from '../../queue/commands/command-table.ts';
import { MOVED_STATE_BYTES_MAX } from '../../queue/commands/limits.ts';
import type { PartitionNumbers } from '../../queue/commands/partition-numbers.ts';
import type { HeldMessageGroups } from '../../queue/state/queue-totals.ts';
import type { MoveRefusal } from '../membership/refusals.ts';
import type { PartitionChangesDependencies } from './partition-changes.ts';

/** The maximum number of ids that a partition hands over: they take some ten milliseconds, during which publishes wait. */
const IDS_MAX = 100_000;
/** The number of ids in one command. */
const IDS_TOGETHER = 5_000;
/** The time between two checks of the message groups that wait for other partitions. */
const CHECK_MS = 20;

const NOTHING = new Uint8Array(0);
const GROUPS = 'groups-of-part';
const DELAYED = 'delayed-groups-of-part';

interface GroupsAsked {
  /** The partition that had these message groups before. */
  readonly from: QueueId;
  /** The place of the partition that has them now, of this number of partitions. */
  readonly place: number;
  readonly partCount: number;
}

interface DelayedAsked {
  readonly part: QueueId;
  /** The places of the partitions that would get groups, of `wanted` partitions. */
  readonly places: readonly number[];
  readonly wanted: number;
}

type GroupsLeft = Pick<CommandOf<'take-over'>, 'entry' | 'groups'>;

/**
 * What the leaders of the partitions tell each other when the number of partitions changes (R34): the messages that they would recognise, and
 * the groups that still have messages in their former partition.
 */
export class PartitionHandover {
  readonly #deps: Omit<PartitionChangesDependencies, 'logger'>;
  #checkedMs = 0;
  readonly #asking = new Set<string>();

  constructor(deps: Omit<PartitionChangesDependencies, 'logger'>) {
    this.#deps = deps;
    deps.calls.handle(GROUPS, (asked: GroupsAsked) => this.#messageGroups(asked));
    deps.calls.handle(DELAYED, (asked: DelayedAsked) => this.#hasManyDelayed(asked));
  }

  /** Whether a partition would have to wait for too many groups with delayed messages if the queue had `wanted` partitions. */
  async leavesDelayed(queue: QueueRecord, wanted: number): Promise<boolean> {
    const { calls } = this.#deps;
    const places = targetPartitions(queue, wanted);
    const answers = sourcePartitions(queue, wanted).map(({ id, home }) =>
      calls.leader(home, DELAYED, { part: id, places, wanted }),
    );
    return (await Promise.all(answers)).includes(true);
  }

  #hasManyDelayed({ part, places, wanted }: DelayedAsked): boolean {
    const view = this.#deps.replacer.ledShard(part)?.machine.parts;
    return places.some(place => view?.hasManyDelayedGroups(part, group => partitionOfGroup(group, wanted) === place));
  }

  /** Hands over to each partition that gets messages from this one. The caller has checked that no publish is in flight. */
  async give(partition: QueueRecord, queue: QueueRecord): Promise<MoveRefusal | undefined> {
    const present = this.#deps.nodeSession();
    const shard = this.#deps.replacer.ledShard(partition.id);
    // While the caller waited, the queue may have been deleted, or this node may have lost the shard or its incarnation.
    if (present === undefined || shard === undefined) return 'unreachable';
    const { parts: view, timeMs } = shard.machine;
    const settings = present.settings.of(partition);
    const { left, isApart } = view.of(partition.id);
    if (!isApart) {
      void this.introduce(partition);
      return 'publishes';
    }
    const { deduplication } = settings;
    if (deduplication !== undefined && deduplication.window === undefined && left === 'messages') return 'ids';
    const { wanted, step } = queue.partsChange!;
    const places = targetPartitions(queue, wanted);
    if (this.#hasManyDelayed({ part: partition.id, places, wanted })) return 'delayed';
    const ids = view.ids(partition.id, IDS_MAX);
    const repeats = view.repeats(partition.id);
    if (ids === undefined || repeats.length > MOVED_STATE_BYTES_MAX) return 'known';
    const given = places.map(place => {
      const left = view.groups(partition.id, group => partitionOfGroup(group, wanted) === place);
      const target = partitionsOf(queue)[place]!;
      return { target, left, ids: ids.filter(({ digest }) => partitionIndex(digest[0], wanted) === place) };
    });
    // A partition that has message groups of its own would deliver none of them.
    if (wanted < queue.partCount! && given.some(({ left }) => left.groups === undefined)) return 'groups';
    const told = { from: partition.id, step, partCount: wanted, repeats, timeMs, entry: shard.position };
    const answers = await Promise.all(
      given.map(({ target, left, ids }) => this.#tell(target, { ...told, groups: left.groups }, ids)),
    );
    return answers.every(Boolean) ? undefined : 'unreachable';
  }

  /** Resolves when the shard of the partition has its current settings. */
  introduce(partition: QueueRecord): Promise<unknown> {
    return this.#ask(partition, PROBE);
  }

  /** Adds the numbers of partitions that have left the queue to the first one. */
  continueTotals({ id: queue, home }: QueueRecord, all: readonly PartitionNumbers[]): void {
    const first = this.#deps.nodeSession()?.home(home);
    const nothing = { from: queue, step: 0, entry: 0, partCount: 1, groups: [], repeats: NOTHING, ids: [] };
    for (const ended of all) if (first) void ask(first, { kind: 'take-over', queue, ...nothing, ended });
  }

  /** A new partition is paused like the others. */
  pause(partition: QueueRecord, isPaused: boolean): void {
    void this.#ask(partition, { kind: 'pause', isPaused });
  }

  async #ask(partition: QueueRecord, command: PartitionCommand, bytes?: number): Promise<Decision | undefined> {
    const present = this.#deps.nodeSession();
    const home = present?.home(partition.home);
    // A partition that was deleted in the meantime must not be created again.
    const isRemoved = this.#deps.replicas.metadata.machine.topology.isRemoved(partition.id);
    if (home === undefined || isRemoved) return { kind: 'abandoned' };
    home.introduce(partition.id, present!.settings.of(partition));
    return ask(home, { ...command, queue: partition.id } as Command, bytes);
  }

  /** Returns whether the partition has taken over. */
  async #tell(
    target: QueueRecord,
    command: Omit<CommandOf<'take-over'>, 'kind' | 'queue' | 'ids'>,
    ids: readonly KnownId[],
  ): Promise<boolean> {
    // Groups, repeats and ids together may not fit into one entry.
    const pieces: Pick<CommandOf<'take-over'>, 'repeats' | 'ids'>[] = [{ repeats: command.repeats, ids: [] }];
    for (let from = 0; from < ids.length; from += IDS_TOGETHER)
      pieces.push({ repeats: NOTHING, ids: ids.slice(from, from + IDS_TOGETHER) });
    for (const piece of pieces) {
      const bytes = 1_024 + (command.groups?.length ?? 0) * 12 + piece.repeats.length + piece.ids.length * 18;
      const told = { kind: 'take-over', ...command, ...piece } as const;
      if ((await this.#ask(target, told, bytes)) !== undefined) return false;
    }
    return true;
  }

  /** Releases groups whose former partition has no more messages of them. */
  tick(nowMs: number): void {
    if (nowMs - this.#checkedMs < CHECK_MS || this.#deps.nodeSession()?.mayRoute() !== true) return;
    this.#checkedMs = nowMs;
    for (const { machine, driver } of this.#deps.replicas.shards()) {
      if (!driver.isServing) continue;
      for (const { queue, from, held } of machine.parts.holders()) {
        const key = `${queue}/${from}`;
        if (this.#asking.has(key)) continue;
        this.#asking.add(key);
        void this.#check(queue, from, held).finally(() => this.#asking.delete(key));
      }
    }
  }

  async #check(id: QueueId, from: QueueId, held: HeldMessageGroups): Promise<void> {
    const { topology } = this.#deps.replicas.metadata.machine;
    const record = topology.queueById(id);
    const queue = record && topology.queueById(record.partOf ?? id);
    if (record === undefined || queue === undefined || queue.partsChange?.isHeld === true) return;
    const { step, partCount } = held;
    const isVoid = queue.partCount !== partCount || topology.isRemoved(from);
    const place = partitionsOf(queue).indexOf(record);
    const left = isVoid ? { entry: held.entry, groups: [] } : await this.#groupsAt({ from, place, partCount });
    if (left === undefined || left.entry < held.entry) return;
    const hasChanged = left.groups?.length !== held.groups?.length;
    if (hasChanged) await this.#tell(record, { from, step, partCount, ...left, repeats: NOTHING }, []);
  }

  async #groupsAt(asked: GroupsAsked): Promise<GroupsLeft | undefined> {
    const { replicas, calls } = this.#deps;
    const home = replicas.metadata.machine.topology.queueById(asked.from)?.home;
    const answer = home && (await calls.leader<GroupsLeft>(home, GROUPS, asked));
    // JSON has no undefined.
    return answer && { entry: answer.entry, groups: answer.groups };
  }

  #messageGroups({ from, place, partCount }: GroupsAsked): GroupsLeft | undefined {
    const shard = this.#deps.replacer.ledShard(from);
    const isMeant = (messageGroup: number): boolean => partitionOfGroup(messageGroup, partCount) === place;
    return shard && { ...shard.machine.parts.groups(from, isMeant), entry: shard.position };
  }
}

/** The partitions that lose message groups and ids when the queue gets `wanted` partitions. */
export function sourcePartitions(queue: QueueRecord, wanted: number): readonly QueueRecord[] {
  const { partCount = 1 } = queue;
  // The old partition of a queue that has moved gives nothing: the change waits until it has ended.
  return (queue.siblings === undefined ? [queue] : partitionsOf(queue)).slice(
    wanted > partCount ? 0 : wanted,
    partCount,
  );
}

/** The places of the partitions that get them. */
const targetPartitions = ({ partCount = 1 }: QueueRecord, wanted: number): number[] =>
  range(wanted > partCount ? partCount : 0, wanted);

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, i) => from + i);

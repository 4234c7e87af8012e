import type { GroupId, LogIndex } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Page } from '../../raft/checkpoint.ts';
import type { LogBase, RecoveredGroup } from '../../raft/log-store.ts';
import type { EntryId } from '../../raft/messages.ts';
import type { GroupJournal } from './group-journal.ts';
import type { LoadedCheckpoint, NodeStore } from './node-store.ts';

const ACCEPT_LOSS = "stop this node, and see with 'warren cluster recover' what can be saved";

/** The data with which a replica starts. */
export type ReplicaStart =
  /** The replica is new, or its log holds everything from the first entry on. */
  | { readonly from: 'nothing' }
  | { readonly from: 'checkpoint'; readonly at: EntryId }
  /** Part of its state is lost. A leader elected without its vote must restore it (R16). */
  | { readonly from: 'a-leader'; readonly reason: string };

/** Part of the state is lost, and no other node has it: the replica must not be opened. Its remaining data stays on the disk. */
export interface LostReplica {
  readonly from: 'nowhere';
  readonly reason: string;
}

/** Decides with which data a replica starts. */
export function assessReplica(found: RecoveredGroup | undefined, loaded: LoadedCheckpoint): ReplicaStart {
  if (found === undefined) return { from: 'nothing' };
  const { base, log, damaged } = found;
  if (damaged) return { from: 'a-leader', reason: 'records of its journal are damaged' };
  if (loaded === 'none' || loaded === 'damaged') {
    if (base.last.index === 0) return { from: 'nothing' };
    return { from: 'a-leader', reason: `its checkpoint is ${loaded === 'none' ? 'missing' : 'damaged'}` };
  }
  const last = log.at(-1)?.last ?? base.last.index;
  if (loaded.index < base.last.index) return { from: 'a-leader', reason: 'there is a gap after its checkpoint' };
  if (loaded.index > last) return { from: 'a-leader', reason: 'its log ends before its checkpoint' };
  return { from: 'checkpoint', at: loaded };
}

/**
 * Reads a group's data from the disk, and finds out whether it includes everything that this replica had acknowledged. A replica that must
 * be filled is marked as damaged. `isOnlyReplica` does not come from the log, which may be old or damaged. `take` gets the pages of
 * the checkpoint, which count only if the replica starts from it.
 */
export async function recoverReplica(
  group: GroupId,
  { isOnlyReplica, take }: { readonly isOnlyReplica: boolean; readonly take: (page: Page) => void },
  { store, logger }: { readonly store: NodeStore; readonly logger: Logger },
): Promise<ReplicaStart | LostReplica> {
  const found = store.recovered.get(group);
  if (found === undefined) {
    const isMissing = store.mayMissGroups || store.writtenState(group)?.damaged === true;
    if (!isMissing) return { from: 'nothing' };
    const reason = 'the journal is damaged, and may have lost this group';
    return isOnlyReplica ? { from: 'nowhere', reason } : waitForLeader(group, reason, { store, logger });
  }
  const { generation } = found.base;
  const loaded = await store.loadCheckpoint(group, generation, take);
  const start = assessReplica(found, loaded);
  if (start.from === 'a-leader' && isOnlyReplica)
    return { from: 'nowhere', reason: `${start.reason}, and no other node has it; ${ACCEPT_LOSS}` };
  await store.keepGeneration(group, start.from === 'nothing' && loaded !== 'none' ? undefined : generation);
  if (start.from !== 'a-leader') return start;
  return waitForLeader(group, start.reason, { store, logger });
}

/** Marks a replica as damaged, so that a leader must fill it. */
export async function waitForLeader(
  group: GroupId,
  reason: string,
  { store, logger }: { readonly store: NodeStore; readonly logger: Logger },
): Promise<ReplicaStart> {
  logger.error({ group, reason }, 'a replica is damaged and waits for a copy from a leader');
  await store.setDamaged(group, true);
  return { from: 'a-leader', reason };
}

/**
 * The journal of a replica that a leader must fill. The records, which may be the last copy, are kept until a snapshot replaces them, or
 * the leader sends the log from the first entry. Then the log starts again.
 */
export class RefilledJournal implements GroupJournal {
  readonly #journal: GroupJournal;
  readonly #old: LogBase;
  #isBegun = false;

  constructor(journal: GroupJournal, old: LogBase) {
    this.#journal = journal;
    this.#old = old;
  }

  append: GroupJournal['append'] = (write, durable) => {
    if (this.#isBegun || (write.base === undefined && write.entries.length === 0)) {
      this.#journal.append(write, durable);
      return;
    }
    this.#isBegun = true;
    if (write.base !== undefined) {
      this.#journal.append(write, durable);
      return;
    }
    const { membership, generation } = this.#old;
    const base: LogBase = { last: { term: 0, index: 0 }, membership, generation: generation + 1 };
    this.#journal.append({ ...write, base }, durable);
    this.#journal.accounted(write.group);
  };

  readEntries: GroupJournal['readEntries'] = (group, from, to, bytesMax, done) =>
    this.#journal.readEntries(group, from, to, bytesMax, done);

  addLive(group: GroupId, index: LogIndex, bytes: number): void {
    this.#journal.addLive(group, index, bytes);
  }
  releaseLive(group: GroupId, index: LogIndex, bytes: number, at: LogIndex): void {
    this.#journal.releaseLive(group, index, bytes, at);
  }
  accounted(group: GroupId): void {
    this.#journal.accounted(group);
  }
  checkpointed(group: GroupId, index: LogIndex): void {
    this.#journal.checkpointed(group, index);
  }
  allocate(group: GroupId, bytes: number): Uint8Array {
    return this.#journal.allocate(group, bytes);
  }
}

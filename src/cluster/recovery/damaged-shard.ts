import { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import {
  type Incarnation,
  incarnation,
  type LogIndex,
  NO_QUEUE_ID,
  type NodeId,
  nodeId,
  type QueueId,
} from '../../lib/ids.ts';
import { runToEnd } from '../../lib/steps.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { type Command, writeCommand } from '../../queue/commands/command-table.ts';
import { DeadLetterEnd } from '../../queue/commands/commands.ts';
import type { BodyReference } from '../../queue/commands/effects.ts';
import {
  type BatchHeader,
  readBatchHeader,
  readPayloadHeader,
  writeBatch,
  writeLeaderBatch,
  writePayloadHeader,
} from '../../queue/commands/entry-codec.ts';
import { historyId, resultsId } from '../../queue/commands/histories.ts';
import { REMOVED_MAX } from '../../queue/commands/limits.ts';
import { type Notes, piecesOf } from '../../queue/pages/notes.ts';
import { ShardMachine } from '../../queue/shard-machine.ts';
import type { PendingDeadLetter } from '../../queue/state/pending-dead-letter.ts';
import type { QueuePage } from '../../queue/views/browse.ts';
import type { BodyPiece } from '../../raft/bodies.ts';
import type { EntryName, RecoveredGroup } from '../../raft/log-store.ts';
import { type Entry, type EntryId, EntryKind } from '../../raft/messages.ts';
import type { NodeStore } from '../../replication/replica/node-store.ts';
import { NOTHING } from '../../replication/replica/raft-start.ts';
import { lastIdOf } from './last-entries.ts';

const EMPTY = new Uint8Array(0);
/** The client session of commands that remove lost messages. No member has this id. */
const REMOVER = nodeId(0xffff_ffff);

/** The size of the stragglers that are checked with one read. */
const CHECKED_BYTES = 1024 * 1024;
/** Beyond this number, an entry with messages of several queues may be checked again. */
const CHECKED_ENTRIES_MAX = 1_000_000;

/** Things of one queue whose bodies cannot be read. */
export interface Loss {
  readonly queue: QueueId;
  readonly kind: 'messages' | 'history entries' | 'results' | 'stack traces' | 'notes of progress' | 'dead letters';
  readonly count: number;
}

/** How a damaged shard continues without the data that cannot be read. */
export interface SalvagedShard {
  /** The entries that replace the log, from the index of the first entry on. */
  readonly entries: readonly Entry[];
  /** Entries that cannot be read. Each contains messages or acknowledgements of one moment. */
  readonly lostEntries: number;
  readonly losses: readonly Loss[];
}

/**
 * Reads a damaged shard whose only copy is on this disk. `sessions`: the last incarnation of each node. Undefined: its checkpoint is lost, and the
 * shard with it. `version`: that with which the cluster continues. Below version 75, only messages of queues and dead letters are removed.
 */
export async function salvageShard(
  found: RecoveredGroup,
  sessions: readonly (readonly [NodeId, Incarnation])[],
  store: NodeStore,
  version: number,
): Promise<SalvagedShard | undefined> {
  const shard = await replayShard(found, store);
  await shard?.removeLost(sessions, version);
  return shard && { entries: shard.entries, lostEntries: shard.lostEntries, losses: shard.losses };
}

/** Applies the whole log of a shard, which may be damaged, without a change to the disk. Undefined: its checkpoint is lost. */
export async function replayShard(found: RecoveredGroup, store: NodeStore): Promise<ReplayedShard | undefined> {
  const { take, finish } = ShardMachine.restoring();
  const loaded = await store.loadCheckpoint(found.group, found.base.generation, take);
  const at = typeof loaded === 'string' ? NOTHING : loaded;
  if (at.index < found.base.last.index) return undefined;
  const machine = typeof loaded === 'string' ? new ShardMachine() : runToEnd(finish(at));
  const shard = new ReplayedShard(found, machine, at, store);
  await shard.readLog();
  return shard;
}

/** Reads an entry of a log. Undefined: it is damaged. */
export async function readEntry(name: EntryName, store: NodeStore): Promise<Entry | undefined> {
  const { group, index, term } = name;
  if (!store.hasRecord(group, index)) return { kind: EntryKind.empty, term, index, payload: EMPTY };
  const found = await new Promise<Entry | string>(resolve => store.findEntry(name, resolve));
  return typeof found === 'string' ? undefined : found;
}

class ReplayedShard implements SalvagedShard {
  readonly entries: Entry[] = [];
  lostEntries = 0;
  readonly losses: Loss[] = [];
  readonly #found: RecoveredGroup;
  readonly #store: NodeStore;
  readonly #machine: ShardMachine;
  readonly #applied: Entry;
  #lastIndex: LogIndex;

  constructor(found: RecoveredGroup, machine: ShardMachine, at: EntryId, store: NodeStore) {
    this.#found = found;
    this.#store = store;
    this.#machine = machine;
    this.#applied = { kind: EntryKind.empty, ...at, payload: EMPTY };
    this.#lastIndex = lastIdOf(found).index;
  }

  get machine(): ShardMachine {
    return this.#machine;
  }

  /** Applies the log after the checkpoint. Empty entries take the places of those that are lost. */
  async readLog(): Promise<void> {
    const { index: applied } = this.#applied;
    const log: Entry[] = [];
    for (const { term, first, last } of this.#found.log) {
      for (let index = Math.max(first, applied + 1); index <= last; index++) {
        const entry = await readEntry({ group: this.#found.group, index, term }, this.#store);
        if (entry === undefined) this.lostEntries++;
        // The log may be too long for the memory, so only the entries from the first lost one on are kept.
        if (this.lostEntries > 0) log.push(entry ?? { kind: EntryKind.empty, term, index, payload: EMPTY });
        else if (entry?.kind === EntryKind.command) this.#machine.apply(entry, entry.payload);
      }
    }
    for (const [i, entry] of log.entries()) {
      const isCommand = entry.kind === EntryKind.command;
      const payload = isCommand ? this.#withoutGaps(log, i) : entry.payload;
      if (isCommand) this.#machine.apply(entry, payload);
      this.entries.push({ ...entry, payload });
    }
    // The checkpoint contains the effects of entries that the log no longer has.
    while (this.#lastIndex < applied) this.entries.push({ ...this.#applied, index: ++this.#lastIndex });
  }

  /** Removes everything whose body is lost. */
  async removeLost(sessions: readonly (readonly [NodeId, Incarnation])[], version: number): Promise<void> {
    const lost = await this.#lostBodies();
    if (lost.size === 0) return;
    const machine = this.#machine;
    const hasLost = (pieces: readonly BodyPiece[]): boolean => pieces.some(piece => lost.has(nameOf(piece)));
    const isLost = (body: BodyReference): boolean => hasLost(body.pieces ?? [body]);
    const lacksNotes = ({ notes = {} }: { readonly notes?: Notes | undefined }): boolean => hasLost(piecesOf(notes));
    // If any note of a message is unreadable, its stack trace is dropped first, even a readable one (see the command `drop-lost`).
    const losesTrace: typeof lacksNotes = one => one.notes?.stackTrace !== undefined && lacksNotes(one);
    const lacksBody = ({ body }: { readonly body: BodyReference }): boolean => isLost(body);
    // Messages return to their queues from consumers, which are gone. That must delete no auto-delete queue.
    if (version >= VERSIONS.v74)
      this.#appendAsLeader(...sessions.map(([node]) => ({ kind: 'keep-queues-of', node }) as const));
    this.#appendAsLeader(...sessions.map(([node, last]) => ({ kind: 'fence', node, incarnation: last }) as const), {
      kind: 'set-version',
      version,
    });
    // Each earlier removal of lost messages has fenced its incarnation.
    let remover = incarnation(1);
    while (machine.isFenced(REMOVER, remover)) remover = incarnation(remover + 1);
    let sequence = 1;
    const remove = (queue: QueueId, positions: readonly number[]): void => {
      const commands = new ByteWriter();
      writeCommand(commands, { kind: 'remove-messages', queue, positions });
      const header = { node: REMOVER, incarnation: remover, firstSequence: sequence++, commandCount: 1 };
      this.#append(out => writeBatch(out, { ...header, seenThrough: 0, topologyIndex: 0 }, commands.finish()));
    };
    const drop = (queue: QueueId, positions: readonly number[], letters: readonly number[] = []): void => {
      if (version >= VERSIONS.v75) this.#appendAsLeader({ kind: 'drop-lost', queue, positions, letters });
    };
    for (const queue of [...machine.queueIds()]) {
      // Leased messages must return, too, before they can be removed.
      if (machine.queueCounts(queue)?.unacked) drop(queue, []);
      for (const [kind, id, isHit, giveUp] of [
        ['messages', queue, lacksBody, machine.streamView(queue) ? drop : remove],
        ['stack traces', queue, losesTrace, drop],
        ['notes of progress', queue, lacksNotes, drop],
        ['history entries', historyId(queue), lacksBody, drop],
        ['results', resultsId(queue), lacksBody, drop],
      ] as const) {
        let count = 0;
        for (const { messages, bundled } of this.#pagesOf(id)) {
          const gone = messages.filter(isHit);
          if (gone.length > 0)
            giveUp(
              id,
              gone.map(({ position }) => position),
            );
          count += gone.length;
          const row = bundled && machine.streamView(id)?.bundleAt(bundled.first);
          if (row === undefined || !lost.delete(nameOf(row))) continue;
          giveUp(id, [bundled!.first]);
          count += row.first + row.count - bundled!.first;
        }
        if (count > 0) this.losses.push({ queue, kind, count });
      }
    }
    for (const box of [...machine.deadLetterBoxes()]) {
      const { queue } = box;
      const removeLetters = (numbers: readonly number[]): void =>
        this.#appendAsLeader({ kind: 'letters-done', queue, how: DeadLetterEnd.dropped, numbers });
      const dropNotes = (numbers: readonly number[]): void => drop(queue, [], numbers);
      for (const [kind, isHit, giveUp] of [
        ['dead letters', (letter: PendingDeadLetter) => isLost(machine.bodyOf(letter)), removeLetters],
        ['stack traces', losesTrace, dropNotes],
        ['notes of progress', lacksNotes, dropNotes],
      ] as const) {
        const numbers = [...box.all()].filter(isHit).map(({ number }) => number);
        for (let i = 0; i < numbers.length; i += REMOVED_MAX) giveUp(numbers.slice(i, i + REMOVED_MAX));
        if (numbers.length > 0) this.losses.push({ queue, kind, count: numbers.length });
      }
    }
    this.#appendAsLeader({ kind: 'fence', node: REMOVER, incarnation: remover });
  }

  *#pagesOf(queue: QueueId): Generator<QueuePage> {
    let page: QueuePage | undefined;
    do {
      page = this.#machine.browser.messages(queue, page?.next, { countMax: REMOVED_MAX, bytesMax: Infinity });
      yield page;
    } while (page.next !== undefined);
  }

  /** Appends commands of the shard's leader, and everything that they leave for later. */
  #appendAsLeader(...list: readonly Command[]): void {
    const commands = new ByteWriter();
    for (const command of list) writeCommand(commands, command);
    this.#append(out => writeLeaderBatch(out, list.length, commands.finish()));
    const more = new ByteWriter();
    writeCommand(more, { kind: 'continue' });
    while (this.#machine.continuationWanted) this.#append(out => writeLeaderBatch(out, 1, more.finish()));
  }

  #append(write: (out: ByteWriter) => void): void {
    const out = new ByteWriter();
    writePayloadHeader(out, this.#machine.timeMs);
    write(out);
    const index = Math.max(this.#lastIndex, this.entries.at(-1)?.index ?? 0) + 1;
    const term = this.#found.hardState.term + 1;
    const entry = { kind: EntryKind.command, term, index, payload: out.finish() };
    this.#machine.apply(entry, entry.payload);
    this.entries.push(entry);
  }

  /**
   * The payload of an entry after a lost one. The machine refuses a client session's commands if earlier ones are missing (R23). So commands without
   * an effect take the places of those that are lost, unless the session has repeated them later.
   */
  #withoutGaps(log: readonly Entry[], at: number): Uint8Array {
    const { payload } = log[at]!;
    const machine = this.#machine;
    const out = new ByteWriter();
    const reader = new ByteReader(payload);
    if (payload.length > 0) readPayloadHeader(reader);
    const headBytes = reader.position;
    out.bytes(payload.subarray(0, headBytes));
    const checked = new Set<string>();
    for (const header of batchesOf(log[at]!)) {
      const { node, incarnation: started, firstSequence: first } = header;
      const session = `${node}/${started}`;
      if (node === 0 || checked.has(session) || machine.isFenced(node, started)) continue;
      checked.add(session);
      const expected = (machine.lastSequenceOf(node, started) ?? 0) + 1;
      const isRepeated = (batch: BatchHeader): boolean =>
        batch.node === node && batch.incarnation === started && batch.firstSequence <= expected;
      if (first <= expected || log.slice(at + 1).some(entry => batchesOf(entry).some(isRepeated))) continue;
      const commands = new ByteWriter();
      for (let sequence = expected; sequence < first; sequence++)
        writeCommand(commands, { kind: 'count', queue: NO_QUEUE_ID });
      const filler = { ...header, firstSequence: expected, seenThrough: 0, commandCount: first - expected };
      writeBatch(out, filler, commands.finish());
    }
    if (out.length === headBytes) return payload;
    out.bytes(payload.subarray(headBytes));
    return out.finish();
  }

  /** The names of all bodies that the shard needs and that cannot be read. */
  async #lostBodies(): Promise<Set<string>> {
    const { group } = this.#found;
    const replaced = new Set(this.entries.flatMap(({ index, payload }) => (payload.length > 0 ? index : [])));
    const runs = this.#store.heldRecords(group, this.#lastIndex);
    const checked = new Map<LogIndex, boolean>();
    const isInLog = async (index: LogIndex): Promise<boolean> => {
      if (replaced.has(index)) return true;
      const run =
        this.#store.hasRecord(group, index) && runs.find(({ first, last }) => first <= index && index <= last);
      return run ? (await readEntry({ group, index, term: run.term }, this.#store)) !== undefined : false;
    };
    const lost = new Set<string>();
    let [moved, movedBytes] = [[] as BodyPiece[], 0];
    const checkMoved = async (): Promise<void> => {
      const bodies = await this.#store.readStragglers(group, moved, { skipsDamage: true });
      for (const [i, piece] of moved.entries()) if (bodies[i] === undefined) lost.add(nameOf(piece));
      [moved, movedBytes] = [[], 0];
    };
    for (const { entries, positions, lengths } of this.#machine.liveReferences(0, this.#machine.applied)) {
      if (checked.size > CHECKED_ENTRIES_MAX) checked.clear();
      for (const [i, entry] of entries.entries()) {
        if (!checked.has(entry)) checked.set(entry, await isInLog(entry));
        if (checked.get(entry)) continue;
        moved.push({ entry, position: positions[i]!, length: lengths[i]! });
        movedBytes += lengths[i]!;
        if (movedBytes >= CHECKED_BYTES) await checkMoved();
      }
    }
    await checkMoved();
    return lost;
  }
}

const nameOf = ({ entry, position }: Pick<BodyPiece, 'entry' | 'position'>): string => `${entry}/${position}`;

function batchesOf({ kind, payload }: Entry): BatchHeader[] {
  const headers: BatchHeader[] = [];
  if (kind !== EntryKind.command) return headers;
  const reader = new ByteReader(payload);
  readPayloadHeader(reader);
  while (reader.remaining > 0) {
    const end = reader.u32() + reader.position;
    headers.push(readBatchHeader(reader));
    reader.skip(end - reader.position);
  }
  return headers;
}

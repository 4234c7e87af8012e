import { readEntry } from '../../../src/cluster/recovery/damaged-shard.ts';
import { ByteWriter } from '../../../src/lib/bytes.ts';
import { SystemClock } from '../../../src/lib/clock.ts';
import { type GroupId, incarnation, METADATA_GROUP, nodeId, type QueueId } from '../../../src/lib/ids.ts';
import { DiskStore } from '../../../src/node/store/disk-store.ts';
import { writeCommand } from '../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../src/queue/commands/command-writers.ts';
import { writeBatch, writePayloadHeader } from '../../../src/queue/commands/entry-codec.ts';
import { ShardMachine } from '../../../src/queue/shard-machine.ts';
import type { GroupWrite, RecoveredGroup } from '../../../src/raft/log-store.ts';
import { type Entry, type EntryId, EntryKind } from '../../../src/raft/messages.ts';
import { DataDirectory } from '../../../src/storage/files/data-directory.ts';
import { open } from './stored-data.ts';
import type { ServerCluster } from './warren-cluster.ts';

export interface Backlog {
  readonly queue: string;
  /** A multiple of `PORTION`. */
  readonly messages: number;
  /** The number of messages in each entry of the log; a divisor of `PORTION`. */
  readonly perEntry: number;
  /** Whether the messages are only in the history of the queue. */
  readonly isPurged: boolean;
}

/** The journal is synced, and the queue may be purged, after this many messages. */
const PORTION = 10_000;
const PAGE_BYTES = 1024 * 1024;
const NONE = new Uint8Array(0);
/** With a smaller body, most of an entry would be dead, and the node would copy all messages out of its journal. */
const MESSAGE = { exchange: NONE, routingKey: NONE, properties: new Uint8Array(2), body: [new Uint8Array(160)] };

/**
 * Declares a queue with a history on a cluster of one node, stops the node, and writes messages and a checkpoint to its disk. That is
 * much faster than publishing them. Returns the shard of the queue.
 */
export async function writeBacklog(cluster: ServerCluster, backlog: Backlog): Promise<GroupId> {
  const { name } = cluster.nodes[0]!;
  const { client, channel } = await open(cluster, 0);
  await channel.assertQueue(backlog.queue, { arguments: { 'x-history-max-age': '7D' } });
  // The first command to a queue creates it in its shard.
  await channel.purgeQueue(backlog.queue);
  await client.close();
  await cluster.stopNode(name, 'SIGTERM');
  return writeShard(cluster.dataDirectory(name), backlog);
}

async function writeShard(directory: string, backlog: Backlog): Promise<GroupId> {
  const failed = (reason: string): never => {
    throw new Error(reason);
  };
  const logger = { info() {}, warn() {}, error: (_: object, text: string) => failed(text) };
  const options = { directory, id: DataDirectory.read(directory).id, freeBytesMin: 0, isOffline: true };
  const opened = await DiskStore.open(options, { clock: new SystemClock(), logger, failed });
  if (!opened.ok) return failed(opened.error);
  const store = opened.value;
  try {
    for (const found of store.recovered.values()) {
      if (found.group === METADATA_GROUP) continue;
      const machine = await replayed(found, store);
      const queue = [...machine.queueIds()].find(id => machine.queueCounts(id)?.historyMessages !== undefined);
      if (queue === undefined) continue;
      // The journal keeps the segments of a group until it knows which messages live in them.
      store.resetLive(found.group);
      await checkpoint(found, await appendMessages(found, { ...backlog, id: queue }, machine, store), machine, store);
      return found.group;
    }
    return failed('no shard has the queue');
  } finally {
    await store.close();
  }
}

async function replayed({ group, log }: RecoveredGroup, store: DiskStore): Promise<ShardMachine> {
  const machine = new ShardMachine();
  for (const { term, first, last } of log) {
    for (let index = first; index <= last; index++) {
      const entry = (await readEntry({ group, index, term }, store))!;
      if (entry.kind === EntryKind.command) machine.apply(entry, entry.payload);
    }
  }
  return machine;
}

async function appendMessages(
  { group, log }: RecoveredGroup,
  { id: queue, messages, perEntry, isPurged }: Backlog & { readonly id: QueueId },
  machine: ShardMachine,
  store: DiskStore,
): Promise<EntryId> {
  const { term, last } = log.at(-1)!;
  const [enqueue, purge] = [new ByteWriter(), new ByteWriter()];
  for (let i = 0; i < perEntry; i++) writeEnqueue(enqueue, [queue], MESSAGE);
  writeCommand(purge, { kind: 'purge', queue });
  // The entries come from a node that the cluster does not know.
  const [node, started] = [nodeId(1_000), incarnation(1)];
  let [index, sequence] = [last, 0];
  const applied = (out: ByteWriter, commands: Uint8Array, commandCount: number): Entry => {
    const start = out.length;
    writePayloadHeader(out, machine.timeMs);
    const header = {
      node,
      incarnation: started,
      firstSequence: sequence + 1,
      seenThrough: sequence,
      topologyIndex: 0,
      commandCount,
    };
    writeBatch(out, header, commands);
    sequence += commandCount;
    const entry = { kind: EntryKind.command, term, index: ++index, payload: out.view().subarray(start) };
    machine.apply(entry, entry.payload);
    return entry;
  };
  const enqueues = enqueue.view();
  for (let written = 0; written < messages; written += PORTION) {
    const out = new ByteWriter();
    const entries = Array.from({ length: PORTION / perEntry }, () => applied(out, enqueues, perEntry));
    if (isPurged) entries.push(applied(out, purge.view(), 1));
    await write({ group, hardState: undefined, entries, base: undefined }, store);
  }
  return { term, index };
}

/** Stores the state, and moves the base of the log to it, as the node would have done. */
async function checkpoint(
  found: RecoveredGroup,
  last: EntryId,
  machine: ShardMachine,
  store: DiskStore,
): Promise<void> {
  const { group, base, configurations } = found;
  const cut = machine.cut('changes', last);
  const writer = store.beginCheckpoint(group, base.generation, last);
  for (let pages = cut.nextPages(PAGE_BYTES); pages.length > 0; pages = cut.nextPages(PAGE_BYTES))
    await writer.add(pages);
  await writer.finish();
  const { membership } = configurations.at(-1) ?? base;
  await write({ group, hardState: undefined, entries: [], base: { ...base, last, membership } }, store);
}

function write(what: GroupWrite, store: DiskStore): Promise<void> {
  return new Promise(durable => {
    store.append(what, durable);
    store.flush();
  });
}

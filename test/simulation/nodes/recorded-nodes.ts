import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { GroupId } from '../../../src/lib/ids.ts';
import { SeededRandom } from '../../../src/lib/random.ts';
import { ShardMachine } from '../../../src/queue/shard-machine.ts';
import type { Page } from '../../../src/raft/checkpoint.ts';
import type { EntryId } from '../../../src/raft/messages.ts';
import { checkInvariants } from '../../harness/queue/invariants.ts';
import { dump, restoreMachine } from '../../harness/queue/shard-driver.ts';
import { applyAll, readLog } from '../shards/recorded-log.ts';
import type { ShellCluster } from './shell-cluster.ts';
import { ShellDisk } from './shell-disk.ts';

const EVERYTHING = { from: Uint8Array.of(0), to: Uint8Array.of(255) };

/** Where the disks of simulated nodes lie that earlier releases have written; they are never changed. */
export const RECORDED_NODES = join(import.meta.dirname, '../../fixtures/simulated-nodes');

type Digits = string;
type RecordedPage = readonly [space: number, kind: number, number: number, bytes: Digits];

interface RecordedShard {
  readonly group: GroupId;
  readonly at: EntryId;
  /** The checkpoint of the state after this entry. */
  readonly pages: readonly RecordedPage[];
}

interface RecordedNode {
  readonly name: string;
  readonly directoryId: string;
  readonly formation: Digits;
  readonly files: readonly (readonly [name: string, bytes: Digits])[];
  readonly values: readonly (readonly [key: Digits, value: Digits])[];
  readonly shards: readonly RecordedShard[];
}

const digitsOf = (bytes: Uint8Array): Digits => Buffer.from(bytes).toString('hex');
const bytesOf = (digits: Digits): Uint8Array => new Uint8Array(Buffer.from(digits, 'hex'));

const pagesOf = (machine: ShardMachine, { index }: EntryId): RecordedPage[] =>
  dump(machine, index).map(({ key, bytes }) => [key.space, key.kind, key.number, digitsOf(bytes!)]);

/** Stops all nodes of the cluster at once, and writes what they leave to a file. */
export function recordNodes(cluster: ShellCluster, name: string): void {
  const nodes = cluster.names.map((node): RecordedNode => {
    const { replicas } = cluster.node(node).cluster!;
    const shards = replicas.metadata.machine.shards.groups.map(group => {
      const { machine, driver } = replicas.shard(group)!;
      return { group, at: driver.applied, pages: pagesOf(machine, driver.applied) };
    });
    cluster.kill(node, 'process');
    const { directoryId, formation, files, values } = cluster.diskOf(node);
    return {
      name: node,
      directoryId,
      formation: digitsOf(formation!),
      files: files.list().map(file => [file.name, digitsOf(files.read(file.name, 0, file.bytes))]),
      values: values.pairs(EVERYTHING).map(([key, value]) => [digitsOf(key), digitsOf(value)]),
      shards,
    };
  });
  writeFileSync(join(RECORDED_NODES, `${name}.json.gz`), gzipSync(JSON.stringify(nodes), { level: 9 }));
}

export const readNodes = (file: string): RecordedNode[] =>
  JSON.parse(gunzipSync(readFileSync(join(RECORDED_NODES, file))).toString()) as RecordedNode[];

/** The disk that the node has left. */
export async function diskOf({ name, directoryId, formation, files, values }: RecordedNode): Promise<ShellDisk> {
  const disk = new ShellDisk(directoryId, new SeededRandom(1).fork(name));
  disk.formation = bytesOf(formation);
  disk.files.perform({
    number: 1,
    operations: [
      ...files.flatMap(([file, bytes]) => [
        { do: 'create', file } as const,
        { do: 'write', file, position: 0, buffers: [bytesOf(bytes)] } as const,
        { do: 'sync', file } as const,
      ]),
      { do: 'sync-directory' },
    ],
  });
  const puts = values.map(([key, value]) => ({ type: 'put', key: bytesOf(key), value: bytesOf(value) }) as const);
  await disk.values.batch(puts, { sync: true });
  return disk;
}

/** The states that this build makes of the shard's log, and of its recorded checkpoint. */
export function statesOf(disk: ShellDisk, { group, at, pages }: RecordedShard): readonly (readonly RecordedPage[])[] {
  const replayed = new ShardMachine();
  applyAll(
    replayed,
    readLog(disk.files, group).filter(({ index }) => index <= at.index),
  );
  checkInvariants(replayed);
  const stored = pages.map(([space, kind, number, bytes]): Page => {
    return { key: { space, kind, number }, bytes: bytesOf(bytes) };
  });
  const restored = restoreMachine(stored, at);
  checkInvariants(restored);
  return [pagesOf(replayed, at), pagesOf(restored, at)];
}

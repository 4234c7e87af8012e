import type { GroupId } from '../../../src/lib/ids.ts';
import type { ShardEffects } from '../../../src/queue/commands/effects.ts';
import { ShardMachine } from '../../../src/queue/shard-machine.ts';
import type { ReplicaOptions, Replicated } from '../../../src/replication/replica/replica.ts';
import { DEFAULT_OPTIONS } from '../../scenario/replica.ts';

/** For tests of one replica that neither take checkpoints nor fill others. */
export const REPLICA_OPTIONS: ReplicaOptions = {
  raft: DEFAULT_OPTIONS,
  entryBytesMax: 1_024,
  proposalBytesMax: 4_096,
  inflightEntriesMax: 4,
  sliceMs: 8,
  commitLateMs: 10,
  gatherMs: 0,
  checkpoints: {
    entries: 1_000,
    bytes: 1_000_000,
    idleMs: 1_000_000,
    pageBytes: 1_000,
    trailingEntries: 10,
    trailingBytesMax: 10_000,
    catchUpBytesMax: 10_000,
  },
  behindStandbyBytesMax: 0,
  snapshots: {
    chunkBytes: 1_000,
    pageBytes: 1_000,
    keptBytesMax: 1_000_000,
    keptForStandbyBytesMax: 1_000_000,
    idleMs: 1_000_000,
    chunksAhead: 4,
    repeatMs: 1_000_000,
  },
};

/** An empty shard without clients. */
export const emptyShard = (group: GroupId): Replicated<ShardEffects> => ({
  group,
  machine: new ShardMachine(),
  listener: { applied: () => {}, roleChanged: () => {}, serving: () => {}, roundConfirmed: () => {} },
  headBytesMax: 8,
  head: () => new Uint8Array(8),
  entryTimeMs: () => 0,
  liveReferences: () => [],
  restore: () => ({ take: () => {}, prepare: async () => () => {} }),
});

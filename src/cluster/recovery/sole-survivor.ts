import { locationsOf, shardOf } from '../../broker/records/topology-records.ts';
import { ByteWriter } from '../../lib/bytes.ts';
import { type GroupId, incarnation, METADATA_GROUP, type NodeId, type Term } from '../../lib/ids.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { NEWEST_VERSION, VERSIONS } from '../../lib/versions.ts';
import { type Command, writeCommand } from '../../queue/commands/command-table.ts';
import { writeLeaderBatch, writePayloadHeader } from '../../queue/commands/entry-codec.ts';
import type { Page } from '../../raft/checkpoint.ts';
import { firstTermOf } from '../../raft/epochs.ts';
import type { GroupWrite, RecoveredGroup } from '../../raft/log-store.ts';
import { encodeMembership, NO_MEMBERS } from '../../raft/membership.ts';
import { type Entry, type EntryId, EntryKind } from '../../raft/messages.ts';
import { emptyReplica, isInUse } from '../../replication/replica/given-up.ts';
import type { NodeStore } from '../../replication/replica/node-store.ts';
import { NOTHING } from '../../replication/replica/raft-start.ts';
import { assessReplica } from '../../replication/replica/replica-start.ts';
import { upstreamConsent } from '../../service-definitions/federation/upstream.ts';
import { scheduleConsent } from '../../service-definitions/schedule/definition.ts';
import { shovelConsent } from '../../service-definitions/shovel/consent.ts';
import { decodeFormation, encodeFormation, type Formation, type Recovery } from '../metadata/formation.ts';
import { encodeRequest, METADATA_HEAD_BYTES, writeMetadataHead } from '../metadata/metadata-command-codec.ts';
import {
  changeParameter,
  type MetadataCommand,
  promoteStandby,
  raiseVersion,
  recoverShard,
  setShardReplicas,
} from '../metadata/metadata-commands.ts';
import { MetadataMachine } from '../metadata/metadata-machine.ts';
import { readEntry, type SalvagedShard, salvageShard } from './damaged-shard.ts';
import { lastEntries, lastIdOf } from './last-entries.ts';

/** The data that one disk has of a cluster whose other disks are lost. */
export interface Survivor {
  readonly self: NodeId;
  readonly formation: Formation;
  readonly metadata: MetadataMachine;
  /** Groups that are intact on this disk, up to the time when the node stopped. */
  readonly whole: readonly GroupId[];
  /** Groups that only other nodes had: their queues will be empty. */
  readonly absent: readonly GroupId[];
  /** Some of the `whole` groups, and perhaps group 0, that are marked as damaged: they may lack their last entries. */
  readonly doubtful: readonly GroupId[];
  /** How damaged shards continue without the data that cannot be read. */
  readonly rests: ReadonlyMap<GroupId, SalvagedShard>;
  /** The last entries whose effects the checkpoints of the groups contain. */
  readonly checkpoints: ReadonlyMap<GroupId, EntryId>;
  /** Groups that cannot continue from this disk, either: their data is kept, but they are not served. */
  readonly damaged: readonly GroupId[];
  /** The groups as they continue. */
  readonly recovered: ReadonlyMap<GroupId, RecoveredGroup>;
}

/**
 * Reads the disk without changing it. Returns a sentence if the cluster cannot continue from it. A standby continues with its groups as they
 * were at a moment: see `truncatedAt`. `checksAll`: also reads the bodies of shards in which no damage is known.
 */
export async function inspectSurvivor(
  store: NodeStore,
  recovered: ReadonlyMap<GroupId, RecoveredGroup> = store.recovered,
  { checksAll = false } = {},
): Promise<Result<Survivor, string>> {
  const found = recovered.get(METADATA_GROUP);
  const formation = store.formation && decodeFormation(store.formation);
  const self = formation?.members.find(({ directoryId }) => directoryId === store.directoryId)?.id;
  const isMember = formation !== undefined && self !== undefined && found !== undefined && isInUse(found);
  if (!isMember) return failed('it has no data of the cluster');
  const pages: Page[] = [];
  const loaded = await store.loadCheckpoint(METADATA_GROUP, found.base.generation, page => pages.push(page));
  const start = assessReplica(withoutDamageMark(found), loaded);
  if (start.from === 'a-leader') return failed(`its record of users, queues and bindings is damaged: ${start.reason}`);
  const restored = start.from === 'checkpoint' ? start.at : undefined;
  const metadata = new MetadataMachine(restored && { pages, at: restored.index });
  for (const { term, first, last } of found.log) {
    for (let index = Math.max(first, metadata.applied + 1); index <= last; index++) {
      const entry = await readEntry({ group: METADATA_GROUP, index, term }, store);
      if (entry === undefined)
        return failed(`its record of users, queues and bindings is damaged: entry ${index} cannot be read`);
      if (entry.kind === EntryKind.command) metadata.apply(entry, entry.payload);
    }
  }
  const groups = metadata.shards.groups;
  const absent = groups.filter(group => !isInUse(recovered.get(group)));
  const damaged: GroupId[] = [];
  const rests = new Map<GroupId, SalvagedShard>();
  const checkpoints = new Map(restored && [[METADATA_GROUP, restored]]);
  const sessions = metadata.members.all().map(({ id, lastIncarnation }) => [id, incarnation(lastIncarnation)] as const);
  const incomplete = new Set(store.missingEntries().map(({ group }) => group));
  for (const group of groups.filter(each => !absent.includes(each))) {
    const shard = recovered.get(group)!;
    const checkpoint = await store.loadCheckpoint(group, shard.base.generation, () => {});
    if (typeof checkpoint !== 'string') checkpoints.set(group, checkpoint);
    const isDamaged = assessReplica(shard, checkpoint).from === 'a-leader' || incomplete.has(group);
    if (!isDamaged && !checksAll) continue;
    const rest = await salvageShard(shard, sessions, store, nextVersion(metadata, self));
    if (rest === undefined) damaged.push(group);
    else if (isDamaged || rest.entries.length > 0) rests.set(group, rest);
  }
  const whole = groups.filter(group => !absent.includes(group) && !damaged.includes(group));
  const doubtful = [METADATA_GROUP, ...whole].filter(group => recovered.get(group)!.damaged);
  return succeeded({ self, formation, metadata, whole, doubtful, absent, rests, checkpoints, damaged, recovered });
}

const nextVersion = ({ members, version }: MetadataMachine, self: NodeId): number =>
  members.get(self)?.standing === 'standby' ? version : NEWEST_VERSION;

/** Returns the group as it was when this entry was its last one; undefined if its log does not contain the entry. */
export function truncatedAt(found: RecoveredGroup, { index, term }: EntryId): RecoveredGroup | undefined {
  const { base, log, hardState, configurations } = found;
  const isInLog = log.some(run => run.first <= index && index <= run.last && run.term === term);
  if (!isInLog && (base.last.index !== index || base.last.term !== term)) return undefined;
  return {
    ...found,
    hardState: { ...hardState, commit: Math.min(hardState.commit, index) },
    log: log.filter(({ first }) => first <= index).map(run => ({ ...run, last: Math.min(run.last, index) })),
    configurations: configurations.filter(one => one.index <= index),
  };
}

/** The operator accepts that entries may be missing at the end of a damaged group. */
const withoutDamageMark = (found: RecoveredGroup): RecoveredGroup => ({ ...found, damaged: false });

/**
 * Makes this node the only voter of every group. All entries in its logs count as committed, because no other node can tell whether they
 * were. The change is a normal entry, in a term that no other node can have. Resolves when it is durable. A standby keeps the version of
 * the cluster, so that nodes of the same release can join. `isEarlier`: it returns to an earlier time, so schedules, shovels and upstreams
 * are paused, because they would repeat what they have done since then. `asCopy`: the former cluster continues, too, so the same work is
 * paused, and the formation names neither that cluster nor its nodes.
 */
export async function becomeSoleVoter(
  { clusterId, ...recovery }: { readonly clusterId: string } & Omit<Recovery, 'of'>,
  { self, formation, metadata, whole, absent, damaged, rests, checkpoints, recovered }: Survivor,
  store: NodeStore,
  { isEarlier = false, asCopy = false } = {},
): Promise<void> {
  // A new cluster id prevents links to nodes that still have their former disks. They end when they hear of the recovery.
  const recoveries = [...(formation.recoveries ?? []), { of: asCopy ? '' : formation.clusterId, ...recovery }];
  const members = formation.members.filter(({ id }) => !asCopy || id === self);
  const isStandby = metadata.members.get(self)?.standing === 'standby';
  const version = nextVersion(metadata, self);
  // An interrupted promotion is repeated with the same id.
  if (formation.clusterId !== clusterId)
    await store.saveFormation(
      encodeFormation({ ...formation, clusterId, members, recoveries, version, isStandby: false }),
    );
  const named = [METADATA_GROUP, ...metadata.shards.groups];
  for (const group of [...store.recovered.keys()]) if (!named.includes(group)) await discard(group, store);
  // Except at a recovery point, a shard may have lost numbers that other shards know. So all begin a new epoch (R37).
  const beginsEpoch = recovery.by === undefined && version >= VERSIONS.v72;
  const epoch = metadata.shards.lastEpoch + 1;
  const firstTerm = (group: GroupId): Term => firstTermOf(beginsEpoch ? epoch : metadata.shards.epochOf(group));
  const running = metadata.members.list().map(({ id }) => id);
  for (const group of absent) await startEmptyGroup(group, self, store, firstTerm(group));
  for (const { group, timeMs = 0 } of await lastEntries({ recovered, findEntry: store.findEntry.bind(store) })) {
    if (!whole.includes(group)) continue;
    const beginning = { rest: rests.get(group), at: checkpoints.get(group), firstTerm: firstTerm(group) };
    const payloads = version >= VERSIONS.v73 ? firstEntries(metadata, group, timeMs) : [];
    await continueAlone(recovered.get(group)!, self, store, { ...beginning, payloads });
  }
  const map = [
    ...[...absent, ...whole].map(group => recoverShard({ group, epoch, survivor: self, lastIndex: 0, running })),
    ...damaged.map(group => setShardReplicas({ group, replicas: [self], preferredLeader: self })),
  ];
  // Group 0 comes last: while it has its former members, the whole procedure can be repeated.
  const commands = [isStandby ? promoteStandby({ node: self }) : raiseVersion(version), ...(beginsEpoch ? map : [])];
  const payloads = [payloadOf([...commands, ...(isEarlier || asCopy ? pauseCommands(metadata) : [])])];
  await continueAlone(recovered.get(METADATA_GROUP)!, self, store, { payloads, at: checkpoints.get(METADATA_GROUP) });
  // A later promotion must not return to them.
  await store.recoveryPoints.clear();
}

/** Work without the consent of an operator is paused, as after `warren restore`. */
const pauseCommands = ({ parameters }: MetadataMachine): MetadataCommand[] =>
  parameters
    .list()
    .filter(({ component }) => CONSENTS.some(consent => consent.component === component))
    .map(({ vhost, component, name }) => changeParameter({ kind: 'clear-parameter', vhost, component, name }));

const CONSENTS = [scheduleConsent, shovelConsent, upstreamConsent];

function payloadOf(commands: readonly MetadataCommand[]): Uint8Array {
  const out = new ByteWriter();
  out.bytes(new Uint8Array(METADATA_HEAD_BYTES));
  for (const command of commands) out.bytes(encodeRequest({ id: undefined, command }));
  const payload = out.finish();
  writeMetadataHead(payload);
  return payload;
}

/** The number of commands with which an entry stays far below its limit. */
const ENTRY_COMMANDS_MAX = 5_000;

/**
 * Returns the first entries of a shard after the recovery, with the time of the one before them. They end the nodes' consumers and leases before
 * any message becomes due (R41). Neither that nor the time without a cluster may delete a queue.
 */
function firstEntries({ members, topology, version }: MetadataMachine, group: GroupId, timeMs: number): Uint8Array[] {
  const fences = members
    .all()
    .filter(({ lastIncarnation }) => lastIncarnation > 0)
    .map(
      ({ id, lastIncarnation }): Command => ({ kind: 'fence', node: id, incarnation: incarnation(lastIncarnation) }),
    );
  const leaseEnds = topology
    .queues()
    .flatMap(locationsOf)
    .filter(place => shardOf(place) === group)
    .map(({ id }): Command => ({ kind: 'drop-lost', queue: id, positions: [], letters: [] }));
  const all: Command[] = [
    ...members.all().map(({ id }): Command => ({ kind: 'keep-queues-of', node: id })),
    // Earlier versions have no leases, and count a fence as a failure.
    ...(version >= VERSIONS.v75 ? [...fences, ...leaseEnds] : []),
    { kind: 'use-queues' },
  ];
  return Array.from({ length: Math.ceil(all.length / ENTRY_COMMANDS_MAX) }, (_, i) => {
    const some = all.slice(i * ENTRY_COMMANDS_MAX, (i + 1) * ENTRY_COMMANDS_MAX);
    const [commands, out] = [new ByteWriter(), new ByteWriter()];
    for (const command of some) writeCommand(commands, command);
    writePayloadHeader(out, timeMs);
    writeLeaderBatch(out, some.length, commands.finish());
    return out.finish();
  });
}

interface StartOptions {
  readonly rest?: SalvagedShard | undefined;
  readonly payloads: readonly Uint8Array[];
  readonly firstTerm?: Term;
  /** The last entry whose effects the checkpoint contains. */
  readonly at: EntryId | undefined;
}

async function continueAlone(
  found: RecoveredGroup,
  self: NodeId,
  store: NodeStore,
  { rest, payloads, at = NOTHING, firstTerm = 0 }: StartOptions,
): Promise<void> {
  const { group, hardState } = found;
  const term = Math.max(hardState.term, firstTerm) + 1;
  const replaced = rest?.entries ?? [];
  const { index } = replaced.at(-1) ?? lastIdOf(found);
  const payload = encodeMembership({ ...NO_MEMBERS, voters: [self] });
  const entries: Entry[] = [...replaced, { kind: EntryKind.configuration, term, index: index + 1, payload }];
  entries.push(...payloads.map((payload, i) => ({ kind: EntryKind.command, term, index: index + 2 + i, payload })));
  const writes: GroupWrite[] = [{ group, hardState: { ...hardState, term, vote: self }, entries, base: undefined }];
  // Earlier entries may be damaged. The log begins after the checkpoint, so that other nodes are filled from that and not from them.
  if (at.index > found.base.last.index) {
    const { membership } = found.configurations.findLast(one => one.index <= at.index) ?? found.base;
    store.resetLive(group);
    writes.push({ group, hardState: undefined, entries: [], base: { ...found.base, last: at, membership } });
  }
  await writeAndFlush(store, ...writes);
  if (found.damaged) await store.setDamaged(group, false);
}

/** Deletes a shard that was created after the state with which the cluster continues, because a new shard will get its number. */
async function discard(group: GroupId, store: NodeStore): Promise<void> {
  await emptyReplica(group, store);
  await store.setDamaged(group, false);
}

async function startEmptyGroup(group: GroupId, self: NodeId, store: NodeStore, firstTerm: Term): Promise<void> {
  const isBehind = (store.writtenState(group)?.hardState.term ?? 0) < firstTerm;
  const hardState = isBehind ? { term: firstTerm + 1, vote: undefined, commit: 0 } : undefined;
  const membership = { ...NO_MEMBERS, voters: [self] };
  const base = { last: NOTHING, membership, generation: store.lastGenerationOf(group) + 1 };
  await writeAndFlush(store, { group, hardState, entries: [], base });
  await store.setDamaged(group, false);
}

const writeAndFlush = async (store: NodeStore, ...writes: readonly GroupWrite[]): Promise<void> => {
  const all = writes.map(write => new Promise<void>(resolve => store.journal.append(write, resolve)));
  store.flush();
  await Promise.all(all);
};

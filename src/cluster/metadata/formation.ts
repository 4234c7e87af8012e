import { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { crc32 } from '../../lib/crc32.ts';
import { type NodeId, nodeId } from '../../lib/ids.ts';
import { list, number, record, text, type ValueOf } from '../../lib/layout.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { NO_MEMBERS } from '../../raft/membership.ts';
import type { Membership } from '../../raft/messages.ts';
import type { NodeIdentity } from '../../replication/transport/transport.ts';

const foundingMember = record({ id: number<NodeId>('u32'), name: text(), directoryId: text(), address: text() });
export type FoundingMember = ValueOf<typeof foundingMember>;
export const foundingMembers = list('u32', foundingMember);

/** An empty node that forms a cluster with others. */
export interface Founder extends Omit<FoundingMember, 'id'> {
  readonly newestVersion: number;
}

/** The cluster that a data directory belongs to, and the node's identity in it (R9). */
export interface Formation {
  readonly clusterId: string;
  /** The founders, ascending by name and id, so that every founder computes the same. For a later member: the members at that time. */
  readonly members: readonly FoundingMember[];
  /** Whether the node was added later: it votes in no group until a leader has made it a voter. */
  readonly hasJoined: boolean;
  /** Only builds that support this version may take part, or open the data directory (R22). */
  readonly version: number;
  /** Whether the node only follows the cluster: it never votes or leads. */
  readonly isStandby?: boolean;
  /** The clusters that this one continues after the loss of a majority, from the first to the last. */
  readonly recoveries?: readonly Recovery[];
}

/** A recovery of a cluster from the disk of one node, which gave it another id. */
export interface Recovery {
  /** The id of the cluster before. Empty for a copy of a standby, which succeeds no cluster. */
  readonly of: string;
  /** By the clock of the recovered node. */
  readonly atMs: number;
  /** The shard time of the newest entry on its disk. */
  readonly newestMs: number;
  /** The standby that took over. The nodes of the former cluster then end, also if they were alive. Undefined after another recovery. */
  readonly by?: string | undefined;
}

/** Whether the cluster was made from a copy of a standby, while the primary continues. Its node has no links to other nodes (R35). */
export const isCopy = (formation: Formation | undefined): boolean =>
  formation?.recoveries?.some(({ of }) => of === '') === true;

/** The replicated id of a copy is that of the original. This one distinguishes them; undefined if the cluster is no copy. */
export const copyIdOf = (formation: Formation): string | undefined =>
  isCopy(formation) ? formation.clusterId : undefined;

/** The maximum number of voters of group 0: more would only make each change slower (R9). */
const METADATA_VOTERS_MAX = 5;

/** The largest odd number up to the number of members, and up to five. The other members learn. */
export const metadataVoterCount = (members: number): number =>
  Math.max(1, Math.min(METADATA_VOTERS_MAX, members - ((members + 1) % 2)));

/** Returns the cluster that these nodes form, after all of them have reported that they are empty. */
export function formCluster(clusterName: string, founders: readonly Founder[]): Formation {
  const members = [...founders]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, directoryId, address }, i) => ({ id: nodeId(i + 1), name, directoryId, address }));
  const version = Math.min(...founders.map(({ newestVersion }) => newestVersion));
  const out = new ByteWriter();
  out.string(clusterName);
  for (const { name, directoryId } of members) {
    out.string(name);
    out.string(directoryId);
  }
  const hex = (value: number): string => value.toString(16).padStart(8, '0');
  const bytes = out.view();
  return { clusterId: hex(crc32(bytes)) + hex(crc32(bytes, 0x5a5a5a5a)), members, hasJoined: false, version };
}

/** Returns the membership of group 0 before its first entry, if this node may know it. */
export function metadataMembership({ members, hasJoined }: Pick<Formation, 'members' | 'hasJoined'>): Membership {
  if (hasJoined) return NO_MEMBERS;
  const ids = members.map(member => member.id);
  const voters = metadataVoterCount(ids.length);
  return { voters: ids.slice(0, voters), outgoing: [], learners: ids.slice(voters) };
}

/** A node refuses a format that it does not know. `joined` and `recovered` end with a checksum. */
const FormationFormat = { first: 1, withVersion: 2, joined: 3, recovered: 4, standby: 5 } as const;
export const FORMATION_FORMAT_MAX = FormationFormat.standby;

function formatOf({ hasJoined, version, isStandby, recoveries = [] }: Formation): number {
  if (isStandby || recoveries.some(({ by }) => by !== undefined)) return FormationFormat.standby;
  if (recoveries.length > 0) return FormationFormat.recovered;
  if (hasJoined) return FormationFormat.joined;
  return version === VERSIONS.first ? FormationFormat.first : FormationFormat.withVersion;
}

export function encodeFormation(formation: Formation): Uint8Array {
  const out = new ByteWriter();
  const format = formatOf(formation);
  out.u8(format);
  if (format !== FormationFormat.first) out.u32(formation.version);
  if (format >= FormationFormat.recovered) writeRecoveries(out, formation, format);
  out.string(formation.clusterId);
  foundingMembers.write(out, formation.members);
  if (format >= FormationFormat.joined) out.u32(crc32(out.view()));
  return out.finish();
}

const FormationFlag = { hasJoined: 1, isStandby: 2 } as const;

function writeRecoveries(
  out: ByteWriter,
  { hasJoined, isStandby = false, recoveries = [] }: Formation,
  format: number,
): void {
  out.u8((hasJoined ? FormationFlag.hasJoined : 0) | (isStandby ? FormationFlag.isStandby : 0));
  out.u32(recoveries.length);
  for (const { of, atMs, newestMs, by = '' } of recoveries) {
    out.string(of);
    out.u48(atMs);
    out.u48(newestMs);
    if (format >= FormationFormat.standby) out.string(by);
  }
}

function readRecoveries(reader: ByteReader, format: number): Pick<Formation, 'hasJoined' | 'isStandby' | 'recoveries'> {
  const flags = reader.u8();
  const recoveries: Recovery[] = [];
  for (let count = reader.u32(); count > 0; count--) {
    const recovery = { of: reader.string(), atMs: reader.u48(), newestMs: reader.u48() };
    const by = format >= FormationFormat.standby ? reader.string() : '';
    recoveries.push(by === '' ? recovery : { ...recovery, by });
  }
  const isStandby = (flags & FormationFlag.isStandby) !== 0;
  return {
    hasJoined: (flags & FormationFlag.hasJoined) !== 0,
    ...(isStandby && { isStandby }),
    ...(recoveries.length > 0 && { recoveries }),
  };
}

/** Returns undefined for bytes of a later format. Throws `TruncatedError` for bytes that end early. */
export function decodeFormation(bytes: Uint8Array): Formation | undefined {
  const reader = new ByteReader(bytes);
  const format = reader.u8();
  if (format < FormationFormat.first || format > FORMATION_FORMAT_MAX) return undefined;
  const version = format === FormationFormat.first ? VERSIONS.first : reader.u32();
  const more =
    format >= FormationFormat.recovered
      ? readRecoveries(reader, format)
      : { hasJoined: format === FormationFormat.joined };
  const clusterId = reader.string();
  return { clusterId, members: foundingMembers.read(reader), version, ...more };
}

export type FormationStep =
  | { readonly do: 'wait'; readonly missing: readonly string[] }
  | { readonly do: 'form' | 'follow'; readonly formation: Formation }
  /** There is a cluster that does not know this directory: its members must add this node. */
  | { readonly do: 'join'; readonly clusterId: string };

/**
 * Returns the next step of an empty node. It forms a cluster only when every configured member has answered and is empty. Otherwise it
 * follows the existing cluster, or joins it if this node is not a member yet. A node that is not configured itself never forms a cluster.
 */
export function nextFormationStep(
  clusterName: string,
  self: Founder,
  configured: readonly string[],
  heard: readonly NodeIdentity[],
): FormationStep {
  for (const peer of heard) {
    if (peer.clusterId === undefined) continue;
    const formation = decodeFormation(peer.clusterState);
    const known = formation?.members.find(
      ({ name, directoryId }) => name === self.name && directoryId === self.directoryId,
    );
    if (formation !== undefined && known !== undefined) return { do: 'follow', formation };
    return { do: 'join', clusterId: peer.clusterId };
  }
  // This node joins the configured nodes, even if it starts before them.
  if (configured.length > 0 && !configured.includes(self.name)) return { do: 'wait', missing: configured };
  const missing = configured.filter(name => name !== self.name && !heard.some(peer => peer.nodeName === name));
  if (missing.length > 0) return { do: 'wait', missing };
  const founders = heard.map(({ nodeName: name, ...rest }) => ({ name, ...rest }));
  return { do: 'form', formation: formCluster(clusterName, [self, ...founders]) };
}

import type { MemberStanding } from '../../broker/operators/member-row.ts';
import type { BrokerError } from '../../broker/port/broker-error.ts';
import { VERSIONS } from '../../lib/versions.ts';
import type { MemberListView, MemberRecord } from './member-list.ts';
import type { CommandOf } from './metadata-commands.ts';
import type { ShardMapView } from './shard-map.ts';

/** With this number of replicas a shard survives the failure of one node, so no node may leave if fewer would remain. */
const REPLICAS_KEPT = 3;

/** Explains to operators why the member cannot have this standing now; undefined if it can. */
export function refusalOfStanding(
  member: MemberRecord,
  standing: MemberStanding,
  members: MemberListView,
  shards: ShardMapView,
): string | undefined {
  if (standing === 'standby') return `node ${member.name} is not a standby: ${JOIN_EMPTY}`;
  if (member.standing === 'standby')
    return standing === 'removed' ? undefined : `node ${member.name} is a standby: it can only be promoted or removed`;
  return standing === 'staying' ? undefined : refusalToLeave(member, standing, members, shards);
}

/** Explains why a node with this data directory cannot join now; undefined if it can. */
export function refusalToJoin(
  { name, directoryId, isStandby = false }: CommandOf<'join'>,
  members: MemberListView,
  version: number,
): BrokerError | undefined {
  const known = members.participant(name, directoryId);
  if (known?.replacedBy !== undefined) {
    const text = `directory ${directoryId} of node '${name}' was replaced by another`;
    return { code: 'access-refused', text };
  }
  if (known?.standing === 'removed') {
    const text = `node '${name}' was removed from the cluster; it needs an empty data directory to join again`;
    return { code: 'access-refused', text };
  }
  const old = members.named(name);
  if (known !== undefined || old === undefined) return undefined;
  if ((old.standing === 'standby') !== isStandby) return { code: 'access-refused', text: otherKindOf(old) };
  if (version < VERSIONS.movingMembers || members.currentIncarnation(old.id) === undefined) return undefined;
  return { code: 'unavailable', text: `node '${old.name}' still counts as running with another directory` };
}

const JOIN_EMPTY = 'only a node with a new name and an empty data directory can join as one';

/** Explains why a node with an empty data directory cannot have the name of this member: one of them is a standby, the other is not. */
export const otherKindOf = ({ name, standing }: MemberRecord): string =>
  standing === 'standby'
    ? `node ${name} is a standby: set standby: true, or remove it first`
    : `node ${name} is not a standby: ${JOIN_EMPTY}`;

function refusalToLeave(
  { id, name }: MemberRecord,
  standing: 'leaving' | 'removed',
  members: MemberListView,
  shards: ShardMapView,
): string | undefined {
  const held = shards.heldBy(id).length;
  if (standing === 'removed' && held > 0) return `node ${name} still holds replicas of ${held} shards: drain it first`;
  const others = members.list().filter(member => member.id !== id && member.standing === 'staying');
  const running = others.filter(member => members.currentIncarnation(member.id) !== undefined);
  const needed = Math.min(REPLICAS_KEPT, Math.max(1, ...shards.list().map(({ replicas }) => replicas.length)));
  if (running.length >= needed) return undefined;
  const remedy = others.length >= needed ? 'start those that are down first' : 'add a node first';
  return `without ${name} only ${running.length} running nodes would be left for ${needed} replicas of each shard: ${remedy}`;
}

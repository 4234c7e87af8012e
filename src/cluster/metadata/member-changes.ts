import type { NodeStart } from '../../broker/records/topology-records.ts';
import { type GroupId, type Incarnation, incarnation, type LogIndex, type NodeId } from '../../lib/ids.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { refusalOfStanding, refusalToJoin } from './leaving.ts';
import type { MemberList, MemberRecord } from './member-list.ts';
import type { CommandOf } from './metadata-commands.ts';
import type { MetadataPages, MetadataState } from './metadata-pages.ts';
import { DONE, type GrowingEffects, type MetadataReply, refused } from './metadata-replies.ts';
import { afterStep, NO_SWITCHOVERS } from './switchovers.ts';

/** The maximum number of queues that one request removes with their node; the leader continues with further requests (R10, R21). */
const QUEUES_ENDED_PER_STEP = 400;

/** The parts of group 0's machine that these rules change. */
export interface ChangedMachine {
  readonly state: MetadataState;
  readonly pages: MetadataPages;
  readonly effects: GrowingEffects;
}

const noMember = (node: NodeId): MetadataReply => refused({ code: 'invalid', text: `node ${node} is no member` });

export function registerStart(
  machine: ChangedMachine,
  { node, directoryId, token }: CommandOf<'register-start'>,
): MetadataReply {
  const { members, requests } = machine.state;
  const member = members.get(node);
  const isMember = member !== undefined && members.named(member.name) === member;
  if (!isMember || member.directoryId !== directoryId) {
    return refused({ code: 'access-refused', text: `node ${node} with directory ${directoryId} is no member` });
  }
  machine.pages.beforeClusterChange('members');
  const given = members.start(node, token);
  if (given > member.lastIncarnation) {
    fenceLast(machine, member);
    machine.pages.beforeSessionChange(node);
    requests.begin(node, given);
    machine.effects.membersChanged = true;
  }
  return { kind: 'started', incarnation: given };
}

export function join(machine: ChangedMachine, joining: CommandOf<'join'>): MetadataReply {
  const { members, shards, version } = machine.state;
  if (machine.state.clusterId === '') return refused({ code: 'unavailable', text: 'the cluster is not formed yet' });
  const refusal = refusalToJoin(joining, members, version);
  if (refusal !== undefined) return refused(refusal);
  const known = members.participant(joining.name, joining.directoryId);
  const old = members.named(joining.name);
  machine.pages.beforeClusterChange('members');
  machine.effects.membersChanged = true;
  if (known !== undefined) {
    members.updateAddress(known.id, joining.address);
    return { kind: 'joined', node: known.id };
  }
  if (old === undefined) {
    const { id } = members.add(joining, undefined, joining.isStandby ? 'standby' : 'staying');
    return { kind: 'joined', node: id };
  }
  fenceLast(machine, old);
  const { id } = members.replace(old, joining);
  if (version >= VERSIONS.movingMembers) {
    machine.pages.beforeClusterChange('shards');
    shards.replace(old.id, id);
    machine.effects.shardsChanged = true;
  }
  return { kind: 'joined', node: id };
}

/** Called for the only node that is left. The jobs of the others are free at once, because their incarnations end. */
export function promoteStandby(machine: ChangedMachine, { node }: CommandOf<'take-over'>): MetadataReply {
  const { members, shards } = machine.state;
  for (const part of ['cluster', 'members', 'shards'] as const) machine.pages.beforeClusterChange(part);
  machine.state.switchovers = NO_SWITCHOVERS;
  for (const member of members.withStandbys()) {
    fenceLast(machine, member);
    members.setStanding(member.id, member.id === node ? 'staying' : 'removed');
  }
  for (const { group } of shards.list()) shards.set({ group, replicas: [node], preferredLeader: node });
  machine.effects.membersChanged = true;
  machine.effects.shardsChanged = true;
  return DONE;
}

export function switchover(machine: ChangedMachine, step: CommandOf<'hand-over'>, index: LogIndex): MetadataReply {
  const after = afterStep(machine.state.switchovers, step, index, machine.state.members);
  if (!after.ok) return refused({ code: 'unavailable', text: after.error });
  machine.pages.beforeClusterChange('cluster');
  machine.state.switchovers = after.value;
  return DONE;
}

export function changeMember(
  machine: ChangedMachine,
  node: NodeId,
  change: (members: MemberList) => void,
): MetadataReply {
  if (machine.state.members.get(node) === undefined) return noMember(node);
  machine.pages.beforeClusterChange('members');
  change(machine.state.members);
  machine.effects.membersChanged = true;
  return DONE;
}

export function setStanding(machine: ChangedMachine, { node, standing }: CommandOf<'set-standing'>): MetadataReply {
  const { members, shards } = machine.state;
  const member = members.get(node);
  if (member?.standing === standing) return DONE;
  if (member === undefined || members.named(member.name) !== member) return noMember(node);
  // A standby holds nothing that could move.
  if (member.standing === 'standby' && standing === 'leaving') return DONE;
  const refusal = refusalOfStanding(member, standing, members, shards);
  if (refusal !== undefined) return refused({ code: 'invalid', text: refusal });
  machine.pages.beforeClusterChange('members');
  members.setStanding(node, standing);
  machine.effects.membersChanged = true;
  if (standing === 'removed') fenceLast(machine, member);
  return DONE;
}

export function setShardReplicas(
  machine: ChangedMachine,
  { group, replicas, preferredLeader }: CommandOf<'set-shard-replicas'>,
): MetadataReply {
  const { members, shards, topology, version } = machine.state;
  const today = version >= VERSIONS.leavingMembers ? members.list() : members.all();
  const stranger = replicas.find(replica => !today.some(({ id }) => id === replica));
  if (stranger !== undefined) return noMember(stranger);
  if (!replicas.includes(preferredLeader))
    return refused({
      code: 'invalid',
      text: `node ${preferredLeader} has no replica of shard ${group} and cannot lead it`,
    });
  machine.pages.beforeClusterChange('shards');
  const { nextExchange } = topology.counters;
  shards.set({ group, replicas, preferredLeader }, version >= VERSIONS.newShards ? nextExchange : 0);
  machine.effects.shardsChanged = true;
  return DONE;
}

/** One node at a time may fence a shard, and only that node lifts the fence. */
export function fenceShard(
  machine: ChangedMachine,
  { group, node, isFenced }: CommandOf<'fence-shard'>,
): MetadataReply {
  const { members, shards } = machine.state;
  const holder = shards.fences.get(group);
  if (!isFenced) {
    if (holder === node) liftFence(machine, group);
    return DONE;
  }
  if (holder !== undefined) {
    const text = `${members.get(holder)!.name} is recovering shard ${group} already; try again in 10 seconds`;
    return refused({ code: 'unavailable', text });
  }
  machine.pages.beforeClusterChange('shards');
  shards.fence(group, node);
  machine.effects.shardsChanged = true;
  return DONE;
}

function liftFence(machine: ChangedMachine, group: GroupId): void {
  machine.pages.beforeClusterChange('shards');
  machine.state.shards.lift(group);
  machine.effects.shardsChanged = true;
}

/** Refused if a node has returned since the replicas were compared: the shard may have its majority again. */
export function recoverShard(machine: ChangedMachine, command: CommandOf<'recover-shard'>): MetadataReply {
  const { group, epoch, survivor, running } = command;
  const { members, shards } = machine.state;
  const present = members.list().map(({ id }) => id);
  const hasReturned = present.some(id => members.currentIncarnation(id) !== undefined && !running.includes(id));
  if (hasReturned || !present.includes(survivor) || epoch <= shards.epochOf(group))
    return refused({ code: 'unavailable', text: 'the cluster has changed in the meantime; repeat the command' });
  machine.pages.beforeClusterChange('shards');
  shards.recover(group, command);
  machine.effects.shardsChanged = true;
  return DONE;
}

/** Called when the lease of the incarnation has ended, and again while its queues still have names. */
export function expireIncarnation(machine: ChangedMachine, start: CommandOf<'expire-incarnation'>): MetadataReply {
  if (machine.state.members.isCurrent(start)) fence(machine, start.node, start.incarnation);
  else endQueues(machine, start.node);
  return DONE;
}

function fenceLast(machine: ChangedMachine, { id, lastIncarnation, fencedThrough }: MemberRecord): void {
  if (lastIncarnation > fencedThrough) fence(machine, id, incarnation(lastIncarnation));
}

/** Fences this incarnation and all earlier ones, and removes everything that depends on them (R4, R24). */
function fence(machine: ChangedMachine, node: NodeId, through: Incarnation): void {
  const { members, requests, shards } = machine.state;
  machine.pages.beforeClusterChange('members');
  members.fence(node, through);
  for (const [group, by] of shards.fences) if (by === node) liftFence(machine, group);
  endQueues(machine, node);
  machine.pages.beforeSessionChange(node);
  requests.end(node);
  machine.effects.membersChanged = true;
  machine.effects.fenced.push({ node, through });
}

function endQueues(machine: ChangedMachine, node: NodeId): void {
  let left = QUEUES_ENDED_PER_STEP;
  for (const start of startsToEnd(machine.state)) {
    if (start.node !== node) continue;
    for (const queue of machine.state.topology.queuesOf(start).slice(0, left)) {
      machine.state.topology.removeQueue(queue.id);
      left--;
    }
  }
}

/** Returns fenced starts whose queues still have names, ascending. */
export const startsToEnd = ({ members, topology }: MetadataState): NodeStart[] =>
  topology
    .queueHosts()
    .filter(start => start.incarnation <= members.fencedThrough(start.node))
    .sort((a, b) => a.node - b.node || a.incarnation - b.incarnation);

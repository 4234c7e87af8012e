import type { AccessCommand } from '../../broker/access/access-commands.ts';
import { AccessControl, type AccessView } from '../../broker/access/access-control.ts';
import { INITIAL_ACCESS } from '../../broker/access/initial-access.ts';
import { checkQueueLimit } from '../../broker/access/queue-limit.ts';
import type { StateChange } from '../../broker/access/state-change.ts';
import { QueueSettings } from '../../broker/gateway/queue-settings.ts';
import type { ParameterCommand } from '../../broker/policies/parameter-commands.ts';
import { JOB_SETTINGS } from '../../broker/policies/parameter-records.ts';
import { Parameters, type ParametersView } from '../../broker/policies/parameters.ts';
import type { Result } from '../../broker/port/broker.ts';
import { DEFAULT_VHOST } from '../../broker/port/names.ts';
import {
  type ExchangeRecord,
  type NodeStart,
  type QueueHome,
  type QueueRecord,
  shardOf,
  type TopologyChange,
} from '../../broker/records/topology-records.ts';
import { Topology, type TopologyView } from '../../broker/topology/topology.ts';
import { assert, unreachable } from '../../lib/assert.ts';
import { type GroupId, incarnation, type LogIndex, type NodeId } from '../../lib/ids.ts';
import { knownVersion, VERSIONS } from '../../lib/versions.ts';
import { queueOfFailed } from '../../message/failed-queue.ts';
import type { Checkpointable, CheckpointCut, CheckpointScope, Page } from '../../raft/checkpoint.ts';
import type { EntryId } from '../../raft/messages.ts';
import type { ApplyMeta, StateMachine } from '../../raft/state-machine.ts';
import { changeRouting, noteNewQueue, removeSettings } from './failed-job-changes.ts';
import {
  type ChangedMachine,
  changeMember,
  expireIncarnation,
  fenceShard,
  join,
  promoteStandby,
  recoverShard,
  registerStart,
  setShardReplicas,
  setStanding,
  startsToEnd,
  switchover,
} from './member-changes.ts';
import type { MemberListView } from './member-list.ts';
import { decodePayload } from './metadata-command-codec.ts';
import type { CommandOf, MetadataCommand, MetadataRequest } from './metadata-commands.ts';
import { emptyState, MetadataPages, type MetadataState } from './metadata-pages.ts';
import { DONE, FENCED, type MetadataEffects, type MetadataReply, noEffects, refused } from './metadata-replies.ts';
import { chooseShard } from './placement.ts';
import type { ShardMapView } from './shard-map.ts';
import { type Switchovers, switchoverText } from './switchovers.ts';
import { addVhost, continueVhostRemoval } from './vhost-life.ts';

/** All pages of a checkpoint, in any order, and the index of its last entry. */
export interface RestoredMetadata {
  readonly pages: readonly Page[];
  readonly at: LogIndex;
}

/** The changes that clients and operators ask for. They are refused during a switchover, because the standby would not get them. */
const OF_CLIENTS: ReadonlySet<MetadataCommand['kind']> = new Set([
  'change-access',
  'change-parameter',
  'declare-exchange',
  'delete-exchange',
  'declare-queue',
  'bind',
  'unbind',
  'set-standing',
]);

/** The machine of group 0: the cluster's members, its shards, and its clients' declarations. Readable between any two entries. */
export class MetadataMachine implements StateMachine<MetadataEffects>, Checkpointable {
  #state: MetadataState;
  #pages: MetadataPages;
  /** The number of queues in each shard, derived from the topology. */
  readonly #queuesInShard = new Map<GroupId, number>();
  /** The number of job queues in each shard. They are counted by their dead-letter queues (`NAME.failed`), which are declared first. */
  readonly #jobQueuesInShard = new Map<GroupId, number>();
  #applied: LogIndex = 0;
  readonly settings: QueueSettings;
  /** The effects of the entry that is being applied. */
  #effects = noEffects();
  /** The changes of the current request. */
  #changes: StateChange[] = [];

  /** Empty, or restored from a checkpoint or snapshot. */
  constructor(restored?: RestoredMetadata) {
    const parameters = new Parameters(
      {
        beforeParameterChange: (bucket, before, after) => {
          this.#pages.beforeParameterChange(bucket);
          this.#changes.push({ kind: 'parameter-changed', before, after });
        },
        beforePolicyChange: vhost => this.#beforePolicyChange(vhost),
      },
      () => this.version,
    );
    const access = new AccessControl({
      beforeAccessChange: (bucket, before, after) => {
        this.#pages.beforeAccessChange(bucket);
        this.#effects.accessChanged = true;
        this.#changes.push({ kind: 'access-changed', before, after });
      },
    });
    this.settings = new QueueSettings(
      parameters,
      () => this.version,
      () => this.topology,
    );
    const topology = new Topology(
      { beforeChange: change => this.#beforeTopologyChange(change) },
      this.settings.policies,
    );
    this.#state = emptyState(topology, access, parameters);
    this.#pages = new MetadataPages(this.#state);
    if (restored === undefined) {
      this.#pages.begin();
      return;
    }
    this.#restore(restored);
  }

  /**
   * Replaces the state by that of a snapshot. The topology stays the same object. Returns effects as if entries had made the changes that
   * callers must act on: removed queues and exchanges, and fenced incarnations.
   */
  replace(restored: RestoredMetadata): MetadataEffects {
    const { topology, access, parameters, members } = this.#state;
    const queues = topology.queues();
    const exchanges = topology.exchanges();
    topology.clear();
    access.clear();
    parameters.clear();
    this.#state = emptyState(topology, access, parameters);
    this.#pages = new MetadataPages(this.#state);
    this.#queuesInShard.clear();
    this.#jobQueuesInShard.clear();
    this.#restore(restored);
    const fenced = this.#state.members
      .all()
      .map(({ id, fencedThrough }) => ({ node: id, through: incarnation(fencedThrough) }))
      .filter(({ node, through }) => through > members.fencedThrough(node));
    return {
      answers: [],
      changes: changesSince({ queues, exchanges }, topology),
      fenced,
      membersChanged: true,
      shardsChanged: true,
      accessChanged: true,
      policiesChanged: true,
      versionChanged: true,
    };
  }

  get applied(): LogIndex {
    return this.#applied;
  }

  /** Undefined before the cluster is formed. */
  get clusterId(): string | undefined {
    return this.#state.clusterId === '' ? undefined : this.#state.clusterId;
  }

  /** The version of the cluster's machines. This machine follows it at once, the shards a little later (R22). */
  get version(): number {
    return this.#state.version;
  }

  get members(): MemberListView {
    return this.#state.members;
  }

  get switchovers(): Switchovers {
    return this.#state.switchovers;
  }

  get shards(): ShardMapView {
    return this.#state.shards;
  }

  get topology(): TopologyView {
    return this.#state.topology;
  }

  get access(): AccessView {
    return this.#state.access;
  }

  get parameters(): ParametersView {
    return this.#state.parameters;
  }

  queuesInShard(group: GroupId): number {
    return this.#queuesInShard.get(group) ?? 0;
  }

  jobQueuesInShard(group: GroupId): number {
    return this.#jobQueuesInShard.get(group) ?? 0;
  }

  /** Returns the last incarnation of the node that shard leaders fence; 0 if there is none (R24). */
  fencedThrough(node: NodeId): number {
    return this.#state.members.fencedThrough(node);
  }

  /** Returns fenced starts whose queues still have names, ascending. They must be expired again until there are none. */
  startsToEnd(): NodeStart[] {
    return startsToEnd(this.#state);
  }

  cut(scope: CheckpointScope, at: EntryId): CheckpointCut {
    assert(at.index >= this.#applied, () => `a cut at ${at.index} while ${this.#applied} is applied`);
    return this.#pages.cut(scope);
  }

  apply(meta: ApplyMeta, payload: Uint8Array): MetadataEffects {
    assert(meta.index > this.#applied, () => `entry ${meta.index} after ${this.#applied}`);
    this.#applied = meta.index;
    const effects = noEffects();
    this.#effects = effects;
    for (const request of decodePayload(payload)) {
      this.#changes = [];
      const reply = this.#answer(request);
      effects.answers.push({ id: request.id, reply, changes: this.#changes });
    }
    return effects;
  }

  #restore(restored: RestoredMetadata): void {
    this.#pages.restore(restored.pages);
    for (const queue of this.#state.topology.queues()) this.#countQueue(queue, 1);
    this.#applied = restored.at;
  }

  #answer({ id, command }: MetadataRequest): MetadataReply {
    if (id === undefined) return this.#execute(command);
    if (!this.#state.members.isCurrent(id)) return FENCED;
    this.#pages.beforeSessionChange(id.node);
    const known = this.#state.requests.receive(id);
    if (known !== undefined) return known;
    const reply = this.#execute(command);
    this.#state.requests.record(id, reply);
    return reply;
  }

  #execute(command: MetadataCommand): MetadataReply {
    const { topology, access } = this.#state;
    const machine: ChangedMachine = { state: this.#state, pages: this.#pages, effects: this.#effects };
    // The caller's vhost is being deleted.
    if ('vhost' in command && access.vhost(command.vhost)?.isLeaving) {
      return refused({ code: 'no-vhost', vhost: command.vhost });
    }
    const { current } = this.#state.switchovers;
    if (current !== undefined && OF_CLIENTS.has(command.kind))
      return refused({ code: 'unavailable', text: switchoverText(this.#state.members.get(current.to)!.name) });
    switch (command.kind) {
      case 'hand-over':
        return switchover(machine, command, this.#applied);
      case 'bootstrap':
        return this.#bootstrap(command);
      case 'register-start':
        return registerStart(machine, command);
      case 'expire-incarnation':
        return expireIncarnation(machine, command);
      case 'join':
        return join(machine, command);
      case 'take-over':
        return promoteStandby(machine, command);
      case 'update-address':
        return changeMember(machine, command.node, members => members.updateAddress(command.node, command.address));
      case 'set-zone':
        return changeMember(machine, command.node, members => members.setZone(command.node, command.zone));
      case 'set-standing':
        return setStanding(machine, command);
      case 'set-shard-replicas':
        return setShardReplicas(machine, command);
      case 'fence-shard':
        return fenceShard(machine, command);
      case 'recover-shard':
        return recoverShard(machine, command);
      case 'raise-version':
        this.#raiseVersion(command.version);
        return DONE;
      case 'change-access':
        return this.#changeAccess(command.change);
      case 'change-parameter':
        return this.#changeParameter(command.change);
      case 'declare-exchange':
        return this.#changeRouting(command.vhost, command.name, () => topology.declareExchange(command, this.version));
      case 'delete-exchange':
        return this.#changeRouting(command.vhost, command.name, () => topology.deleteExchange(command));
      case 'declare-queue':
        return this.#declareQueue(command);
      case 'bind':
        return this.#changeRouting(command.vhost, command.source, () => topology.bind(command, this.version));
      case 'unbind':
        return this.#changeRouting(command.vhost, command.source, () => topology.unbind(command));
      case 'remove-queue':
        topology.removeQueue(command.queue);
        return DONE;
      case 'move-queue':
        topology.moveQueue(command);
        return DONE;
      case 'end-part':
        topology.endPartition(command);
        return DONE;
      case 'change-parts':
        return replyTo(topology.changePartitions(command, this.version, this.#applied));
      case 'connection-closed':
        for (const queue of topology.queuesOf(command, command.connection)) topology.removeQueue(queue.id);
        return DONE;
      default:
        return unreachable(command);
    }
  }

  #bootstrap({ clusterId, members, shards, version }: CommandOf<'bootstrap'>): MetadataReply {
    const state = this.#state;
    if (state.clusterId !== '') {
      if (state.clusterId === clusterId) return DONE;
      return refused({ code: 'access-refused', text: `this is cluster ${state.clusterId} already` });
    }
    for (const page of ['cluster', 'members', 'shards'] as const) this.#pages.beforeClusterChange(page);
    state.clusterId = clusterId;
    for (const member of members) state.members.add(member, member.id);
    for (const shard of shards) state.shards.set(shard);
    state.topology.declareVhost(DEFAULT_VHOST);
    for (const record of INITIAL_ACCESS) state.access.put(record);
    this.#raiseVersion(version);
    this.#effects.membersChanged = true;
    this.#effects.shardsChanged = true;
    return DONE;
  }

  #raiseVersion(version: number): void {
    this.#pages.beforeClusterChange('cluster');
    const before = this.#state.version;
    this.#state.version = Math.max(before, knownVersion(version));
    this.#state.parameters.versionRaised(before);
    // The defaults of queues depend on the version, and shards take only settings with a higher revision.
    if (before < VERSIONS.v2_0_0 && this.#state.version >= VERSIONS.v2_0_0) {
      const vhosts = new Set(Array.from(this.#state.topology.queues(), ({ vhost }) => vhost));
      for (const vhost of [...vhosts].sort()) this.#state.parameters.settingsChanged(vhost);
    }
    this.#effects.versionChanged = true;
  }

  #changeRouting(vhost: string, name: string, change: () => Result<unknown>): MetadataReply {
    return replyTo(changeRouting(this.#state, this.settings.policies.failedJobTargets, { vhost, name }, change));
  }

  #declareQueue(command: CommandOf<'declare-queue'>): MetadataReply {
    const { members, topology, shards } = this.#state;
    // A volatile queue of an ended incarnation would never be deleted.
    if (!members.isCurrent(command.owner)) return FENCED;
    const tooMany = checkQueueLimit(this.#state, command, this.version);
    if (tooMany !== undefined) return refused(tooMany);
    const chooseHome = (): Result<QueueHome> => {
      const { preferredShard } = command;
      // In earlier versions, `preferredShard` does not depend on the work of the shards.
      const isChosen =
        this.version >= VERSIONS.lighterMoves &&
        preferredShard !== undefined &&
        shards.get(preferredShard) !== undefined;
      const group = isChosen ? preferredShard : chooseShard(shards.list(), this.#queuesInShard, preferredShard);
      if (group !== undefined) return { ok: true, value: { kind: 'shard', group } };
      return { ok: false, error: { code: 'unavailable', text: 'the cluster has no shard' } };
    };
    const usable = shards.groups.filter(group => !command.lostShards?.includes(group));
    const result = topology.declareQueue(command, chooseHome, this.version, usable);
    if (result.ok && result.value.created)
      noteNewQueue(this.#state, this.settings.policies.failedJobTargets, result.value.queue);
    return result.ok ? { kind: 'queue-declared', ...result.value } : refused(result.error);
  }

  #changeAccess(change: AccessCommand): MetadataReply {
    if (change.kind === 'continue-vhost-removal') {
      continueVhostRemoval(change.vhost, this.#state);
      return DONE;
    }
    const result = this.#state.access.apply(change);
    if (result.ok && change.kind === 'put-vhost') addVhost(change.vhost, this.#state);
    return replyTo(result);
  }

  #changeParameter(change: ParameterCommand): MetadataReply {
    const { vhost } = change;
    const { access, parameters, topology } = this.#state;
    if (vhost !== undefined && access.vhost(vhost)?.isLeaving !== false) return refused({ code: 'no-vhost', vhost });
    const isNewJobQueue = vhost !== undefined && change.component === JOB_SETTINGS && !parameters.get(change);
    const reply = replyTo(parameters.apply(change));
    if (isNewJobQueue)
      noteNewQueue(this.#state, this.settings.policies.failedJobTargets, topology.queue(vhost, change.name));
    return reply;
  }

  #beforePolicyChange(vhost: string): void {
    this.#pages.beforePolicyChange();
    this.#state.topology.policiesChanged(vhost);
    this.#effects.policiesChanged = true;
  }

  #beforeTopologyChange(change: TopologyChange): void {
    this.#pages.beforeTopologyChange(change);
    this.#effects.changes.push(change);
    this.#changes.push(change);
    if ('queue' in change && change.kind !== 'queue-declared') this.#countQueue(change.queue, -1);
    if (change.kind === 'queue-removed')
      removeSettings(this.#state, this.settings.policies.failedJobTargets, change.queue);
    if (change.kind === 'queue-declared') this.#countQueue(change.queue, 1);
    if (change.kind !== 'queue-changed') return;
    this.#countQueue(change.now, 1);
    // The settings of the partitions depend on their number.
    if (change.now.partCount !== change.queue.partCount) this.#state.parameters.settingsChanged(change.queue.vhost);
  }

  #countQueue({ name, home: own, siblings = [] }: QueueRecord, by: 1 | -1): void {
    if (own.kind === 'shard' && queueOfFailed(name) !== undefined)
      this.#jobQueuesInShard.set(own.group, this.jobQueuesInShard(own.group) + by);
    for (const home of [own, ...siblings.map(partition => partition.home)]) {
      if (home.kind === 'shard') this.#queuesInShard.set(home.group, this.queuesInShard(home.group) + by);
    }
  }
}

const replyTo = (result: Result<unknown>): MetadataReply => (result.ok ? DONE : refused(result.error));

/** Changes that a node must act on when a snapshot has replaced its topology. */
export function changesSince(
  before: { readonly queues: readonly QueueRecord[]; readonly exchanges: readonly ExchangeRecord[] },
  now: TopologyView,
): TopologyChange[] {
  return [
    ...before.queues.flatMap(queue => changeOf(queue, now.queueById(queue.id))),
    ...before.exchanges
      .filter(({ id }) => now.exchangeById(id) === undefined)
      .map(exchange => ({ kind: 'exchange-removed', exchange }) as const),
  ];
}

function changeOf(queue: QueueRecord, now: QueueRecord | undefined): TopologyChange[] {
  if (now === undefined) return [{ kind: 'queue-removed', queue }];
  // The queue may have left the shard and returned: its consumers must follow it nevertheless.
  const placeOf = (one: QueueRecord) => [shardOf(one), one.moves, one.previous === undefined, one.partsChange?.step];
  return placeOf(now).join() === placeOf(queue).join() ? [] : [{ kind: 'queue-changed', queue, now }];
}

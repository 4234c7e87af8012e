import { type FirstAccess, firstAccess } from '../../broker/access/initial-access.ts';
import { AWAITED_DEFINITIONS } from '../../broker/policies/parameter-records.ts';
import { ByteWriter } from '../../lib/bytes.ts';
import { type LogIndex, METADATA_GROUP, type NodeId } from '../../lib/ids.ts';
import type { Page } from '../../raft/checkpoint.ts';
import type { EntryId } from '../../raft/messages.ts';
import type { SoftState } from '../../raft/ready.ts';
import type { GroupDriver, GroupListener } from '../../replication/replica/group-driver.ts';
import type { NodeStore } from '../../replication/replica/node-store.ts';
import type { Replica, Replicate } from '../../replication/replica/replica.ts';
import type { Formation } from './formation.ts';
import type { LeaseOptions } from './lease-table.ts';
import { encodeRequest, METADATA_HEAD, METADATA_HEAD_BYTES } from './metadata-command-codec.ts';
import { bootstrap, changeAccess, changeParameter } from './metadata-commands.ts';
import { MetadataLeaderRole, type MetadataLeaderRoleDependencies } from './metadata-leader-role.ts';
import type { MetadataMachine } from './metadata-machine.ts';
import type { MetadataEffects } from './metadata-replies.ts';
import { initialShards } from './placement.ts';

export interface MetadataGroupOptions extends LeaseOptions {
  readonly formation: Formation;
  readonly shardsPerNode: number;
  readonly replicasPerShard: number;
  /** The first administrator and vhost of a new cluster. */
  readonly firstAccess: Omit<FirstAccess, 'keepsDefaultVhost'>;
  /** Whether a new cluster begins with definitions from a file, which one node imports before clients are served. */
  readonly awaitsDefinitions: boolean;
}

export interface MetadataGroupDependencies
  extends Pick<MetadataLeaderRoleDependencies, 'reply' | 'grant' | 'monotonicMs'> {
  /** The machine as restored from the disk. */
  readonly machine: MetadataMachine;
  readonly replicate: Replicate<MetadataEffects>;
  readonly store: NodeStore;
  /** Called when this node has applied an entry of group 0. */
  readonly applied: (index: LogIndex, effects: MetadataEffects) => void;
  readonly leaderChanged: (leader: NodeId | undefined) => void;
}

/** This node's replica of group 0, with the leader role. */
export class MetadataGroup implements GroupListener<MetadataEffects> {
  readonly #options: MetadataGroupOptions;
  readonly #deps: MetadataGroupDependencies;
  readonly machine: MetadataMachine;
  readonly replica: Replica<MetadataEffects>;
  readonly leaderRole: MetadataLeaderRole;

  constructor(options: MetadataGroupOptions, deps: MetadataGroupDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.machine = deps.machine;
    this.replica = deps.replicate({
      group: METADATA_GROUP,
      machine: deps.machine,
      listener: this,
      headBytesMax: METADATA_HEAD_BYTES,
      head: () => METADATA_HEAD,
      entryTimeMs: () => 0,
      liveReferences: () => [],
      restore: () => {
        // The machine is replaced in one step, because others refer to its parts.
        const pages: Page[] = [];
        return { take: page => pages.push(page), prepare: async at => () => this.#replace(pages, at.index) };
      },
    });
    this.leaderRole = new MetadataLeaderRole(options, {
      driver: this.driver,
      machine: deps.machine,
      propose: batch => this.replica.propose(batch),
      reply: deps.reply,
      grant: deps.grant,
      monotonicMs: deps.monotonicMs,
    });
  }

  get driver(): GroupDriver<MetadataEffects> {
    return this.replica.driver;
  }

  applied(id: EntryId, effects: MetadataEffects, leading: boolean): void {
    if (leading) this.leaderRole.perform(id, effects);
    this.#deps.applied(id.index, effects);
  }

  roleChanged(state: SoftState): void {
    if (state.role !== 'leader') this.leaderRole.stop();
    this.#deps.leaderChanged(state.leader);
  }

  serving(): void {
    this.leaderRole.serve(this.driver.applied.index);
    if (this.machine.clusterId === undefined) this.#bootstrap();
    this.#deps.leaderChanged(this.driver.raft.id);
  }

  roundConfirmed(context: number): void {
    this.leaderRole.roundConfirmed(context);
  }

  /** Replaces the machine's state by a snapshot (R17). */
  #replace(pages: readonly Page[], index: LogIndex): void {
    const { journal } = this.#deps.store;
    this.#deps.applied(index, this.machine.replace({ pages, at: index }));
    journal.checkpointed(METADATA_GROUP, index);
    journal.accounted(METADATA_GROUP);
  }

  /** The first leader proposes what all founders agreed on; a repeat by another leader does nothing. */
  #bootstrap(): void {
    const { formation, shardsPerNode, replicasPerShard, awaitsDefinitions } = this.#options;
    const shards = initialShards(
      formation.members.map(member => member.id),
      shardsPerNode,
      replicasPerShard,
    );
    const { clusterId, members, version } = formation;
    const changes = firstAccess({ ...this.#options.firstAccess, keepsDefaultVhost: awaitsDefinitions });
    const commands = [
      bootstrap({ clusterId, members, shards, version }),
      ...changes.map(changeAccess),
      ...(awaitsDefinitions ? [changeParameter({ kind: 'set-parameter', ...AWAITED_DEFINITIONS })] : []),
    ];
    // One batch is part of one entry, so there is no moment in which guest could log in.
    const batch = new ByteWriter();
    for (const command of commands) batch.bytes(encodeRequest({ id: undefined, command }));
    this.replica.propose(batch.finish());
  }
}

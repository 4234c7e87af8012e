import { ACCESS_COMMANDS, type AccessCommand, checkAccessCommand } from '../../broker/access/access-commands.ts';
import {
  checkParameterCommand,
  PARAMETER_COMMANDS,
  type ParameterCommand,
} from '../../broker/policies/parameter-commands.ts';
import type { BrokerError } from '../../broker/port/broker-error.ts';
import { checkNameLength } from '../../broker/port/names.ts';
import { checkTable, readTable, writeTable } from '../../broker/records/field-table-codec.ts';
import { type NodeStart, partitionEnded, partitionStep, queueMoved } from '../../broker/records/topology-records.ts';
import type { NamedDestination } from '../../broker/topology/declarations.ts';
import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type GroupId, groupId, type Incarnation, type NodeId, type QueueId } from '../../lib/ids.ts';
import {
  added,
  flag,
  flagged,
  flags,
  type Layout,
  layout,
  list,
  number,
  oneOf,
  shared,
  text,
  type ValueOf,
  Variants,
} from '../../lib/layout.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { foundingMembers } from './formation.ts';
import { standingLayout } from './member-list.ts';
import { exchangeFields, readOwner, writeOwner } from './record-codec.ts';
import { recoveryFields, shardLayout } from './shard-map.ts';

/** The maximum number of unanswered requests of one node, and of the replies that are kept for repeats. */
export const REQUEST_WINDOW = 256;

/**
 * Identifies a request, so that a repeat is recognised. Numbers ascend by one within an incarnation of the sender. Replies up to
 * `seenThrough` were received and are forgotten; `number` exceeds it by at most `REQUEST_WINDOW`.
 */
export interface RequestId extends NodeStart {
  readonly number: number;
  readonly seenThrough: number;
}

/** One request to group 0. A command without id is harmless when it is repeated. */
export interface MetadataRequest {
  readonly id: RequestId | undefined;
  readonly command: MetadataCommand;
}

const node = number<NodeId>('u32');
const queue = number<QueueId>('u48');
const incarnation = number<Incarnation>('u32');
const participant = { name: text(), directoryId: text(), address: text() };
const owner = layout(writeOwner, readOwner);
const table = layout(writeTable, readTable);

/** In `binding`, the number of the command tells the kind of the destination, so only the name is stored. */
const destination = (kind: NamedDestination['kind']): Layout<NamedDestination> =>
  layout(
    (out, { name }) => out.string(name),
    from => ({ kind, name: from.string() }),
  );
const binding = (to: NamedDestination['kind']) => ({
  vhost: text(),
  /** The exchange from which the binding routes messages. */
  source: text(),
  destination: destination(to),
  routingKey: text(),
  arguments: table,
  owner,
});

/** Stored and sent, so numbers and orders must never change. */
const COMMANDS = new Variants({
  /** Forms the cluster; has an effect only once (R9). */
  bootstrap: [
    1,
    {
      clusterId: text(),
      members: foundingMembers,
      shards: list('u32', shardLayout),
      /** The version that every founder supports. */
      version: layout<number>(
        (out, version) => {
          if (version > VERSIONS.first) out.u32(version);
        },
        from => (from.remaining === 0 ? VERSIONS.first : from.u32()),
      ),
    },
  ],
  /**
   * Reports that a member has started. `token` is random for each start and distinguishes a repeat from another start; a fenced node needs a
   * new one.
   */
  'register-start': [2, { node, directoryId: text(), token: text() }],
  /** Ends an incarnation whose lease has expired (R24). Sent by the leader of group 0. */
  'expire-incarnation': [3, { node, incarnation }],
  /**
   * Requests a node id for a participant. If its name belongs to another participant, it replaces that one (R9). A standby only follows the
   * cluster.
   */
  join: [4, { ...participant, isStandby: added(flag) }],
  'update-address': [5, { node, address: text() }],
  /** Sets the replicas of a shard, and creates the shard if it does not exist. */
  'set-shard-replicas': [6, { shard: shared(shardLayout) }],
  /** Changes users, vhosts, permissions or limits. */
  'change-access': [7, { change: ACCESS_COMMANDS }],
  'declare-exchange': [8, exchangeFields],
  'delete-exchange': [9, { vhost: text(), name: text(), ifUnused: flag }],
  'declare-queue': [
    10,
    {
      vhost: text(),
      name: text(),
      flags: flags('durable', 'exclusive', 'autoDelete', 'serverNamed', 'lostShards'),
      arguments: table,
      owner,
      /** The shard that the declaring node has chosen (R5); undefined if it knows none. */
      preferredShard: layout<GroupId | undefined>(
        (out, shard) => out.u32(shard ?? 0),
        from => groupId(from.u32()) || undefined,
      ),
      /** The shards that get no partition of the queue, because they have no majority. */
      lostShards: flagged(list('u32', number<GroupId>('u32'))),
      isUnprioritized: added(flag),
    },
  ],
  bind: [11, binding('queue')],
  unbind: [12, binding('queue')],
  /** Removes the name of a queue that its shard or host has deleted (R3). Does nothing if there is no such queue. */
  'remove-queue': [13, { queue }],
  /** Deletes the connection's exclusive queues. Sent when all earlier requests of the connection are answered. */
  'connection-closed': [14, { owner: shared(owner) }],
  'bind-exchange': [15, binding('exchange')],
  'unbind-exchange': [16, binding('exchange')],
  /** From this entry on, replicated machines behave as in this version, which every member supports (R22). */
  'raise-version': [17, { version: number('u32') }],
  /** Changes policies or other parameters. */
  'change-parameter': [18, { change: PARAMETER_COMMANDS }],
  /** Changes the standing of a member, for an operator. */
  'set-standing': [19, { node, standing: standingLayout }],
  /** Reports the zone of a member. */
  'set-zone': [20, { node, zone: text() }],
  'move-queue': [21, queueMoved],
  'end-part': [22, partitionEnded],
  'change-parts': [23, partitionStep],
  /** Written by an operator's command to the log of the only node that is left: it continues the cluster without the others. */
  'take-over': [24, { node }],
  /**
   * A step of a switchover to the standby `node` (R35). `seal`: all clients have their answers. `decline`: the standby has said no.
   * `revoke`: an operator has cancelled it without an answer of the standby.
   */
  'hand-over': [25, { step: oneOf(['begin', 'seal', 'decline', 'revoke'] as const), node, clusterId: text() }],
  /** Lets a shard continue from one replica, for an operator. `running`: the nodes whose replicas were compared. */
  'recover-shard': [30, { group: number<GroupId>('u32'), ...recoveryFields, running: list('u32', node) }],
  /** Fences a shard before its recovery, or lifts that fence. `node` sends the command; its fence also ends with its incarnation. */
  'fence-shard': [31, { group: number<GroupId>('u32'), node, isFenced: flag }],
});
type Stored = ValueOf<typeof COMMANDS>;

export type MetadataCommand = Exclude<Stored, { readonly kind: 'bind-exchange' | 'unbind-exchange' }>;
export type CommandOf<Kind extends MetadataCommand['kind']> = Extract<MetadataCommand, { readonly kind: Kind }>;
/** Changes the shards of a queue (R33, R34). */
export type PlacementChange = CommandOf<'move-queue' | 'end-part' | 'change-parts'>;

export function writeCommand(out: ByteWriter, command: MetadataCommand): void {
  const isToExchange = 'destination' in command && command.destination.kind === 'exchange';
  COMMANDS.write(out, isToExchange ? { ...command, kind: `${command.kind}-exchange` } : command);
}

export function readCommand(from: ByteReader): MetadataCommand {
  const command = COMMANDS.read(from);
  if (command.kind === 'bind-exchange') return { ...command, kind: 'bind' };
  return command.kind === 'unbind-exchange' ? { ...command, kind: 'unbind' } : command;
}

const make =
  <Kind extends MetadataCommand['kind']>(kind: Kind) =>
  (fields: Omit<CommandOf<Kind>, 'kind'>): CommandOf<Kind> =>
    ({ kind, ...fields }) as unknown as CommandOf<Kind>;

export const bootstrap = make('bootstrap');
export const registerStart = make('register-start');
export const expireIncarnation = make('expire-incarnation');
export const join = make('join');
export const promoteStandby = make('take-over');
export const switchover = make('hand-over');
export const updateAddress = make('update-address');
export const setStanding = make('set-standing');
export const setZone = make('set-zone');
export const setShardReplicas = make('set-shard-replicas');
export const recoverShard = make('recover-shard');
export const fenceShard = make('fence-shard');
export const changeAccess = (change: AccessCommand) => make('change-access')({ change });
export const changeParameter = (change: ParameterCommand) => make('change-parameter')({ change });
export const declareExchange = make('declare-exchange');
export const deleteExchange = make('delete-exchange');
export const declareQueue = make('declare-queue');
export const bind = make('bind');
export const unbind = make('unbind');
export const removeQueue = (queue: QueueId) => make('remove-queue')({ queue });
export const moveQueue = make('move-queue');
export const endPartition = make('end-part');
export const changePartitions = make('change-parts');
export const connectionClosed = make('connection-closed');
export const raiseVersion = (version: number) => make('raise-version')({ version });

/** Explains why a client's request is too large to be replicated. Called before a command is encoded; `apply` checks everything else. */
export function checkCommand(command: MetadataCommand): BrokerError | undefined {
  switch (command.kind) {
    case 'change-access':
      return checkAccessCommand(command.change);
    case 'change-parameter':
      return checkParameterCommand(command.change);
    case 'declare-exchange':
      return (
        checkNameLength('exchange name', command.name) ??
        checkNameLength('exchange type', command.type) ??
        checkTable(command.arguments)
      );
    case 'delete-exchange':
      return checkNameLength('exchange name', command.name);
    case 'declare-queue':
      return checkNameLength('queue name', command.name) ?? checkTable(command.arguments);
    case 'bind':
    case 'unbind':
      return (
        checkNameLength('exchange name', command.source) ??
        checkNameLength(`${command.destination.kind} name`, command.destination.name) ??
        checkNameLength('routing key', command.routingKey) ??
        checkTable(command.arguments)
      );
    default:
      return undefined;
  }
}

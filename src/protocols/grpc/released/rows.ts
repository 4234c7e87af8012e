import { create, type MessageInitShape, ScalarType } from '@bufbuild/protobuf';
import type { ListRow } from '../../../admin/command-lists.ts';
import { connectionId } from '../../../admin/lists/connection-id.ts';
import { delayedId } from '../../../admin/messages/delays.ts';
import type { PolicyWords } from '../../../admin/parameters/parameter-administration.ts';
import type { QueueRow } from '../../../admin/rows/cluster-questions.ts';
import type { DelayedRow } from '../../../admin/rows/delayed-messages.ts';
import { QUEUE_NUMBER_NAMES, QUEUE_NUMBERS } from '../../../admin/rows/queue-numbers.ts';
import type { PermissionRecord, TopicPermissionRecord, UserRecord } from '../../../broker/access/access-records.ts';
import type { TokenExplanation } from '../../../broker/access/tokens/explanation.ts';
import type { MemberRow } from '../../../broker/operators/member-row.ts';
import type { QueueNumbers } from '../../../broker/operators/queue-statistics.ts';
import { declaredArguments } from '../../../broker/records/topology-records.ts';
import {
  DelayedMessageSchema,
  MemberSchema,
  PermissionSchema,
  QueueSchema,
  TopicPermissionSchema,
  UserSchema,
} from '../../../gen/warren/v1/admin_pb.ts';
import type { FieldTable } from '../../../message/field-table.ts';
import { fromFieldTable } from '../field-mapping.ts';

/** Protobuf has no undefined, so unknown values are left out. */
type Given<Fields> = { [Name in keyof Fields]?: Exclude<Fields[Name], undefined> };

export function given<Fields extends object>(fields: Fields): Given<Fields> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Given<Fields>;
}

/** Times of shards have fractions. */
const whole = (count: number | undefined) => (count === undefined ? undefined : BigInt(Math.floor(count)));

type LimitsInit = NonNullable<MessageInitShape<typeof UserSchema>['limits']>;

export function userRow({ user, tags, password, limits }: UserRecord) {
  const { connectionsMax, channelsMax } = limits;
  const known: LimitsInit = given({ maxConnections: connectionsMax, maxChannels: channelsMax });
  return create(UserSchema, { name: user, tags: [...tags], hasPassword: password !== undefined, limits: known });
}

export const vhostRow = ({ maxConnections, maxQueues, ...row }: ListRow<'vhosts'>) => ({
  ...row,
  limits: given({ maxConnections, maxQueues }),
});

export const memberRow = ({ isUp, isLeaving, isStopping, neededBy, waitsFor, ...row }: MemberRow) =>
  create(MemberSchema, {
    ...row,
    up: isUp,
    leaving: isLeaving,
    stopping: isStopping,
    neededBy: [...neededBy],
    waitsFor: [...waitsFor],
  });

export const permissionRow = ({ user, vhost, configure, write, read }: PermissionRecord) =>
  create(PermissionSchema, { user, vhost, configure, write, read });

export const topicPermissionRow = ({ user, vhost, exchange, write, read }: TopicPermissionRecord) =>
  create(TopicPermissionSchema, { user, vhost, exchange, write, read });

export const connectionRow = (row: ListRow<'connections'>) =>
  given({ ...row, connectedAtMs: whole(row.connectedAtMs) });

export const consumerRow = ({ heldForMs, succeeded, failed, ...row }: ListRow<'consumers'>) =>
  withArguments({ ...row, heldForMs: whole(heldForMs), succeeded: whole(succeeded), failed: whole(failed) });

export const shovelRow = (row: ListRow<'shovels'>) => given({ ...row, forwarded: whole(row.forwarded) });

export const withArguments = <Row extends { readonly arguments: FieldTable }>({ arguments: table, ...row }: Row) => ({
  ...given(row),
  arguments: fromFieldTable(table),
});

export const tokenRow = ({ fault, user, tags, endsAtMs, permissions, unusedScopes }: TokenExplanation) => ({
  ...given({ fault, user, endsAtMs: whole(endsAtMs) }),
  tags: [...tags],
  permissions: permissions.map(given),
  unusedScopes: [...unusedScopes],
});

export function queueRow({ record, counts, leader }: QueueRow, { policy, operatorPolicy }: PolicyWords) {
  const { vhost, name, durable, autoDelete, exclusiveOwner, home } = record;
  const type = record.arguments.get('x-queue-type');
  return create(QueueSchema, {
    vhost,
    name,
    type: type?.type === 'string' ? type.value : 'classic',
    durable,
    autoDelete,
    arguments: fromFieldTable(declaredArguments(record)),
    ...given({
      exclusiveOwner: exclusiveOwner && connectionId(exclusiveOwner),
      shard: home.kind === 'shard' ? home.group : undefined,
      leader,
      policy,
      operatorPolicy,
    }),
    ...(counts && numberFields(counts)),
  });
}

export const delayedRow = (row: DelayedRow) =>
  create(DelayedMessageSchema, {
    id: delayedId(row),
    dueAtMs: BigInt(Math.round(row.dueMs)),
    routingKey: row.routingKey,
    ...(row.messageId === undefined ? {} : { messageId: row.messageId }),
    bytes: BigInt(row.bytes),
  });

/** Fields of `Queue` for the numbers of release 0.2.0. All later ones are in its `numbers`. */
const FIELDS = new Map(
  QUEUE_NUMBER_NAMES.map(name => {
    const field = QueueSchema.fields.find(({ localName }) => localName === name || localName === columnOf(name));
    return [name, field] as const;
  }),
);

/** The name of the number's column in `warren queues list`. */
export function columnOf(name: keyof QueueNumbers): string {
  return QUEUE_NUMBERS[name].column ?? name;
}

function numberFields(queue: QueueNumbers): MessageInitShape<typeof QueueSchema> {
  const fields: Record<string, number | bigint> = {};
  const numbers: Record<string, number> = {};
  for (const [name, field] of FIELDS) {
    const number = queue[name];
    if (number === undefined || (QUEUE_NUMBERS[name].isRare && number === 0)) continue;
    if (field === undefined) numbers[columnOf(name)] = number;
    // Times of shards have fractions.
    else fields[field.localName] = field.scalar === ScalarType.UINT64 ? BigInt(Math.floor(number)) : number;
  }
  return { ...fields, numbers };
}

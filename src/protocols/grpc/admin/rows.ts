import { create, type MessageInitShape, ScalarType } from '@bufbuild/protobuf';
import { connectionId } from '../../../admin/lists/connection-id.ts';
import type { PolicyWords } from '../../../admin/parameters/parameter-administration.ts';
import type { QueueRow } from '../../../admin/rows/cluster-queries.ts';
import { QUEUE_NUMBER_NAMES, QUEUE_NUMBERS } from '../../../admin/rows/queue-numbers.ts';
import type { MemberRow } from '../../../broker/operators/member-row.ts';
import type { QueueNumbers } from '../../../broker/operators/queue-statistics.ts';
import { declaredArguments } from '../../../broker/records/topology-records.ts';
import { MemberSchema, QueueSchema } from '../../../gen/warren/v1/admin_pb.ts';
import { fromFieldTable } from '../field-mapping.ts';

/** Protobuf has no undefined, so unknown values are left out. */
type Given<Fields> = { [Name in keyof Fields]?: Exclude<Fields[Name], undefined> };

export function given<Fields extends object>(fields: Fields): Given<Fields> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Given<Fields>;
}

export const memberRow = ({ isUp, isLeaving, isStopping, neededBy, waitsFor, ...row }: MemberRow) =>
  create(MemberSchema, {
    ...row,
    up: isUp,
    leaving: isLeaving,
    stopping: isStopping,
    neededBy: [...neededBy],
    waitsFor: [...waitsFor],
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

/** The field of `Queue` for each number that has one. All others are in its `numbers`. */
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

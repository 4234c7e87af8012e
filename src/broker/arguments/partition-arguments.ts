import type { FieldTable } from '../../message/field-table.ts';
import type { Scope } from './argument.ts';
import { QUEUE_ARGUMENTS } from './queue-arguments.ts';

export const PARTITIONS = 'x-parts';
const BREAKER = 'x-circuit-breaker';

const SCOPES = new Map(QUEUE_ARGUMENTS.map(({ name, queues }) => [name as string, queues]));

/** The scopes of the arguments that a queue has. Policies can add settings for groups to a queue without groups, where they have no effect. */
export function scopesOf(all: FieldTable): ReadonlySet<Scope> {
  const names = [...all.keys()].filter(name => isEnabled(all, name));
  const scopes = new Set(names.flatMap(name => (SCOPES.get(name) as Scope) ?? []));
  if (!all.has('x-group-header')) scopes.delete('group');
  return scopes;
}

/** The names of arguments that concern all messages of a queue. No partition knows enough of the others to keep them. */
const OF_WHOLE_QUEUES: ReadonlyMap<string, string> = new Map(
  QUEUE_ARGUMENTS.filter(({ name, queues }) => ['order', 'pace', 'queue'].includes(queues) && name !== BREAKER).map(
    ({ name, label }) => [name, `a queue with ${PARTITIONS} has no ${label}, which concerns all of its messages`],
  ),
);

/** Why a queue with these arguments cannot have partitions. */
export const whyNoPartitions = (all: FieldTable): string | undefined =>
  [...OF_WHOLE_QUEUES].find(([name]) => isEnabled(all, name))?.[1];

/**
 * Whether a new queue with these arguments gets one partition, however many it asks for. Only imports and replayed logs create such a queue:
 * a node refuses a client's declaration.
 */
export const getsOnePartition = (all: FieldTable): boolean => isEnabled(all, BREAKER);

/** Why a queue with these arguments cannot get the partitions that it asks for. */
export const whyOnePartition = (all: FieldTable): string | undefined =>
  getsOnePartition(all) && declaredPartitions(all) > 1
    ? 'a queue with a circuit breaker has one partition, because the breaker must see all of its failures'
    : undefined;

function isEnabled(all: FieldTable, name: string): boolean {
  const field = all.get(name);
  return field !== undefined && !('value' in field && (field.value === false || Number(field.value) === 0));
}

/** The arguments of a queue that shall have this number of partitions. */
export const withPartitions = (queueArguments: FieldTable, count: number): FieldTable =>
  new Map([...queueArguments, [PARTITIONS, { type: 'int32', value: count }]]);

/** The arguments of an ordinary queue, which has had several partitions. */
export const withoutPartitions = (queueArguments: FieldTable): FieldTable =>
  new Map([...queueArguments].filter(([name]) => name !== PARTITIONS));

/** The partitions that the declaration of a queue asks for. */
export function declaredPartitions(queueArguments: FieldTable): number {
  const field = queueArguments.get(PARTITIONS);
  return field !== undefined && 'value' in field ? Number(field.value) : 1;
}

/** Why a policy with this argument has no effect on the queue. Undefined: the queue can have it. */
export const refusalOfPartitions = (queueArguments: FieldTable, name: string): string | undefined =>
  queueArguments.has(PARTITIONS) ? OF_WHOLE_QUEUES.get(name) : undefined;

/** The arguments without those that a policy adds to a queue with partitions, where they have no effect. `declared`: those of the queue. */
export const argumentsOfPartitions = (declared: FieldTable, effective: FieldTable): FieldTable =>
  declared.has(PARTITIONS) ? new Map([...effective].filter(([name]) => !OF_WHOLE_QUEUES.has(name))) : effective;

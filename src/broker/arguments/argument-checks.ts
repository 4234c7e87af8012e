import type { FieldTable } from '../../message/field-table.ts';
import type { BrokerError } from '../port/broker-error.ts';
import { described } from '../port/names.ts';
import type { Declared } from '../records/argument-equivalence.ts';
import type { Argument } from './argument.ts';
import { isStream, queueType } from './queue-type.ts';

/** Whether the queue and its consumers have the outcomes of `queues` or of `streams`. */
export const kindOf = (queueArguments: FieldTable): 'queues' | 'streams' =>
  isStream(queueArguments) ? 'streams' : 'queues';

/** Reports the first invalid value, in the order of `known`. */
export function checkValues(
  declared: Declared,
  received: FieldTable,
  known: readonly Argument[],
): BrokerError | undefined {
  for (const { name, value } of known) {
    const field = received.get(name);
    const fault = field && value.check(field, received);
    if (fault !== undefined) return invalidArgument(declared, name, fault);
  }
  return undefined;
}

/** Reports the first argument, in the order of the declaration, that this kind of queue cannot have. */
export function checkKind(
  declared: Declared,
  received: FieldTable,
  known: readonly Argument[],
  queueArguments: FieldTable,
): BrokerError | undefined {
  const kind = kindOf(queueArguments);
  const ofOthers = new Set<string>(known.filter(one => one[kind] === 'of-others').map(({ name }) => name));
  const name = [...received.keys()].find(one => ofOthers.has(one));
  if (name === undefined) return undefined;
  const type = `rabbit_${queueType(queueArguments)}_queue`;
  return { code: 'invalid', text: `invalid arg '${name}' for ${describeObject(declared)} of queue type ${type}` };
}

export const invalidArgument = (declared: Declared, name: string, fault: string): BrokerError => ({
  code: 'invalid',
  text: `invalid arg '${name}' for ${describeObject(declared)}: ${fault}`,
});

export const describeObject = ({ kind, vhost, name }: Declared): string => described(kind, vhost, name);

import { isOneEditApart } from '../../lib/near-names.ts';
import { VERSIONS } from '../../lib/versions.ts';
import type { FieldTable, FieldValue } from '../../message/field-table.ts';
import type { QueueArguments } from '../records/topology-records.ts';
import { isEffective, isUseless } from './argument.ts';
import { kindOf } from './argument-checks.ts';
import { acceptedSince } from './earlier-arguments.ts';
import { QUEUE_ARGUMENTS } from './queue-arguments.ts';

/*
 * RabbitMQ stores the arguments that it does not know, and applications invent some. A queue keeps them apart from those that its settings
 * follow from. So a later release that gives such a name an effect changes only the queues that are declared after its upgrade.
 */

const known = (name: string) => QUEUE_ARGUMENTS.find(argument => argument.name === name);

/** Sets the `x-` arguments of a new queue aside that a cluster of this version does not know, or cannot use. */
export function splitArguments(received: FieldTable, version: number): QueueArguments {
  if (version < VERSIONS.v72) return { arguments: received };
  const [used, ignored] = [new Map<string, FieldValue>(), new Map<string, FieldValue>()];
  for (const [name, field] of received) {
    const argument = known(name);
    const isUnknown = argument === undefined || version < acceptedSince(argument);
    const isIgnored = isUnknown ? name.startsWith('x-') : isUseless(argument, kindOf(received), received);
    (isIgnored ? ignored : used).set(name, field);
  }
  return ignored.size === 0 ? { arguments: received } : { arguments: used, ignoredArguments: ignored };
}

/** Returns why one of the `ignoredArguments` of a queue has no effect. */
export function whyIgnored(queue: QueueArguments, name: string): string {
  const argument = known(name);
  if (argument === undefined) {
    const plain = name.toLowerCase().replaceAll('_', '-').trim();
    const near = QUEUE_ARGUMENTS.find(one => isEffective(one) && isOneEditApart(one.name, plain));
    return `queues have no such argument${near === undefined ? '' : `; did you mean '${near.name}'?`}`;
  }
  const fault = argument.value.check(queue.ignoredArguments!.get(name)!, queue.arguments);
  if (fault !== undefined) return `its value is invalid: ${fault}`;
  return argument.unchecked === undefined
    ? 'the queue is older than the argument'
    : `this type of queue has no ${argument.label}`;
}

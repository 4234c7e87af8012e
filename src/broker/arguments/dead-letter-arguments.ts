import type { FieldTable, FieldValue } from '../../message/field-table.ts';
import { DeadLetterArgument, type DeadLetterTarget } from '../../queue/commands/queue-config.ts';
import { isQuorumQueue, QUEUE_TYPE } from './queue-type.ts';

const [EXCHANGE, ROUTING_KEY, STRATEGY] = [
  'x-dead-letter-exchange',
  'x-dead-letter-routing-key',
  'x-dead-letter-strategy',
] as const;

/** The sum of the `DeadLetterArgument` that these arguments have. */
export const declaredDeadLetterArguments = (queueArguments: FieldTable): number =>
  (queueArguments.has(EXCHANGE) ? DeadLetterArgument.exchange : 0) +
  (queueArguments.has(ROUTING_KEY) ? DeadLetterArgument.routingKey : 0) +
  (queueArguments.has(STRATEGY) ? DeadLetterArgument.strategy : 0) +
  (isQuorumQueue(queueArguments) ? DeadLetterArgument.quorum : 0);

/** The arguments of a deleted queue that concern its dead letters. */
export function deadLetterArgumentsOf({
  exchange,
  routingKey,
  atMostOnce,
  declared = 0,
}: DeadLetterTarget): FieldTable {
  const values = [
    [DeadLetterArgument.exchange, EXCHANGE, exchange],
    [DeadLetterArgument.routingKey, ROUTING_KEY, routingKey],
    [DeadLetterArgument.strategy, STRATEGY, atMostOnce ? 'at-most-once' : 'at-least-once'],
    [DeadLetterArgument.quorum, QUEUE_TYPE, 'quorum'],
  ] as const;
  const found = new Map<string, FieldValue>();
  for (const [bit, name, value] of values) {
    if ((declared & bit) !== 0 && value !== undefined) found.set(name, { type: 'string', value });
  }
  return found;
}

import { isEffective } from '../../broker/arguments/argument.ts';
import type { ArgumentValue } from '../../broker/arguments/argument-values.ts';
import { QUEUE_ARGUMENTS } from '../../broker/arguments/queue-arguments.ts';
import type { QueueDeclareRequest } from '../../broker/port/broker.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { FieldValue } from '../../message/field-table.ts';
import type { Destination } from './destinations.ts';
import { type Headers, type StompError, stompError } from './frame.ts';
import { isTrue } from './message-mapping.ts';

/** RabbitMQ's plugin accepts this argument, and a queue that was declared with it must have the same arguments here. */
const SEGMENT_BYTES = 'x-stream-max-segment-size-bytes';
/** Arguments that headers can set: those with an effect. */
const ARGUMENTS = QUEUE_ARGUMENTS.filter(argument => isEffective(argument) || argument.name === SEGMENT_BYTES);

/** The queue of a destination, with the arguments in the headers of SEND or SUBSCRIBE. */
export function queueOfHeaders(
  command: 'SEND' | 'SUBSCRIBE',
  { kind }: Destination,
  headers: Headers,
): Result<Omit<QueueDeclareRequest, 'name' | 'passive'>, StompError> {
  const isDurable = isTrue(headers.get('durable') ?? headers.get('persistent') ?? String(kind === 'queue'));
  // As in RabbitMQ, subscribers to a topic that name their queue share it. Other queues that are not durable end with their connection.
  const isShared = kind === 'topic' && headers.has('x-queue-name');
  const table = new Map<string, FieldValue>();
  for (const { name, value } of ARGUMENTS) {
    const text = headers.get(name)?.trim();
    if (text === undefined || (command === 'SEND' && isOfMessage(name, headers))) continue;
    const field = fieldOf(value.form, text);
    if (field === undefined) return failed(stompError('Invalid header', `header '${name}' is not a number`));
    table.set(name, field);
  }
  return succeeded({
    durable: isDurable,
    exclusive: isTrue(headers.get('exclusive') ?? String(!isDurable && !isShared)),
    autoDelete: isTrue(headers.get('auto-delete') ?? String(!isDurable || kind !== 'queue')),
    arguments: table,
  });
}

/**
 * Whether a header with the name of an argument belongs to the message: the id for deduplication, and its lifetime in other brokers. The
 * second one is for the queue only together with `x-message-deduplication`.
 */
const isOfMessage = (name: string, headers: Headers): boolean =>
  name === 'x-deduplication-header' || (name === 'x-cache-ttl' && !headers.has('x-message-deduplication'));

/** The header's text as an argument of this type. Undefined: the text is not a number. */
function fieldOf(form: ArgumentValue['form'], text: string): FieldValue | undefined {
  if (form === 'number') return numberField(text);
  return form === 'text' ? { type: 'string', value: text } : { type: 'boolean', value: isTrue(text) };
}

/** Undefined: the text is not a number. */
export function numberField(text: string): FieldValue | undefined {
  if (/^\d{1,18}$/.test(text)) return { type: 'int64', value: BigInt(text) };
  return /^\d{1,18}\.\d{1,18}$/.test(text) ? { type: 'double', value: Number(text) } : undefined;
}

import { utf8Encode } from '../../lib/bytes.ts';
import type { FieldTable } from '../../message/field-table.ts';
import { HISTORY_PREFIX, historyId } from '../../queue/commands/histories.ts';
import { argumentSettings } from '../arguments/asked-settings.ts';
import { QUEUE_TYPE } from '../arguments/queue-type.ts';
import type { BrokerError } from '../port/broker-error.ts';
import { described, NAME_BYTES_MAX } from '../port/names.ts';
import type { Declared } from '../records/argument-equivalence.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import type { QueueProperties } from './stream-requests.ts';

/** The maximum length of a queue name that leaves room for the prefix of its history. */
const KEEPER_BYTES_MAX = NAME_BYTES_MAX - HISTORY_PREFIX.length;

/** Why a queue cannot have a history, as the end of a sentence. Undefined: it can. */
export function historyRefusal({ name, durable }: Pick<QueueRecord, 'name' | 'durable'>): string | undefined {
  if (!durable) return 'it is not durable';
  const bytes = utf8Encode(name).length;
  return bytes > KEEPER_BYTES_MAX ? `its name has ${bytes} bytes; at most ${KEEPER_BYTES_MAX}` : undefined;
}

/** Refuses arguments for a history that the queue cannot have. */
export function checkHistory(declared: Declared, queue: QueueProperties): BrokerError | undefined {
  if (argumentSettings(queue.arguments).history === undefined) return undefined;
  const durable = queue.durable && !queue.exclusive;
  const refusal = historyRefusal({ name: declared.name, durable });
  if (refusal === undefined) return undefined;
  const what = described('queue', declared.vhost, declared.name);
  return { code: 'invalid', text: `${what} can have no history: ${refusal}` };
}

const AS_STREAM: FieldTable = new Map([[QUEUE_TYPE, { type: 'string', value: 'stream' }]]);

/** The record of a queue's history, in the form of group 0's records. */
export const historyQueue = ({ id, vhost, name, home }: QueueRecord): QueueRecord => ({
  id: historyId(id),
  vhost,
  name: `${HISTORY_PREFIX}${name}`,
  durable: true,
  autoDelete: false,
  exclusiveOwner: undefined,
  arguments: AS_STREAM,
  home,
});

/** The queue with the history of this name. Undefined if this is not the name of a history. */
export const queueNameOfHistory = (name: string): string | undefined =>
  name.startsWith(HISTORY_PREFIX) ? name.slice(HISTORY_PREFIX.length) : undefined;

/** Refuses changes of a queue that is the history of another one. */
export function checkNoHistory(vhost: string, name: string): BrokerError | undefined {
  const keeper = queueNameOfHistory(name);
  if (keeper === undefined) return undefined;
  const text = `${described('queue', vhost, name)} is the history of queue '${keeper}', and only changes with it`;
  return { code: 'access-refused', text };
}

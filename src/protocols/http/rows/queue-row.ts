import { connectionId } from '../../../admin/lists/connection-id.ts';
import type { ParameterAdministration } from '../../../admin/parameters/parameter-administration.ts';
import type { QueueRow } from '../../../admin/rows/cluster-queries.ts';
import { QUEUE_NUMBER_NAMES, QUEUE_NUMBERS } from '../../../admin/rows/queue-numbers.ts';
import type { QueueNumbers, QueueStatistics } from '../../../broker/operators/queue-statistics.ts';
import { declaredArguments } from '../../../broker/records/topology-records.ts';
import { queueKind } from '../../../broker/session/listing/traffic.ts';
import type { Rate } from '../../../http-api/common.ts';
import type { HistoryNumbers, QueueNumbers as OwnNumbers, QueueStats, QueueTotals } from '../../../http-api/queues.ts';
import { type Json, tableJson } from '../requests/json.ts';
import type { Fields } from '../requests/list-query.ts';
import { rabbitName } from './node-names.ts';

/** Memory of a message whose body is on disk. */
const REFERENCE_BYTES = 24;

const POLICY_FIELDS = ['policy', 'additive_policies', 'operator_policy', 'effective_policy_definition'];

type Row = Record<string, Json | undefined>;

/**
 * Returns a function that writes numbers into the fields that `QUEUE_NUMBERS` names: fields of the row itself, or of one `object` in it. A
 * row starts as a copy of one with all fields, because adding fields one by one is many times slower, and lists have thousands of rows.
 */
function numberWriter<Numbers>(object: string | undefined) {
  const fields = QUEUE_NUMBER_NAMES.flatMap(name => {
    const { json, unit, isRare = false } = QUEUE_NUMBERS[name];
    const path = json.split('.');
    const field = path.pop()!;
    return path[0] === object ? [{ name, field, isTime: unit === 'time', isRare }] : [];
  });
  const empty: Row = Object.fromEntries(fields.map(({ field }) => [field, undefined]));
  return (numbers: QueueNumbers) => {
    const row = { ...empty };
    for (const { name, field, isTime, isRare } of fields) {
      const number = numbers[name];
      if (number === undefined || (isRare && number === 0)) continue;
      row[field] = isTime ? erlangTime(number) : number;
    }
    return row as Numbers;
  };
}
const ownNumbers = numberWriter<OwnNumbers>(undefined);
const historyNumbers = numberWriter<HistoryNumbers>('history');
const totals = numberWriter<QueueTotals>('message_stats');

/** A queue with the fields of RabbitMQ's API. Numbers are missing while no node leads the queue. */
export function queueJson(
  { record, counts, leader }: QueueRow,
  parameters: Pick<ParameterAdministration, 'ofQueue'>,
  fields?: Fields,
) {
  const isWanted = (name: string): boolean => fields === undefined || fields.has(name);
  const words = POLICY_FIELDS.some(isWanted) ? parameters.ofQueue(record) : undefined;
  return {
    name: record.name,
    vhost: record.vhost,
    type: queueKind(record),
    durable: record.durable,
    auto_delete: record.autoDelete,
    exclusive: record.exclusiveOwner !== undefined,
    exclusive_owner: record.exclusiveOwner && connectionId(record.exclusiveOwner),
    shard: record.home.kind === 'shard' ? record.home.group : undefined,
    arguments: isWanted('arguments') ? tableJson(declaredArguments(record)) : {},
    node: leader && rabbitName(leader),
    policy: words?.policy ?? null,
    additive_policies: words?.additivePolicies,
    operator_policy: words?.operatorPolicy ?? null,
    effective_policy_definition: words?.definition,
    state: 'down',
    ...(counts && countsJson(counts, record.home.kind === 'shard', isWanted)),
  };
}

/** A partition of a queue. A `new` partition takes no messages yet; one that is `leaving` takes no new ones, and is removed when it is empty. */
export function partitionJson({ record: { home, state }, counts, leader }: QueueRow) {
  const { ready, unacked, resting, bytes } = counts ?? {};
  return {
    shard: home.kind === 'shard' ? home.group : undefined,
    node: leader && rabbitName(leader),
    state: counts === undefined ? 'down' : state === 'closing' ? 'leaving' : (state ?? 'running'),
    messages: counts && ready! + unacked! + resting!,
    messages_ready: ready,
    messages_unacknowledged: unacked,
    message_bytes: bytes,
  };
}

const rateJson = (rate: number): Rate => ({ rate });

/** `isStored` says whether messages are replicated, and so on disk whatever their `delivery_mode`. */
function countsJson(counts: QueueStatistics, isStored: boolean, isWanted: (field: string) => boolean) {
  const { ready, unacked, resting, bytes, unackedBytes, restingBytes, rates } = counts;
  const { ready: readyRate = 0, unacked: unackedRate = 0, resting: delayedRate = 0 } = rates ?? {};
  const messages = ready + unacked + resting;
  return {
    state: counts.pausedSinceMs === undefined ? 'running' : 'paused',
    messages,
    messages_details: rateJson(readyRate + unackedRate + delayedRate),
    messages_ready_details: rateJson(readyRate),
    messages_unacknowledged_details: rateJson(unackedRate),
    messages_ram: isStored ? 0 : messages,
    messages_persistent: isStored ? messages : 0,
    message_bytes_ready: bytes - unackedBytes - restingBytes,
    message_bytes_ram: isStored ? 0 : bytes,
    message_bytes_persistent: isStored ? bytes : 0,
    consumer_utilisation: counts.capacity,
    memory: messages * REFERENCE_BYTES,
    history: counts.historyMessages === undefined ? undefined : historyNumbers(counts),
    message_stats: isWanted('message_stats') ? messageStats(counts) : undefined,
    ...ownNumbers(counts),
  };
}

/** Counts and rates of a queue. Deliveries with automatic acknowledgement are not counted separately. */
function messageStats(counts: QueueStatistics): QueueStats {
  const { delivered = 0, got = 0, rates, idleSinceMs } = counts;
  if (counts.published === undefined) return {};
  // The rates are unknown in the first seconds of a queue or of its leader.
  const isMeasured = rates !== undefined || idleSinceMs !== undefined;
  const details = (rate = 0): Rate => (isMeasured ? { rate } : { rate, measured: false });
  return {
    publish_details: details(rates?.published),
    deliver_get: delivered + got,
    deliver_get_details: details((rates?.delivered ?? 0) + (rates?.got ?? 0)),
    deliver_details: details(rates?.delivered),
    get_details: details(rates?.got),
    ack_details: details(rates?.settled),
    redeliver_details: details(rates?.returned),
    ...totals(counts),
  };
}

/** Formats a time as Erlang does: `2026-01-31T12:00:00.000+00:00`. */
export const erlangTime = (ms: number): string => new Date(ms).toISOString().replace('Z', '+00:00');

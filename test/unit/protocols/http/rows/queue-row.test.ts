import { expect, it } from 'vitest';
import type { QueueRow } from '../../../../../src/admin/rows/cluster-queries.ts';
import { QUEUE_NUMBER_NAMES, QUEUE_NUMBERS } from '../../../../../src/admin/rows/queue-numbers.ts';
import { ANSWER_SCHEMAS } from '../../../../../src/gen/answer-schemas.ts';
import type { Schema } from '../../../../../src/protocols/http/open-api.ts';
import type { Json } from '../../../../../src/protocols/http/requests/json.ts';
import { valueAt } from '../../../../../src/protocols/http/requests/list-query.ts';
import { erlangTime, partitionJson, queueJson } from '../../../../../src/protocols/http/rows/queue-row.ts';
import { answerValidator } from '../../../../harness/clients/http-contract.ts';

const words = { ofQueue: () => ({ policy: undefined, operatorPolicy: undefined, definition: {} }) };
const record = { name: 'jobs', vhost: '/', home: { kind: 'shard', group: 1 }, arguments: new Map() };
const rowOf = (counts: Readonly<Record<string, number>>) =>
  queueJson({ record, counts, leader: undefined } as unknown as QueueRow, words);

it('messages that are delayed are on disk like the others', () => {
  expect(rowOf({ ready: 1, unacked: 2, resting: 4, bytes: 70, unackedBytes: 20, restingBytes: 40 })).toMatchObject({
    messages: 7,
    messages_resting: 4,
    messages_persistent: 7,
    message_bytes_persistent: 70,
    message_bytes_ready: 10,
  });
});

it('every number of a queue is in its field', () => {
  const row = rowOf(Object.fromEntries(QUEUE_NUMBER_NAMES.map((name, i) => [name, i + 1])));
  const found = QUEUE_NUMBER_NAMES.map(name => valueAt(row, QUEUE_NUMBERS[name].json.split('.')));
  const told = QUEUE_NUMBER_NAMES.map(
    (name, i): Json => (QUEUE_NUMBERS[name].unit === 'time' ? erlangTime(i + 1) : i + 1),
  );
  expect(found).toEqual(told);
});

it('every declared number is in the table of numbers, with its type', () => {
  const row = rowOf(Object.fromEntries(QUEUE_NUMBER_NAMES.map(name => [name, 1])));
  const { QueueRow: Row, HistoryNumbers, QueueStats } = ANSWER_SCHEMAS.schemas;
  const lacking = ({ properties = {} }: Schema, sent: object = {}) =>
    Object.keys(properties).filter(name => !(name in sent));
  // The endpoints add these fields.
  expect(lacking(Row, row)).toEqual(['leader', 'members', 'online', 'has_dead_letters', 'attempts']);
  expect([...lacking(HistoryNumbers, row.history), ...lacking(QueueStats, row.message_stats)]).toEqual([
    'timed_details',
    'worked_ms_details',
  ]);
  const sent = { ...row, durable: true, auto_delete: false };
  expect(answerValidator(ANSWER_SCHEMAS)('GET queues', [sent])).toEqual([]);
});

it.each([
  { state: undefined, shown: 'running' },
  { state: 'new', shown: 'new' },
  { state: 'closing', shown: 'leaving' },
] as const)('a partition says whether it takes new messages: $shown', ({ state, shown }) => {
  const partition = { record: { ...record, state }, leader: undefined } as unknown as QueueRow;
  const counts = { ready: 0, unacked: 0, resting: 0 } as QueueRow['counts'];
  expect(partitionJson({ ...partition, counts }).state).toBe(shown);
  expect(partitionJson(partition).state).toBe('down');
});

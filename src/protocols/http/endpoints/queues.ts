import { connectionId } from '../../../admin/lists/connection-id.ts';
import { bindingRowsOfQueue } from '../../../admin/lists/topology-rows.ts';
import type { QueueRow } from '../../../admin/rows/cluster-queries.ts';
import { PARTITIONS_MAX } from '../../../broker/arguments/own-queue-arguments.ts';
import type { ClusterState } from '../../../broker/operators/cluster-state.ts';
import { deleteAsShown, purgeAsShown } from '../../../broker/operators/shown-queues.ts';
import type { QueueOrder } from '../../../broker/port/broker.ts';
import { locationsOf, type QueueRecord } from '../../../broker/records/topology-records.ts';
import { order } from '../../../broker/session/declaring/queue-orders.ts';
import type { ConsumerRow } from '../../../broker/session/listing/client-listing.ts';
import { queueKind } from '../../../broker/session/listing/traffic.ts';
import type { AttemptCounts } from '../../../http-api/queues.ts';
import type { QueueId } from '../../../lib/ids.ts';
import { decodeMessageBlock } from '../../../message/message-block.ts';
import { decodeProperties } from '../../../message/properties.ts';
import { inSession, orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, created, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { condition, fields, flag, integer, number, oneOf, optional, table, withDefault } from '../requests/fields.ts';
import type { JsonObject } from '../requests/json.ts';
import { answerList } from '../requests/list-answer.ts';
import { columnsOf, fieldsOf, picked } from '../requests/list-query.ts';
import { notFound } from '../requests/refusal.ts';
import { sampleRange } from '../requests/sample-range.ts';
import { vhostOf, visible } from '../requests/vhost-scope.ts';
import { consumerJson, deliveriesJson } from '../rows/client-rows.ts';
import { withSamples } from '../rows/counter-fields.ts';
import { rabbitName } from '../rows/node-names.ts';
import { partitionJson, queueJson } from '../rows/queue-row.ts';
import { answerBindings } from './bindings.ts';
import { allConsumers, gettersOf } from './clients.ts';
import { GET_MESSAGES } from './messages.ts';

/** A field that says whether the queue contains dead letters of other queues. */
const DEAD_LETTERS = 'has_dead_letters';

const listQueues = action('management', async (call: Call) =>
  answerQueues(call, await call.management.sortedQueues.all(call.share.begin())),
);

/** Only the owners of exclusive queues are known. The cluster does not store who has declared other queues. */
const listQueuesOfUser = action('management', async (call: Call) => {
  const { management, share, path } = call;
  const own = (await management.allClients('connections')).filter(({ user }) => user === path.user);
  const ids = new Set(own.map(({ owner }) => connectionId(owner)));
  const all = await management.sortedQueues.all(share.begin());
  return answerQueues(
    call,
    all.filter(({ exclusiveOwner: owner }) => owner !== undefined && ids.has(connectionId(owner))),
  );
});

async function answerQueues(call: Call, queues: readonly QueueRecord[]) {
  const { management } = call;
  const items = visible(call, queues, condition(call.query, 'every-vhost'));
  const { columns, where, sort } = call.query;
  const isAsked = [columns, where, sort].some(asked => asked?.includes(DEAD_LETTERS));
  let rowOf = (record: QueueRecord): QueueRow => ({ record, counts: undefined, leader: undefined });
  let sampled: Sampled | undefined;
  let attempts: Attempts | undefined;
  let hasFailed: ((queue: QueueRecord) => boolean) | undefined;
  // As in RabbitMQ, lists have no members of classic queues.
  const hasMembers = (record: QueueRecord): boolean => queueKind(record) !== 'classic';
  const cluster = items.some(hasMembers) ? await management.state() : undefined;
  const placement = JSON.stringify([cluster?.nodes.map(({ up }) => up), cluster?.shards.map(one => one.replicas)]);
  return answerList(call, {
    items,
    rowOf: (record, fields) => {
      const own = queueJson(rowOf(record), management.parameters, fields);
      const replicas = hasMembers(record) ? replicasOf(cluster!, rowOf(record)) : undefined;
      const more = {
        ...replicas,
        ...(hasFailed?.(record) && { [DEAD_LETTERS]: true }),
        attempts: attempts?.get(record.id),
      };
      const row = Object.assign(own, more);
      return sampled?.(record, row) ?? row;
    },
    nameOf: ({ name }) => name,
    prepare: async records => {
      rowOf = await management.queueRows(records);
      // Included only on request, because RabbitMQ does not have this field.
      if (isAsked) hasFailed = await management.concerns.failed();
      sampled = await samplesFor(call, records);
      attempts = await attemptsFor(call, records);
    },
    textOf: (records, write) =>
      sampled === undefined && attempts === undefined
        ? call.idleQueues.text(records.map(rowOf), `${management.parameters.version} ${placement}`, write)
        : write(),
  });
}

const showQueue = action('management', async (call: Call) => {
  const record = findQueue(call);
  const rowOf = await call.management.queueRows([record]);
  const columns = columnsOf(call.query);
  const sampled = await samplesFor(call, [record]);
  const wanted = fieldsOf(columns);
  const told = queueJson(rowOf(record), call.management.parameters, wanted);
  const isTimed = wanted === undefined || wanted.has('head_message_timestamp');
  const hasFailed = call.query.columns?.includes(DEAD_LETTERS) && (await call.management.concerns.failed())(record);
  const row = {
    ...(sampled?.(record, told) ?? told),
    ...(hasFailed && { [DEAD_LETTERS]: true }),
    attempts: (await attemptsFor(call, [record]))?.get(record.id),
    failed_jobs: wanted?.has('failed_jobs') ? await call.management.failed.ofJobQueue(record) : undefined,
    // The broker does not count the messages from each exchange.
    incoming: [],
    head_message_timestamp: isTimed ? await headTimestamp(call, record, rowOf(record).counts?.ready) : null,
    ...replicasOf(await call.management.state(), rowOf(record)),
    ...(await consumersOf(call, record, rowOf(record).counts)),
    ...(record.siblings && { parts: (await call.management.partitionRows(record)).map(partitionJson) }),
  };
  return ok(picked(row, columns));
});

/** The property `timestamp` of the first message that is ready: seconds since 1970. */
async function headTimestamp({ management }: Call, { vhost, name }: QueueRecord, ready = 0): Promise<number | null> {
  if (ready === 0) return null;
  const page = await management.messages.browse({ vhost, queue: name, from: undefined, count: 1, bodyBytesMax: 0 });
  const [first] = page.ok ? page.value.rows : [];
  const timestamp = first && decodeProperties(decodeMessageBlock(first.block).properties)?.timestamp;
  return timestamp === undefined ? null : Number(timestamp);
}

/** The members and the leader of a queue, in the fields of RabbitMQ's quorum queues. */
function replicasOf({ nodes, shards }: ClusterState, { record: queue, leader }: QueueRow) {
  if (queue.home.kind !== 'shard') return {};
  // Earlier messages may still be in another shard.
  const own: number[] = locationsOf(queue).flatMap(partition =>
    partition.home.kind === 'shard' ? partition.home.group : [],
  );
  const replicas = [...new Set(shards.flatMap(shard => (own.includes(shard.id) ? shard.replicas : [])))];
  const online = replicas.filter(name => nodes.some(node => node.up && node.name === name));
  return { leader: leader && rabbitName(leader), members: replicas.map(rabbitName), online: online.map(rabbitName) };
}

/** Returns the consumers of the queue, and the clients with unacknowledged messages. All nodes are asked, but only if there are any. */
async function consumersOf(call: Call, { id, vhost, name }: QueueRecord, counts: QueueRow['counts']) {
  const all = (counts?.consumers ?? 0) === 0 ? [] : await allConsumers(call);
  const consumers = all.filter(row => row.vhost === vhost && row.queue === name);
  // A suspect has its last attempt alone.
  const mayBeAlone = consumers.some(({ unacked, prefetch }) => unacked === 1 && prefetch !== 1);
  const alone = mayBeAlone ? await call.management.lists.suspectHolders(id) : [];
  const holdsSuspect = ({ owner, consumer }: ConsumerRow): boolean =>
    alone.some(one => one.incarnation === owner.incarnation && one.consumer === consumer);
  const tagOf = (isWanted: (row: ConsumerRow) => boolean): string | null => consumers.find(isWanted)?.tag ?? null;
  return {
    consumer_details: consumers.map(row => ({
      ...consumerJson(call, row, row.connection),
      ...(holdsSuspect(row) ? { holds_suspect: true } : {}),
    })),
    getter_details: (counts?.unacked ?? 0) === 0 ? [] : await gettersOf(call, { vhost, name }),
    deliveries: deliveriesJson(call, consumers),
    exclusive_consumer_tag: tagOf(({ exclusive }) => exclusive),
    single_active_consumer_tag: tagOf(({ singleActiveOf, active }) => singleActiveOf !== undefined && active),
  };
}

type Sampled = <Row extends JsonObject>(record: QueueRecord, row: Row) => Row;

/** Returns a function that adds samples of counters to the rows of these queues. Undefined if the query asks for none. */
async function samplesFor(
  { query, management, clock }: Call,
  records: readonly QueueRecord[],
): Promise<Sampled | undefined> {
  const ranges = (['lengths', 'msg_rates'] as const).map(name => sampleRange(query, name, clock.wallMs()));
  const [lengths, rates] = await Promise.all(ranges.map(range => range && management.queueSamples(records, range)));
  if (lengths === undefined && rates === undefined) return undefined;
  return ({ id }, row) => {
    const [length, rate] = [lengths?.get(id), rates?.get(id)];
    const told = length === undefined ? row : withSamples(row, length);
    const stats = told.message_stats as JsonObject | undefined;
    return rate === undefined || stats === undefined ? told : { ...told, message_stats: withSamples(stats, rate) };
  };
}

type Attempts = ReadonlyMap<QueueId, AttemptCounts>;

/** Returns each queue's counts of done and failed attempts in the last day, or undefined unless the query asks for `attempts`. */
async function attemptsFor(
  { query, management, clock }: Call,
  records: readonly QueueRecord[],
): Promise<Attempts | undefined> {
  if (!condition(query, 'attempts')) return undefined;
  const ids = records.map(({ id }) => id);
  return management.lists.queueAttempts(ids, clock.wallMs());
}

/** The queue that the path names. `forMonitors` is as for `vhostOf`. */
export function findQueue(call: Call, forMonitors = false): QueueRecord {
  const [vhost, name] = [vhostOf(call, forMonitors), call.path.queue!];
  const record = call.management.topology.queue(vhost, name);
  if (record === undefined) throw notFound({ code: 'no-queue', vhost, name });
  return record;
}

const explainQueue = action('management', async (call: Call) => {
  const rows = await call.management.explainQueue(findQueue(call, true));
  return ok(
    rows.map(({ tag, connection, client, ...row }) => ({
      ...row,
      consumer_tag: tag,
      connection_name: connection,
      client_name: client,
    })),
  );
});

const declareQueue = action(
  'management',
  async call => {
    const vhost = vhostOf(call);
    const name = call.path.queue!;
    const isThere = call.management.topology.queue(vhost, name) !== undefined;
    const { auto_delete: autoDelete, ...properties } = call.body;
    const request = { name, passive: false, exclusive: false, autoDelete, ...properties };
    await inSession(call, vhost, async session => orRefuse(await session.declareQueue(request)));
    return isThere ? NO_CONTENT : created();
  },
  fields({ durable: withDefault(false, flag), auto_delete: withDefault(false, flag), arguments: table }),
);

const deleteQueue = action('management', (call: Call) => {
  const conditions = { ifUnused: condition(call.query, 'if-unused'), ifEmpty: condition(call.query, 'if-empty') };
  return clearQueue(call, queue => deleteAsShown(queue, conditions));
});

const purgeQueue = action('management', (call: Call) => clearQueue(call, purgeAsShown));

/** Answers with the number of deleted messages only on request, because RabbitMQ has no such answer. */
async function clearQueue(call: Call, clear: typeof purgeAsShown) {
  const { management, query } = call;
  const record = findQueue(call);
  const queue = orRefuse(management.removals.toClear(record, query.shown));
  const { messageCount } = orRefuse(await inSession(call, record.vhost, session => clear({ ...queue, session })));
  return condition(query, 'counted') ? ok({ messages: messageCount }) : NO_CONTENT;
}

/** Carries out an operator's order about the queue in the path. */
export async function orderQueue(call: Call, wanted: QueueOrder) {
  const { vhost, name } = findQueue(call);
  await inSession(call, vhost, async session => orRefuse(await session.orderQueue(name, wanted)));
  return NO_CONTENT;
}

const pauseQueue = (isPaused: boolean) =>
  action('management', (call: Call) => orderQueue(call, order('pause', isPaused)));

const relocateQueue = action('administrator', async (call: Call) => {
  orRefuse(await call.management.work.relocateQueue(findQueue(call)));
  return NO_CONTENT;
});

const putPartitions = action(
  'administrator',
  async (call: Call<{ readonly parts: number }>) => {
    orRefuse(await call.management.work.changePartitions({ queue: findQueue(call), count: call.body.parts }));
    return NO_CONTENT;
  },
  fields({ parts: integer(1, PARTITIONS_MAX) }),
);

const putRate = action(
  'management',
  (call: Call<{ readonly rate: number }>) => orderQueue(call, order('rate', call.body.rate)),
  fields({ rate: number }),
);
const deleteRate = action('management', (call: Call) => orderQueue(call, order('rate', undefined)));

/** Undefined restores the groups' concurrency and turns in the arguments and policies of the queue. */
async function setTurns(call: Call, turns: Parameters<Call['management']['parameters']['setTurns']>[1]) {
  orRefuse(await call.management.parameters.setTurns(findQueue(call), turns));
  return NO_CONTENT;
}
const putTurns = action(
  'policymaker',
  (call: Call<{ readonly concurrency?: number | undefined; readonly turns?: string | undefined }>) => {
    const { concurrency, turns } = call.body;
    return setTurns(call, {
      ...(concurrency !== undefined && { 'group-concurrency': concurrency }),
      ...(turns !== undefined && { 'group-turns': turns }),
    });
  },
  fields({ concurrency: optional(integer(1)), turns: optional(oneOf('oldest', 'fair')) }),
);
const deleteTurns = action('policymaker', (call: Call) => setTurns(call, undefined));

/** `sync` and `cancel_sync` have no effect, because replicas are always synchronized. */
const actOnQueue = action(
  'administrator',
  call => {
    findQueue(call);
    return NO_CONTENT;
  },
  fields({ action: oneOf('sync', 'cancel_sync') }),
);

/** As in RabbitMQ, a missing queue is no error. */
const listBindingsOfQueue = action('management', async (call: Call) => {
  const { topology } = call.management;
  const queue = topology.queue(vhostOf(call), call.path.queue!);
  return answerBindings(call, queue === undefined ? [] : bindingRowsOfQueue(topology, queue));
});

const allQueues = { about: 'Lists all queues, or those of a virtual host', GET: listQueues };

export const QUEUES = declared({
  '/queues': allQueues,
  '/queues/detailed': allQueues,
  '/users/:user/queues': {
    about: 'Lists the exclusive queues that the connections of a user own',
    GET: listQueuesOfUser,
  },
  '/queues/:vhost': allQueues,
  '/queues/:vhost/:queue': {
    about: '`GET` returns a queue, with its consumers, `PUT` declares it, `DELETE` deletes it and its messages',
    GET: showQueue,
    PUT: declareQueue,
    DELETE: deleteQueue,
  },
  '/queues/:vhost/:queue/contents': {
    about: 'Deletes the messages of a queue, except unacknowledged ones',
    DELETE: purgeQueue,
  },
  '/warren/queues/:vhost/:queue/explanation': {
    about:
      'Explains [why](operate/troubleshooting.md#a-consumer-gets-nothing) the messages of a queue are not delivered, and why each idle consumer gets none',
    GET: explainQueue,
  },
  '/queues/:vhost/:queue/pause': {
    about: '[Pauses](use/queues.md#pause-a-queue) a queue: it accepts messages, but delivers none',
    PUT: pauseQueue(true),
  },
  '/queues/:vhost/:queue/resume': { about: 'Resumes the deliveries of a queue', PUT: pauseQueue(false) },
  '/queues/:vhost/:queue/relocate': {
    about: 'Moves a queue to the [shard](operate/scaling.md#from-three-nodes-to-thirty) with the lowest load',
    PUT: relocateQueue,
  },
  '/queues/:vhost/:queue/parts': {
    about: 'Changes the number of [partitions](use/queues.md#partitions) of a queue',
    PUT: putPartitions,
  },
  '/queues/:vhost/:queue/rate': {
    about:
      '`PUT` sets the [rate limit](use/queues.md#rate-limits) of a queue, in deliveries per second; `DELETE` returns to the limit from its arguments and policies',
    PUT: putRate,
    DELETE: deleteRate,
  },
  '/queues/:vhost/:queue/turns': {
    about:
      '`PUT` sets the `concurrency` of the message groups of a queue, and their [order](use/groups.md#round-robin-between-groups) (`turns`); `DELETE` returns to the values from its arguments and policies',
    PUT: putTurns,
    DELETE: deleteTurns,
  },
  '/queues/:vhost/:queue/bindings': { about: 'Lists the bindings of a queue', GET: listBindingsOfQueue },
  '/queues/:vhost/:queue/actions': {
    about: 'Has no effect, because replicas are always synchronized',
    POST: actOnQueue,
  },
  '/queues/:vhost/:queue/get': {
    about: 'Gets messages from a queue; `ackmode` says whether they are requeued or removed',
    POST: GET_MESSAGES,
  },
});

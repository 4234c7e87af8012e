import { expect, it } from 'vitest';
import { StoredMessages } from '../../../src/admin/messages/stored-messages.ts';
import type { StoredPiece } from '../../../src/admin/messages/stored-piece.ts';
import type { JsonObject } from '../../../src/broker/policies/json-value.ts';
import { DEFAULT_VHOST } from '../../../src/broker/port/names.ts';
import type { QueueId } from '../../../src/lib/ids.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { historyId } from '../../../src/queue/commands/histories.ts';
import { clearingRequest } from '../../../src/service-definitions/requests/clearing-request.ts';
import { orderTask } from '../../../src/service-definitions/task.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';
import { askAt, bodiesIn, endOfTask, PLACE, taskControllers } from './task-controllers.ts';

/** The work of operators waits while its node has no routing lease, as publishers do. */
const WORKER = 'node-2';
const BODIES = Array.from({ length: 60 }, (_, i) => `${i}`);
const properties = encodeProperties({ headers: table({ 'x-first-death-queue': text('target') }) });

/** A client of the node that does the work, and the queues `source` with messages and `target` without. */
async function filled(): Promise<{ readonly cluster: ShellCluster; readonly client: ShellClient }> {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client(WORKER);
  await client.declare('source', { arguments: table({ 'x-history-max-age': text('7D') }) });
  await client.declare('target');
  await cluster.world.until('it may publish', () => client.connection.mayPublish);
  for (const body of BODIES) client.publish('source', body, '', { properties });
  await cluster.world.until('all are stored', () => client.unanswered === 0);
  return { cluster, client };
}

async function loseLease(cluster: ShellCluster, { gateway }: ShellClient): Promise<void> {
  cluster.isolate(WORKER, 60_000);
  await cluster.world.until('the lease has expired', () => !gateway.mayRoute());
}

const redrive = (from: QueueId, more: object) => ({ from, through: Number.MAX_SAFE_INTEGER, leftBefore: 0, ...more });

/** The request of each kind of task, and the messages that it leaves in `source` and in `target`. */
const TASKS: readonly [string, (from: QueueId, to: QueueId) => object, readonly string[], readonly string[]][] = [
  ['redrive', from => redrive(from, { asTheyAre: false, rate: 10 }), [], BODIES],
  ['move', from => redrive(from, { asTheyAre: true, to: 'target', rate: 10 }), [], BODIES],
  ['replay', (from, to) => ({ from: historyId(from), to, ranges: [{ first: 0, end: 60 }], rate: 10 }), BODIES, BODIES],
  ['delete', from => redrive(from, {}), [], []],
  ['purge-queues', from => clearingRequest([from]), [], []],
  ['delete-queues', from => clearingRequest([from]), [], []],
];

it.each(TASKS)('the task %s continues after a pause, in order', async (kind, requestOf, left, arrived) => {
  const { cluster, client } = await filled();
  const { gateway } = client;
  const controller = taskControllers(cluster).get(WORKER)!;
  const [from, to] = ['source', 'target'].map(name => gateway.topology.queue(DEFAULT_VHOST, name)!.id);
  const request = requestOf(from!, to!) as JsonObject;
  const about = { queue: 'source', to: 'target', user: 'guest', startedMs: 0, total: BODIES.length };
  const order = { ...about, kind, request, firstNode: cluster.idOf(WORKER) };
  await client.answer('the task is ordered', orderTask(gateway, PLACE, order));
  const doneMin = arrived.length === 0 ? 0 : 5;
  await cluster.world.until('it has begun', () => controller.works().some(({ row }) => (row.done ?? 0) >= doneMin));
  await loseLease(cluster, client);
  await cluster.world.run(3_000);
  expect(endOfTask(cluster)).toBeUndefined();
  cluster.healAll();
  await cluster.world.until('the bulk operation ends', () => endOfTask(cluster) !== undefined);
  expect(endOfTask(cluster)).toMatchObject({ state: 'done', done: kind.endsWith('queues') ? 1 : BODIES.length });
  expect([await bodiesIn(cluster, 'source'), await bodiesIn(cluster, 'target')]).toEqual([left, arrived]);
});

const placeOf = (queue: string) => ({ vhost: DEFAULT_VHOST, queue, exchange: undefined });
const WAITING_DEAD_LETTERS = { ...placeOf(''), deadLetters: { queue: 'gone', exchange: 'dead', atMostOnce: false } };

/** Returns the messages of `source` as a backup has them, and the restore of the worker's node. */
async function backUp(cluster: ShellCluster, client: ShellClient) {
  const { clock, cluster: node } = cluster.node(WORKER);
  const shards = () => node!.replicas.metadata.machine.shards.list().map(({ group }) => group);
  const asks = new Map(cluster.names.map(name => [name, askAt(cluster, name)]));
  const queries = { ask: asks.get(WORKER), homes: () => [], shards };
  const stored = new StoredMessages({ queries: queries as never, gateway: client.gateway, clock });
  const { value: page } = await client.answer('a page', stored.read(placeOf('source')).next());
  return { pieces: page.value as readonly StoredPiece[], storer: stored.storer() };
}

it.each([
  ['messages', placeOf('target')],
  ['waiting dead letters', WAITING_DEAD_LETTERS],
])('a restore of %s continues after a pause, in order', async (_, place) => {
  const { cluster, client } = await filled();
  await client.declareExchange('dead', 'fanout');
  await client.bind('target', 'dead', '');
  const { pieces, storer } = await backUp(cluster, client);
  await loseLease(cluster, client);
  const first = storer.store(place, pieces.slice(0, 30));
  await cluster.world.run(3_000);
  cluster.healAll();
  await cluster.world.until('the lease is back', () => client.gateway.mayRoute());
  const both = await client.answer('all are restored', Promise.all([first, storer.store(place, pieces.slice(30))]));
  expect(both).toMatchObject([{ value: { stored: 30 } }, { value: { stored: 30 } }]);
  await cluster.world.run(2_000);
  expect(await bodiesIn(cluster, 'target')).toEqual(BODIES);
});

it('a restore fails when its node has lost its place, as the connections of publishers do', async () => {
  const { cluster, client } = await filled();
  const { pieces, storer } = await backUp(cluster, client);
  await loseLease(cluster, client);
  const stored = await cluster.world.answer('it fails', storer.store(placeOf('target'), pieces));
  expect([stored, client.gateway.isEnded]).toMatchObject([{ error: { code: 'unavailable' } }, true]);
});
